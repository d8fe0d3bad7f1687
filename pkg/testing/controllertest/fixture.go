package controllertest

import (
	"cmp"
	"context"
	"errors"
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/cached"
	"github.com/steadwatch/steadwatch/pkg/internal/writes"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

// Fixture holds a controller for a unit test. Its informers and workers are never started. The test
// fills the caches and calls Reconcile itself, so the caches do not show the controller's writes.
type Fixture struct {
	// Reconcile calls the controller as a manager does, so it skips a paused object if the
	// controller is pausable.
	Reconcile controller.ReconcileFunc

	t     testing.TB
	scope *shared.Scope
}

// NewFixture calls a controller's setup function, which should use fake clientsets. It fails the
// test if the setup function returns an error, or if its informers or event handlers are invalid.
func NewFixture(t testing.TB, setup manager.SetupFunc) *Fixture {
	t.Helper()
	scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(t.Context())
	queue := controller.NewQueue("test", controller.Options{})
	t.Cleanup(queue.ShutDown)
	c, err := setup(scope, queue)
	if err := errors.Join(cmp.Or(err, c.Validate()), scope.Err(), queue.Validate()); err != nil {
		t.Fatalf("set up the controller: %v", err)
	}
	reconcile := func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		if c.Pausable {
			if o := cached.Object(c.Primary.GetIndexer(), key); o != nil && apis.IsPaused(o) {
				return controller.Result{Reason: "paused"}, nil
			}
		}
		return c.Reconcile(writes.ResetFailures(ctx), key)
	}
	return &Fixture{Reconcile: reconcile, t: t, scope: scope}
}

// AddToCache stores a copy of the object in each informer of the resource, and replaces an earlier
// version of the object. It applies the informer's Fields and transforms, so the controller reads
// the same fields as in production. Like a watch, it clears the TypeMeta of a typed object. It
// applies no selectors, and calls no event handlers. It fails the test if the controller has no
// informer for the resource.
func (f *Fixture) AddToCache(resource schema.GroupVersionResource, object informer.Object) {
	f.t.Helper()
	found := false
	for _, i := range f.scope.Informers() {
		if i.Resource() != resource {
			continue
		}
		found = true
		stored, err := i.AsCached(object)
		if err != nil {
			f.t.Fatal(err)
		}
		if err := i.GetIndexer().Add(stored); err != nil {
			f.t.Fatal(err)
		}
	}
	if !found {
		f.t.Fatalf("the setup function has requested no informer for %v", resource)
	}
}
