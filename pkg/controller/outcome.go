package controller

import (
	"fmt"
	"slices"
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
	Reason    string   // the loop and the error, or else Result.Reason
	Writes    []string // the first 20, such as "PATCH deployments/web 200"; see RecordWrites

	Triggers     []Trigger // the first 10 things that have enqueued the key since its previous reconcile began
	MoreTriggers int       // how many others there were
	Loop         *Loop     // nil unless the key is in a hot loop. Result is then ResultLoop or ResultTerminal.

	QueueDuration time.Duration // how long the key had waited for a worker with that Priority
	RetryAfter    time.Duration // the delay that the error asks for, or 0; see the function RetryAfter

	ConsecutiveFailures int       // including this reconcile; 0 if it succeeded
	FailingSince        time.Time // the StartTime of the first of them
}

// String returns the time, result, duration and writes in one line.
func (o Outcome) String() string {
	result := string(o.Result)
	if o.Result == ResultRequeueAfter {
		result = "success, and asked for a requeue"
	}
	text := fmt.Sprintf("%s %s (took %s)", o.StartTime.Format(time.TimeOnly), result, o.Duration.Round(time.Millisecond))
	return strings.Join(append([]string{text}, o.Writes...), ", ")
}

// DescribeTriggers returns the triggers in one line.
func (o Outcome) DescribeTriggers() string {
	var descriptions []string
	for _, t := range o.Triggers {
		descriptions = append(descriptions, t.String())
	}
	descriptions = slices.Compact(descriptions)
	if o.MoreTriggers > 0 {
		descriptions = append(descriptions, fmt.Sprint(o.MoreTriggers, " more"))
	}
	return strings.Join(descriptions, "; ")
}

// inLoop returns the outcome of a reconcile that is part of a hot loop. A terminal error stays terminal, because it must not be
// retried.
func (o Outcome) inLoop(loop Loop) Outcome {
	if o.failed() {
		o.Reason = loop.String() + ". It also fails: " + o.Reason
	} else {
		o.Reason = loop.String()
	}
	if o.Result != ResultTerminal {
		o.Result = ResultLoop
	}
	o.Loop = &loop
	return o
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
	ResultLoop         ResultType = "loop" // a hot loop, with or without an error
)
