package manager

import (
	"cmp"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// QueueOptions returns a copy of a controller's own options, with the unset fields filled in from
// o. Manager.Add calls it for every controller. If own.RateLimiter is nil, the controller gets
// exponential backoff from o.RetryBaseDelay up to o.RetryMaxDelay.
func (o *Options) QueueOptions(own controller.Options) controller.Options {
	o = o.withDefaults()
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
