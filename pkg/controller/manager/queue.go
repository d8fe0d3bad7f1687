package manager

import (
	"cmp"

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
