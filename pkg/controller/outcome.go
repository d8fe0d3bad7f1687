package controller

import (
	"fmt"
	"strings"
	"time"

	"k8s.io/client-go/tools/cache"
)

// Outcome describes one reconcile.
type Outcome struct {
	Key       cache.ObjectName
	StartTime time.Time
	Duration  time.Duration
	Priority  Priority
	Result    ResultType
	Reason    string   // the error, or Result.Reason
	Writes    []string // the first 20, such as "PATCH deployments/web 200"; see RecordWrites

	QueueDuration time.Duration // how long the key had waited for a worker with that Priority
	RetryAfter    time.Duration // the delay that the error asks for, or 0; see the function RetryAfter

	ConsecutiveFailures int       // including this reconcile; 0 if it succeeded
	FailingSince        time.Time // the StartTime of the first of them
}

// String returns the time, result, duration and writes in one line.
func (o Outcome) String() string {
	text := fmt.Sprintf("%s %s in %s", o.StartTime.Format(time.TimeOnly), o.Result, o.Duration.Round(time.Millisecond))
	return strings.Join(append([]string{text}, o.Writes...), ", ")
}

func (o Outcome) failed() bool { return o.Result != ResultSuccess && o.Result != ResultRequeueAfter }

// ResultType classifies an Outcome. It is the label "result" in metrics.
type ResultType string

// The result types. The first two are successes. All others are failures, which are retried with backoff, except for
// ResultTerminal.
const (
	ResultSuccess      ResultType = "success"
	ResultRequeueAfter ResultType = "requeue_after"
	ResultTerminal     ResultType = "terminal" // a TerminalError
	ResultError        ResultType = "error"
	ResultConflict     ResultType = "conflict" // another client wrote first
	ResultBlocked      ResultType = "blocked"  // Invalid or AlreadyExists: a user probably has to act
	ResultTimeout      ResultType = "timeout"
	ResultPanic        ResultType = "panic"
)
