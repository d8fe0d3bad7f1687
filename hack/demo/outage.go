package main

import (
	"fmt"
	"io"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// compareOutages prints how the default rate limiters of Steadwatch and client-go recover from outages of several lengths.
// The short one shows that client-go's does well until its delay has grown, and the retries show what the cap costs.
func compareOutages(out io.Writer) {
	for _, minutes := range []int{1, 15, 60} {
		outage := time.Duration(minutes) * time.Minute
		ours := simulateOutage(controller.NewCappedRateLimiter[string](controller.DefaultBaseDelay, controller.DefaultMaxDelay), outage)
		stock := simulateOutage(workqueue.DefaultTypedControllerRateLimiter[string](), outage)
		fmt.Fprintf(out, "After %2d min of outage, Steadwatch recovers in %2.0f s (%3d retries)   client-go in %3.0f s (%d retries)\n",
			minutes, ours.delay.Seconds(), ours.retries, stock.delay.Seconds(), stock.retries)
	}
}

// recovery is how one key has come through an outage.
type recovery struct {
	delay   time.Duration // from the end of the outage to the reconcile that succeeds
	retries int           // that one included
}

// simulateOutage follows a key that first fails when the outage begins. It adds up the limiter's delays instead of waiting
// for them, and takes a reconcile to need no time.
//
// The token bucket in client-go's default limiter runs on the real clock. It adds nothing here, because it allows a burst
// of 100 retries. "make simulate" runs whole queues with many keys, where it matters.
func simulateOutage(limiter workqueue.TypedRateLimiter[string], outage time.Duration) recovery {
	const key = "prod/payments"
	var elapsed time.Duration
	for elapsed < outage {
		elapsed += limiter.When(key)
	}
	return recovery{delay: elapsed - outage, retries: limiter.NumRequeues(key)}
}
