package manager

import (
	"cmp"
	"errors"
	"fmt"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// QueueOptions returns own, with the settings of o where own has none. Manager.Add applies it to each controller, so this chooses
// the rate limiter of every controller that brings none: exponential backoff from RetryBaseDelay to RetryMaxDelay.
func (o *Options) QueueOptions(own controller.Options) controller.Options {
	own.Workers = cmp.Or(own.Workers, o.Workers)
	own.ReconcileTimeout = cmp.Or(own.ReconcileTimeout, o.ReconcileTimeout)
	if own.RateLimiter == nil {
		own.RateLimiter = controller.NewCappedRateLimiter[cache.ObjectName](o.RetryBaseDelay, o.RetryMaxDelay)
	}
	own.Shares = map[controller.Priority]int{
		controller.High:   cmp.Or(own.Shares[controller.High], o.HighShare),
		controller.Normal: cmp.Or(own.Shares[controller.Normal], o.NormalShare),
		controller.Low:    cmp.Or(own.Shares[controller.Low], o.LowShare),
	}
	return own
}

func (o *Options) validateQueue() error {
	switch {
	case o.Workers <= 0:
		return errors.New("--workers: want more than 0")
	case o.ReconcileTimeout <= 0:
		return errors.New("--reconcile-timeout: want more than 0")
	case o.RetryBaseDelay <= 0:
		return errors.New("--retry-base-delay: want more than 0")
	case o.RetryMaxDelay <= 0:
		return errors.New("--retry-max-delay: want more than 0")
	case o.RetryBaseDelay > o.RetryMaxDelay:
		return fmt.Errorf("--retry-base-delay=%s: want at most --retry-max-delay, which is %s", o.RetryBaseDelay, o.RetryMaxDelay)
	case o.HighShare <= 0:
		return errors.New("--queue-share-high: want more than 0")
	case o.NormalShare <= 0:
		return errors.New("--queue-share-normal: want more than 0")
	case o.LowShare <= 0:
		return errors.New("--queue-share-low: want more than 0")
	}
	return nil
}
