package informer

import (
	"errors"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	listers "github.com/steadwatch/steadwatch/pkg/generated/listers/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// A generated client cannot decode the response when it patches an undecodable object.
// finalizer.Remove must ignore that error, but must still return a conflict.
func TestFinalizerOfUndecodable(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	bad := untypedRoute("bad", "1")
	bad.SetFinalizers([]string{"a.b/c", "d.e/f"})
	_, err := f.UntypedRoutes().Create(t.Context(), bad, metav1.CreateOptions{})
	f.Must(err)
	factory := shared.NewFactory(f.ControlPlane.Config(), shared.FactoryOptions{Namespaces: []string{f.Namespace}})
	scope := factory.NewScope(f.Context())
	routes := shared.Namespaced[*networking.ApplicationRoute](scope, applicationroute.Resource, shared.Options{})
	factory.Start(t.Context())
	f.Must(scope.WaitForCacheSync(t.Context()))
	_, err = listers.NewApplicationRouteLister(routes.GetIndexer()).ApplicationRoutes(f.Namespace).Get("bad")
	undecodable, is := errors.AsType[*informer.UndecodableError](err)
	if !is {
		t.Fatalf("the lister returns %v, want an UndecodableError", err)
	}
	client := versioned.NewForConfigOrDie(factory.ClientConfig()).NetworkingV1alpha1().ApplicationRoutes(f.Namespace)
	f.Must(finalizer.Remove(t.Context(), client, undecodable, "a.b/c"))
	if err := finalizer.Remove(t.Context(), client, undecodable, "d.e/f"); !apierrors.IsConflict(err) {
		t.Errorf("removing a finalizer from a stale version: got %v, want a Conflict", err)
	}
}
