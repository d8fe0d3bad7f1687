package informer

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/cache"

	platform "github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func init() { utilruntime.Must(platform.AddToScheme(scheme.Scheme)) }

func TestGoTypeWithTheResourceOfAnotherKind(t *testing.T) {
	t.Parallel()
	type slimApp struct{ metav1.PartialObjectMetadata }
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateApp()
	f.CreateRoute("web", "", "web")
	factory := shared.NewFactory(f.ControlPlane.Config(), shared.FactoryOptions{Namespaces: []string{f.Namespace}})
	key := cache.NewObjectName(f.Namespace, "web")

	invalid := factory.NewScope(t.Context())
	shared.Namespaced[*corev1.Secret](invalid, e2e.ConfigMapResource, shared.Options{})
	f.Check("the error at setup", e2e.Contains(fmt.Sprint(invalid.Err()), "the kind Secret", "the kind ConfigMap"))

	// The scheme does not know the resource of ApplicationRoutes, so only the API server can tell its kind.
	scope := factory.NewScope(t.Context())
	wrong := shared.Namespaced[*platform.WebApp](scope, applicationroute.Resource, shared.Options{})
	right := shared.Namespaced[*platform.WebApp](scope, webapp.Resource, shared.Options{})
	slim := shared.Namespaced[*slimApp](scope, webapp.Resource, shared.Options{})
	f.Must(scope.Err())
	factory.Start(t.Context())

	poll.Eventually(t, "the error of the first list", func() error {
		_, err := wrong.Get(key)
		return e2e.Contains(fmt.Sprint(err), "the kind WebApp", "the kind ApplicationRoute")
	})
	f.Check("the number of objects of the wrong kind", e2e.Equal(len(wrong.GetIndexer().List()), 0))
	f.Must(informer.WaitForCacheSync(t.Context(), right.Informers()[0], slim.Informers()[0]))
	f.Check("the number of objects of the right kind", e2e.Equal(len(right.GetIndexer().List())+len(slim.GetIndexer().List()), 2))
}
