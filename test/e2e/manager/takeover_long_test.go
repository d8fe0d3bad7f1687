//go:build long

package manager

import (
	"flag"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	platformclient "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var (
	takeoverApps     = flag.Int("webapps", 2000, "how many WebApps BenchmarkTakeover has")
	takeoverBinaries = flag.String("binaries", "", "absolute paths of builds of cmd/controller for BenchmarkTakeover, separated by commas")
)

// takeovers is a namespace with converged WebApps.
type takeovers struct {
	control *controlplane.ControlPlane
	ns      string
	kube    kubernetes.Interface
	apps    platformclient.WebAppInterface
	edits   int
}

// BenchmarkTakeover measures the time from the election of a healthy standby to its first write.
// That write is for a WebApp that was edited just after the old leader exited. Set the number of
// takeovers with -benchtime, for example -benchtime=10x.
func BenchmarkTakeover(b *testing.B) {
	binaries := strings.Split(*takeoverBinaries, ",")
	if *takeoverBinaries == "" {
		binaries = []string{e2e.ControllerBinary(b)}
	}
	control := controlplane.ForTest(b, controlplane.Config{})
	e2e.InstallCRDs(b, control)
	c := &takeovers{control: control, ns: control.Namespace(b), kube: kubernetes.NewForConfigOrDie(control.Config())}
	c.apps = versioned.NewForConfigOrDie(control.Config()).PlatformV1alpha1().WebApps(c.ns)
	for n := range *takeoverApps {
		app := &v1alpha1.WebApp{
			ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("web-", n)},
			Spec:       v1alpha1.WebAppSpec{Image: "web:0"},
		}
		if _, err := c.apps.Create(b.Context(), app, metav1.CreateOptions{}); err != nil {
			b.Fatal(err)
		}
	}

	for _, binary := range binaries {
		b.Run(filepath.Base(binary), func(b *testing.B) {
			var times []time.Duration
			leader := e2e.StartProcess(b, binary, c.ns, control.KubeconfigFile(), nil)
			for b.Loop() {
				e2e.Await(b, "the leader to reconcile all WebApps", func() error { return hasReconciledAll(leader) })
				standby := e2e.StartProcess(b, binary, c.ns, control.KubeconfigFile(), nil)
				e2e.Await(b, "the standby", e2e.IsReady(standby.HealthAddress))
				times = append(times, c.takeOver(b, leader))
				leader = standby
			}
			if err := leader.Terminate(); err != nil { // which frees the Lease for the next binary
				b.Error(err)
			}
			b.ReportMetric(0, "ns/op") // mostly preparation
			b.ReportMetric(e2e.Median(times).Seconds(), "median-s")
			b.ReportMetric(slices.Max(times).Seconds(), "max-s")
		})
	}
}

// hasReconciledAll returns nil if all WebApps have been enqueued and the queue is empty again.
func hasReconciledAll(p *e2e.Process) error {
	var adds, depth float64
	for line := range strings.Lines(e2e.HTTPGet("http://" + p.MetricsAddress + "/metrics")) {
		_, _ = fmt.Sscanf(line, `workqueue_adds_total{name="webapp"} %g`, &adds) // most lines do not match
		_, _ = fmt.Sscanf(line, `workqueue_depth{name="webapp"} %g`, &depth)
	}
	if int(adds) < *takeoverApps || depth > 0 {
		return fmt.Errorf("got %v adds and a depth of %v, want at least %d and 0", adds, depth, *takeoverApps)
	}
	return nil
}

// takeOver terminates the leader and edits a WebApp. It returns the time from the election of the
// next leader until the Deployment changes.
func (c *takeovers) takeOver(b *testing.B, leader *e2e.Process) time.Duration {
	must := func(err error) {
		b.Helper()
		if err != nil {
			b.Fatal(err)
		}
	}
	c.edits++
	name, image := fmt.Sprint("web-", c.edits*677%*takeoverApps), fmt.Sprint("web:", c.edits) // from all over the list
	only := func(name string) metav1.ListOptions {
		return metav1.ListOptions{FieldSelector: "metadata.name=" + name, TimeoutSeconds: new(int64(300))}
	}
	leases := c.kube.CoordinationV1().Leases(c.ns)
	before, err := leases.Get(b.Context(), "steadwatch", metav1.GetOptions{})
	must(err)
	leaseEvents, err := leases.Watch(b.Context(), only(before.Name))
	must(err)
	elected := timeOfEvent(leaseEvents, func(lease *coordinationv1.Lease) bool {
		holder := ptr.Deref(lease.Spec.HolderIdentity, "")
		return holder != "" && holder != *before.Spec.HolderIdentity
	})
	deploymentEvents, err := c.kube.AppsV1().Deployments(c.ns).Watch(b.Context(), only(name))
	must(err)
	written := timeOfEvent[*appsv1.Deployment](deploymentEvents, e2e.HasImage(image))

	must(leader.Terminate())
	_, err = c.apps.Patch(b.Context(), name, types.MergePatchType, fmt.Appendf(nil, `{"spec":{"image":%q}}`, image), metav1.PatchOptions{})
	must(err)
	start, end := <-elected, <-written
	if start.IsZero() || end.IsZero() {
		b.Fatalf("got an election at %v and a write at %v, want both before the watches end", start, end)
	}
	return end.Sub(start)
}

// timeOfEvent returns a channel that receives the time at which the first matching object arrives.
// The channel yields the zero time if the watch ends first.
func timeOfEvent[T runtime.Object](events watch.Interface, matches func(T) bool) <-chan time.Time {
	result := make(chan time.Time, 1)
	go func() {
		defer close(result)
		defer events.Stop()
		for event := range events.ResultChan() {
			if o, ok := event.Object.(T); ok && matches(o) {
				result <- time.Now()
				return
			}
		}
	}()
	return result
}
