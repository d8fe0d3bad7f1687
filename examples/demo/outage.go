package main

import (
	"fmt"
	"io"
	"time"

	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// compareOutages prints how the default rate limiters of Steadwatch and client-go recover from
// outages of several lengths. The shortest outage shows that client-go's limiter does well while
// its delay is still small. The retry counts show the cost of Steadwatch's lower maximum delay.
//
// It also prints client-go's limiter with the same cap, which an experienced user would choose.
func compareOutages(out io.Writer) {
	for _, minutes := range []int{1, 15, 60} {
		outage := time.Duration(minutes) * time.Minute
		ours := simulateOutage(controller.NewCappedRateLimiter[string](100*time.Millisecond, 30*time.Second), outage)
		stock := simulateOutage(workqueue.DefaultTypedControllerRateLimiter[string](), outage)
		capped := simulateOutage(workqueue.NewTypedItemExponentialFailureRateLimiter[string](5*time.Millisecond, 30*time.Second), outage)
		fmt.Fprintf(out, "After %2d min of outage, Steadwatch recovers in %v   client-go in %v   client-go, capped, in %v\n",
			minutes, ours, stock, capped)
	}
}

// recovery describes how one key recovers from an outage.
type recovery struct {
	delay   time.Duration // from the end of the outage to the reconcile that succeeds
	retries int           // including the reconcile that succeeds
}

func (r recovery) String() string {
	return fmt.Sprintf("%.0f s (%d retries)", r.delay.Seconds(), r.retries)
}

// simulateOutage computes the recovery of a key that first fails when the outage starts. It adds up
// the limiter's delays instead of waiting for them, and assumes that a reconcile takes no time.
//
// The token bucket in client-go's default limiter runs on the real clock. It adds no delay here,
// because it allows a burst of 100 retries. The bucket matters with many keys, which "make
// simulate" covers.
func simulateOutage(limiter workqueue.TypedRateLimiter[string], outage time.Duration) recovery {
	const key = "prod/payments"
	var elapsed time.Duration
	for elapsed < outage {
		elapsed += limiter.When(key)
	}
	return recovery{delay: elapsed - outage, retries: limiter.NumRequeues(key)}
}
