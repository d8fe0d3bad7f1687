package webapp

import (
	"testing"

	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
)

// BenchmarkConvergedReconcile measures the reconcile of a WebApp that is already up to date. After
// a restart, the controller does this for every WebApp.
func BenchmarkConvergedReconcile(b *testing.B) {
	app := newApp(`{image: web, replicas: 2}`)
	kube, client := kubefake.NewClientset(), fake.NewSimpleClientset(app)
	c := newController(b, kube, client)
	reconcile := func() {
		if _, err := c.Reconcile(b.Context(), cache.MetaObjectToName(app)); err != nil {
			b.Fatal(err)
		}
	}
	fillCaches := func() {
		for _, i := range c.webApps.Scope().Informers() {
			for _, tracker := range []clienttesting.ObjectTracker{kube.Tracker(), client.Tracker()} {
				o, err := tracker.Get(i.Resource(), app.Namespace, app.Name)
				if err != nil {
					continue // it is in the other tracker, or does not exist yet
				}
				if err := i.GetIndexer().Add(o); err != nil {
					b.Fatal(err)
				}
			}
		}
	}
	fillCaches()
	reconcile()
	fillCaches()
	kube.ClearActions()
	client.ClearActions()

	for b.Loop() {
		reconcile()
	}
	if n := len(kube.Actions()) + len(client.Actions()); n > 0 {
		b.Errorf("got %d requests, want none", n)
	}
}
