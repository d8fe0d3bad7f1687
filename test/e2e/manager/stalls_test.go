package manager

import (
	"context"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// runMiswired runs a controller of WebApps with the handlers that wire adds. It returns the URL that explains the WebApp "web".
func runMiswired(f *e2e.Fixture, o *manager.Options, wire func(*shared.Informer[*v1alpha1.WebApp], *controller.Queue)) string {
	o.DebugAddress, o.DisableLeaderElection = e2e.FreeAddress(f), true
	m, err := manager.New(o)
	f.Must(err)
	setUp := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		apps := shared.Namespaced[*v1alpha1.WebApp](scope, webapp.Resource, shared.Options{})
		wire(apps, queue)
		succeed := func(context.Context, cache.ObjectName) (controller.Result, error) { return controller.Result{}, nil }
		return manager.Controller{Primary: apps, Reconcile: succeed}, nil
	}
	f.Must(m.Add(f.Context(), "webapp", controller.Options{}, setUp))
	f.RunManager(m)
	f.WaitForProbe("http://" + o.HealthAddress + "/readyz")
	f.CreateApp()
	return "http://" + o.DebugAddress + "/debug/explain?kind=webapp&key=" + f.Namespace + "/web"
}

func TestExplainNamesAStallInsideTheProcess(t *testing.T) {
	t.Parallel()
	type apps = *shared.Informer[*v1alpha1.WebApp]
	for name, test := range map[string]struct {
		wire func(_ apps, _ *controller.Queue, hang func())
		want []string
	}{
		"a missing handler": {
			wire: func(apps, *controller.Queue, func()) {},
			want: []string{"no event handler has enqueued it", "Add the handler EnqueueSelf"},
		},
		"no status update": {
			wire: func(i apps, queue *controller.Queue, _ func()) { i.AddEventHandler(queue.EnqueueSelf()) },
			want: []string{"its status describes an older generation"},
		},
		"a hung mapping function": {
			wire: func(i apps, queue *controller.Queue, hang func()) {
				i.AddEventHandler(queue.EnqueueMapped(func(metav1.Object) []cache.ObjectName { hang(); return nil }))
			},
			want: []string{"broken: ", "mapping function has not returned", "where the function hangs"},
		},
		"a hung index function": {
			wire: func(i apps, _ *controller.Queue, hang func()) {
				_ = i.GetIndexer().AddIndexers(cache.Indexers{"hangs": func(any) ([]string, error) { hang(); return nil, nil }})
			},
			want: []string{"broken: ", "an index function has not returned", "where the function hangs"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			o := f.ManagerOptions()

			url := runMiswired(f, o, func(i apps, queue *controller.Queue) { test.wire(i, queue, func() { <-t.Context().Done() }) })

			f.WaitForResponse(url, test.want...)
			f.WaitForResponse("http://"+o.MetricsAddress+"/metrics", "steadwatch_stalled_objects")
		})
	}
}
