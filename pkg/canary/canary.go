// Package canary detects that watches no longer deliver events to this process, and fails its liveness probe.
//
// Once a minute the leader writes a Lease, and an informer's watch has to deliver that write. A probe that always
// returns "ok" proves that the process runs. This one proves that changes still reach it:
//
//	watches := &canary.Canary{Leases: client.CoordinationV1().Leases(namespace), Name: "my-operator-canary"}
//	mux.Handle("/healthz", canary.Healthz(canary.Check{Name: "watches", Check: watches.Check}))
//	go watches.Run(ctx) // only in the leader
//
// # Limits
//
// The canary tests the path that all watches share, not each watch. It needs get, list, watch, create and update on
// its Lease.
package canary

import (
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	coordinationclient "k8s.io/client-go/kubernetes/typed/coordination/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

const (
	// deliveryTimeout is how long a watch may take before a write counts as missed. A healthy one takes milliseconds.
	deliveryTimeout = 10 * time.Second
	// requestTimeout bounds a list, and the requests of one write together.
	requestTimeout = 30 * time.Second
	// watchTimeout is when the API server is asked to end a watch. One that has lost etcd keeps sending bookmarks, and
	// client-go's 5 to 10 minutes on it would fail the probe although other API servers work.
	watchTimeout = time.Minute
)

// Canary writes a Lease and watches it. Set the fields before use. The methods are safe for concurrent use.
type Canary struct {
	// Leases is the client for the namespace of the Lease, and Name its name. Both are required.
	Leases coordinationclient.LeaseInterface
	Name   string
	// Interval is the time between writes. The default is 1 minute.
	Interval time.Duration
	// UnhealthyAfter is how long writes may go unobserved before Check fails. The default is 5 minutes.
	UnhealthyAfter time.Duration
	// OnMissed, if set, is called whenever a write was not observed within 10 seconds, or Interval if that is shorter.
	// Other watches may be dead too.
	OnMissed func()

	mu       sync.Mutex
	observed time.Time // renewTime of the latest write that the watch has delivered
	awaited  time.Time // renewTime of the write that is being timed; replaced only after it is observed
}

// Run writes and watches the Lease until ctx is canceled. Only one process at a time, the leader, may run it.
func (c *Canary) Run(ctx context.Context) {
	informer := c.newInformer()
	var running wait.Group
	running.StartWithContext(ctx, informer.RunWithContext)
	cache.WaitFor(ctx, "", informer.HasSyncedChecker()) // or the list might swallow the first write

	interval := cmp.Or(c.Interval, time.Minute)
	timeout := min(deliveryTimeout, interval)
	wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) { c.checkDelivery(ctx, timeout) }, interval)
	running.Wait()
}

// checkDelivery writes the Lease, and calls OnMissed if a write has not been delivered after the timeout.
func (c *Canary) checkDelivery(ctx context.Context, timeout time.Duration) {
	if err := c.write(ctx); err != nil && ctx.Err() == nil {
		klog.FromContext(ctx).Error(err, "Cannot write the canary Lease, so watches are not tested", "lease", c.Name)
	}
	select {
	case <-ctx.Done():
	case <-time.After(timeout):
		if c.missingFor() > 0 && c.OnMissed != nil {
			c.OnMissed()
		}
	}
}

// newInformer returns an informer whose handler sees only what a watch delivers.
func (c *Canary) newInformer() cache.SharedIndexInformer {
	selector := "metadata.name=" + c.Name
	source := listThenWatch{&cache.ListWatch{
		ListWithContextFunc: func(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
			ctx, cancel := context.WithTimeout(ctx, requestTimeout)
			defer cancel()
			list, err := c.Leases.List(ctx, metav1.ListOptions{FieldSelector: selector})
			if err == nil {
				list.Items = nil // a relist proves nothing about watches
			}
			return list, err
		},
		WatchFuncWithContext: func(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
			o.FieldSelector = selector
			o.TimeoutSeconds = new(int64(watchTimeout.Seconds()))
			return c.Leases.Watch(ctx, o)
		},
	}}
	informer := cache.NewSharedIndexInformer(source, &coordinationv1.Lease{}, 0, nil)
	_, _ = informer.AddEventHandler(cache.ResourceEventHandlerFuncs{ // fails only on a stopped informer
		AddFunc:    c.observe,
		UpdateFunc: func(_, lease any) { c.observe(lease) },
	})
	return informer
}

// listThenWatch turns off WatchList, whose initial events would pass for deliveries.
type listThenWatch struct{ *cache.ListWatch }

func (listThenWatch) IsWatchListSemanticsUnSupported() bool { return true }

// write sets the Lease's renewTime. It does not read from the informer, whose watch may be dead.
func (c *Canary) write(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	lease, err := c.Leases.Get(ctx, c.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		lease = &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Name: c.Name}}
		lease, err = c.Leases.Create(ctx, lease, metav1.CreateOptions{})
	}
	if err != nil {
		return err
	}
	lease.Spec.RenewTime = new(metav1.NowMicro())
	if lease, err = c.Leases.Update(ctx, lease, metav1.UpdateOptions{}); err != nil {
		return err
	}
	c.await(lease.Spec.RenewTime.Time)
	return nil
}

// await starts to time a write, unless an earlier one is still missing.
func (c *Canary) await(renewTime time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isMissing() {
		c.awaited = renewTime
	}
}

// isMissing reports whether the watch has delivered neither the awaited write nor a later one. The caller holds mu.
func (c *Canary) isMissing() bool { return c.observed.Before(c.awaited) }

func (c *Canary) observe(lease any) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if renewTime := lease.(*coordinationv1.Lease).Spec.RenewTime; renewTime != nil {
		c.observed = renewTime.Time
	}
}

// LastObserved returns the time of the latest write that the watch has delivered, or the zero time.
func (c *Canary) LastObserved() time.Time {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.observed
}

// missingFor returns the age of the awaited write, or 0 if the watch has delivered it or a later one.
func (c *Canary) missingFor() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	if !c.isMissing() {
		return 0
	}
	return time.Since(c.awaited)
}

// Check is for the liveness probe. It fails when writes have gone unobserved for UnhealthyAfter, but only if this
// process has observed one before. If it never has, a permission is missing or no watch in the cluster works, and a
// restart would not help. Alert on LastObserved for that.
func (c *Canary) Check() error {
	missing := c.missingFor()
	if c.LastObserved().IsZero() || missing < cmp.Or(c.UnhealthyAfter, 5*time.Minute) {
		return nil
	}
	return fmt.Errorf("no watch has delivered a write made %s ago", missing.Round(time.Second))
}
