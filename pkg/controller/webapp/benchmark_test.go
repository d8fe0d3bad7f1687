package webapp

import (
	"testing"

	kubefake "k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// BenchmarkConvergedReconcile measures what every WebApp costs after a restart.
func BenchmarkConvergedReconcile(b *testing.B) {
	app := newApp(`{image: web, replicas: 2}`)
	kube, client := kubefake.NewClientset(), fake.NewSimpleClientset(app)
	factory, queue := informer.NewFactory(&rest.Config{}, informer.FactoryOptions{}), controller.NewQueue("", controller.Options{})
	defer queue.ShutDown()
	c := New(kube, client, factory.NewScope(b.Context()), queue, &record.FakeRecorder{})
	reconcile := func() {
		if _, err := c.Reconcile(b.Context(), cache.MetaObjectToName(app)); err != nil {
			b.Fatal(err)
		}
	}
	fillCaches := func() {
		for _, i := range factory.Informers() {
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
