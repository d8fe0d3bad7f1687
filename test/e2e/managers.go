package e2e

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"strings"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// longLeaseDuration lets a leader keep its Lease while the API server responds slowly. With the
// default of 15 seconds, a leader on a busy machine can lose its Lease and exit.
const longLeaseDuration = 90 * time.Second

// LongLeaseFlag sets the controller's lease duration to longLeaseDuration. Use it in tests that put
// a heavy load on the API server and do not wait for a failover.
var LongLeaseFlag = "--leader-elect-lease-duration=" + longLeaseDuration.String()

// WaitForCanary waits until a watch has delivered an update of the canary's Lease, according to the
// metric with these labels. Only a leader updates that Lease.
func (f *Fixture) WaitForCanary(metricsAddress, labels string) {
	f.Helper()
	metric := "\nsteadwatch_canary_last_observed_timestamp_seconds" + labels + " "
	poll.Eventually(f, "the canary", func() error {
		if strings.Contains(f.WaitForResponse("http://"+metricsAddress+"/metrics", metric), metric+"0\n") {
			return errors.New("got the timestamp 0, want the time at which a watch delivered the canary")
		}
		return nil
	})
}

// RunNamespaceManager runs a manager that differs from cmd/controller, and returns its metrics
// address. Its only controller reconciles Namespaces, which are built in and cluster-scoped, and
// every reconcile fails.
func (f *Fixture) RunNamespaceManager(name string) string {
	f.Helper()
	o := manager.NewOptions(name, new(flag.FlagSet))
	o.Config, o.LeaderElectionNamespace = f.ControlPlane.Config(), f.Namespace
	o.HealthAddress = ""
	o.MetricsAddress = FreeAddress(f)
	o.DebugAddress = FreeAddress(f)
	o.LeaseDuration = longLeaseDuration
	m, err := manager.New(o)
	f.Must(err)
	namespaces := corev1.SchemeGroupVersion.WithResource("namespaces")
	setUp := func(scope *shared.Scope, q *controller.Queue) (manager.Controller, error) {
		primary := shared.ClusterWide[*corev1.Namespace](scope, namespaces, shared.Options{})
		primary.AddEventHandler(q.EnqueueSelf())
		return manager.Controller{Primary: primary, Reconcile: func(context.Context, cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, controller.TerminalError(errors.New("the tenant has no budget"))
		}}, nil
	}
	f.Must(m.Add(f.Context(), name, controller.Options{}, setUp))
	f.RunManager(m)
	return o.MetricsAddress
}

// ManagerOptions returns the default options of cmd/controller, restricted to the fixture's
// namespace and with free ports.
func (f *Fixture) ManagerOptions() *manager.Options {
	o := manager.NewOptions("steadwatch", new(flag.FlagSet))
	o.Config = f.ControlPlane.Config()
	o.Namespaces = []string{f.Namespace}
	o.LeaderElectionNamespace = f.Namespace
	o.HealthAddress = FreeAddress(f)
	o.MetricsAddress = FreeAddress(f)
	o.DebugAddress = ""
	return o
}

// RunManager runs m until the test ends. The test fails if m.Run returns an error, for example
// because m loses its Lease.
func (f *Fixture) RunManager(m *manager.Manager) {
	result := make(chan error, 1)
	go func() { result <- m.Run(f.Context()) }()
	f.Cleanup(func() { f.Check("the result of Run", <-result) })
}

// Leader returns the holder of the leader election Lease, or "" if it has no holder.
func (f *Fixture) Leader() string {
	f.Helper()
	name, err := f.getLeader()
	f.Must(err)
	return name
}

func (f *Fixture) getLeader() (string, error) {
	lease, err := f.Kube.CoordinationV1().Leases(f.Namespace).Get(f.Context(), "steadwatch", metav1.GetOptions{})
	if err != nil {
		return "", err
	}
	return ptr.Deref(lease.Spec.HolderIdentity, ""), nil
}

// WaitForNewLeader waits until the Lease has a holder other than before, and returns it.
func (f *Fixture) WaitForNewLeader(before string) (name string) {
	f.Helper()
	poll.Eventually(f, "another leader", func() (err error) {
		if name, err = f.getLeader(); err != nil {
			return err
		}
		if name == before || name == "" {
			return fmt.Errorf("got the holder %q, want one other than %q", name, before)
		}
		return nil
	})
	return name
}
