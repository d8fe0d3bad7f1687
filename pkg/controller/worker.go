package controller

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"runtime/debug"
	"strconv"
	"strings"
	"sync"
	"time"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// ReconcileFunc makes the cluster match the object that key names. It is also called after that object is deleted. It
// runs concurrently for different keys, never for the same key. An error requeues the key with backoff, unless it is
// a TerminalError. RetryAfter lengthens the backoff.
type ReconcileFunc func(ctx context.Context, key cache.ObjectName) (Result, error)

// Result is what a successful reconcile returns. It is ignored if there is an error.
type Result struct {
	// RequeueAfter requeues the key after this delay, even without an event. Zero means never.
	RequeueAfter time.Duration
	// Reason says what the object is waiting for. Leave it empty for a periodic requeue of a converged object.
	Reason string
}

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

// The result types. All from ResultError on requeue the key with backoff.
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

// gracePeriod is how long a worker waits for a reconcile that has passed its deadline.
const gracePeriod = 30 * time.Second

// Run runs Options.Workers workers until ctx is canceled. It then shuts the queue down and waits for the reconciles in
// progress, whose contexts are not canceled. Wait for the caches to sync first. The only error is that of Validate.
func (q *Queue) Run(ctx context.Context, reconcile ReconcileFunc) error {
	if err := q.Validate(); err != nil {
		return err
	}
	context.AfterFunc(ctx, q.ShutDown)
	var workers sync.WaitGroup
	for range q.Options.Workers {
		workers.Go(func() {
			for q.ProcessNextItem(ctx, reconcile) {
			}
		})
	}
	workers.Wait()
	return nil
}

// ProcessNextItem is the body of a worker loop, for callers that run their own. It waits for a key, reconciles it and
// requeues it if necessary. It returns false once the queue is shut down and either is empty or ctx is canceled.
func (q *Queue) ProcessNextItem(ctx context.Context, reconcile ReconcileFunc) bool {
	key, shutdown := q.Get()
	if shutdown {
		return false
	}
	if ctx.Err() != nil { // after ShutDown, client-go still hands out the remaining keys
		q.Done(key)
		return false
	}
	logger := klog.LoggerWithValues(klog.FromContext(ctx), "controller", q.Name, "object", key)
	done := make(chan struct{})
	go func() { // so that a reconcile that never returns costs its key, but not a worker
		defer close(done)
		defer q.Done(key)
		q.process(klog.NewContext(ctx, logger), key, reconcile)
	}()
	select {
	case <-done:
	case <-time.After(q.Options.ReconcileTimeout + gracePeriod):
		logger.Error(context.DeadlineExceeded, "Reconcile ignores its deadline, continuing with other objects")
		q.tracker.abandon(key)
	}
	return true
}

// maxErrorLength bounds, in runes, what is logged and kept of an error, which may quote a tenant. A stack trace fits.
const maxErrorLength = 8192

// controlCharacters matches all but newline and tab. klog does not escape them in a value of several lines.
var controlCharacters = regexp.MustCompile(`[^\P{C}\n\t]+`)

// process reconciles a key. It is the only place that decides whether the key is requeued.
func (q *Queue) process(ctx context.Context, key cache.ObjectName, reconcile ReconcileFunc) {
	start, writes := time.Now(), &writeLog{namespace: key.Namespace}
	o, requeueAfter := q.call(context.WithValue(ctx, writeLogKey{}, writes), key, reconcile)
	o.Key, o.StartTime, o.Duration, o.Writes = key, start, time.Since(start), writes.list()
	if o.failed() {
		o.Reason = fmt.Sprintf("%.*s", maxErrorLength, o.Reason)
		printable := errors.New(controlCharacters.ReplaceAllStringFunc(o.Reason, strconv.Quote))
		klog.FromContext(ctx).Error(printable, "Reconcile failed", "result", o.Result, "duration", o.Duration)
	} else {
		klog.FromContext(ctx).V(4).Info("Reconciled", "result", o.Result, "duration", o.Duration, "reason", o.Reason)
	}
	q.tracker.record(&o)
	if q.Options.OnReconcile != nil {
		q.Options.OnReconcile(o)
	}

	switch o.Result {
	case ResultSuccess, ResultTerminal:
		q.Forget(key)
	case ResultRequeueAfter:
		q.Forget(key)
		q.AddAfter(key, requeueAfter)
	default:
		q.AddAfter(key, max(q.Options.RateLimiter.When(key), o.RetryAfter))
	}
}

// call calls reconcile with a deadline, and returns the Result, Reason and RetryAfter of its Outcome. The error itself
// does not leave this function, because its methods can panic too, as those of a nil pointer do.
func (q *Queue) call(ctx context.Context, key cache.ObjectName, reconcile ReconcileFunc) (o Outcome, requeueAfter time.Duration) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), q.Options.ReconcileTimeout)
	defer cancel()
	defer func() {
		if p := recover(); p != nil {
			o = Outcome{Result: ResultPanic, Reason: fmt.Sprintf("panic: %v\n%s", p, debug.Stack())}
		}
	}()
	result, err := reconcile(ctx, key)
	switch {
	case err == nil && result.RequeueAfter > 0:
		return Outcome{Result: ResultRequeueAfter, Reason: result.Reason}, result.RequeueAfter
	case err == nil:
		return Outcome{Result: ResultSuccess, Reason: result.Reason}, 0
	}
	o = Outcome{Result: classify(err), Reason: err.Error(), RetryAfter: retryDelay(err)}
	if ctx.Err() != nil {
		o.Result, o.Reason = ResultTimeout, "reconcile timed out: "+o.Reason
	}
	return o, 0
}
