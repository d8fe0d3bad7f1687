package smoke

import (
	"context"
	"fmt"
	"net/http"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestUndecodableObjectDoesNotStopTheOthers(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateApp()
	f.CorruptApp("1")
	f.ApplyWebApp("healthy", "", "")
	poll.Eventually(t, "client-go's list to fail", func() error {
		_, err := f.WebApps.List(t.Context(), metav1.ListOptions{})
		return e2e.Contains(fmt.Sprint(err), "missing unit in duration")
	})

	f.StartControllers()

	f.WaitForConditionOf("healthy", "Ready", "False RollingOut")
	f.WaitForEvent("Undecodable")
}

func TestSilentWatchIsReplaced(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	proxy := f.StartProxy(f.ControlPlane.Config())
	options := informer.Options{Namespace: f.Namespace, IdleTimeout: 5 * time.Second}
	apps := e2e.SyncedInformer[*v1alpha1.WebApp](f, proxy.Config(), webapp.Resource, options)
	f.CreateApp()
	poll.Eventually(t, "the watch to deliver the creation", func() error { return e2e.Equal(len(apps.Items()), 1) })

	proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true, OpenWatchesOnly: true})
	f.PatchApp(`{"port": 81}`)

	poll.Eventually(t, "a new watch to deliver the edit", func() error { return e2e.Equal(apps.Items()[0].GetGeneration(), 2) })
}

func TestBackoffStaysShortDuringAnOutage(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateApp()
	proxy := f.StartProxy(f.ControlPlane.Config())
	endOutage := proxy.Add(faultproxy.Rule{Method: http.MethodPatch, Status: http.StatusServiceUnavailable})
	options := controller.Options{RateLimiter: controller.NewCappedRateLimiter[cache.ObjectName](time.Millisecond, 50*time.Millisecond)}
	queue := startAnnotator(f, proxy.Config(), options, func() string { return "done" })

	// Without the cap, the delay after 30 failures would be days.
	poll.Eventually(t, "30 failures", func() error { return e2e.Equal(min(latestOutcome(queue).ConsecutiveFailures, 30), 30) })
	endOutage()

	poll.Eventually(t, "the retry to succeed", func() error { return e2e.Equal(f.GetApp().Annotations["note"], "done") })
}

func TestHotLoopIsNamed(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateApp()

	queue := startAnnotator(f, f.ControlPlane.Config(), controller.Options{}, func() string { return time.Now().String() })

	poll.Eventually(t, "the loop to be named", func() error {
		return e2e.Contains(latestOutcome(queue).Reason, "each reconcile changes .metadata.annotations.note")
	})
}

// startAnnotator starts a controller that writes the result of note into an annotation of each
// WebApp.
func startAnnotator(f *e2e.Fixture, config *rest.Config, options controller.Options, note func() string) *controller.Queue {
	config.Wrap(controller.RecordWrites)
	client := versioned.NewForConfigOrDie(config).PlatformV1alpha1().WebApps(f.Namespace)
	reconcile := func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		patch := fmt.Appendf(nil, `{"metadata": {"annotations": {"note": %q}}}`, note())
		_, err := client.Patch(ctx, key.Name, types.MergePatchType, patch, metav1.PatchOptions{})
		return controller.Result{}, err
	}
	apps := e2e.SyncedInformer[*v1alpha1.WebApp](f, config, webapp.Resource, informer.Options{Namespace: f.Namespace})
	queue, result := controller.NewQueue(f.Namespace, options), make(chan error)
	_, err := apps.AddEventHandler(queue.EnqueueSelf())
	f.Must(err)
	go func() { result <- queue.Run(f.Context(), reconcile) }()
	f.Cleanup(func() { f.Check("the result of Run", <-result) })
	return queue
}

// latestOutcome returns the zero value before the first reconcile.
func latestOutcome(queue *controller.Queue) controller.Outcome {
	recent := queue.Recent()
	if len(recent) == 0 {
		return controller.Outcome{}
	}
	return recent[len(recent)-1]
}
