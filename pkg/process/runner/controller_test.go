package runner

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/process/explain"
)

func TestPrimaryInformerMustCacheWhatTheManagerAndExplainRead(t *testing.T) {
	scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(t.Context())
	deployments := func(fields ...string) Primary {
		resource := appsv1.SchemeGroupVersion.WithResource("deployments")
		return shared.Namespaced[*appsv1.Deployment](scope, resource, shared.Options{Fields: fields})
	}
	withoutStatus := shared.Namespaced[*corev1.ConfigMap](scope, corev1.SchemeGroupVersion.WithResource("configmaps"),
		shared.Options{Fields: []string{"data"}})
	handler, err := explain.NewHandler(&rest.Config{}, nil, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, test := range []struct {
		primary  Primary
		pausable bool
		want     string
	}{
		{deployments(), true, "<nil>"},
		{deployments("status"), false, "<nil>"},
		{deployments("status", "metadata.annotations"), true, "<nil>"},
		{withoutStatus, false, "<nil>"},
		{withoutStatus, true, "the informer for configmaps does not cache metadata.annotations: extend its option Fields"},
		{deployments("spec"), false, "does not cache status.conditions and status.observedGeneration:"},
		{deployments("status.conditions.type", "status.observedGeneration"), false, "does not cache status.conditions:"},
	} {
		runnerErr := Controller{Primary: test.primary, Pausable: test.pausable, Reconcile: succeed}.Validate()
		_, explainErr := handler.Add(explain.Target{
			Resource: test.primary.Resource(), Informers: test.primary.Informers(), Pausable: test.pausable,
		})
		for _, err := range []error{runnerErr, explainErr} {
			if !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%q, pausable: %t: got the error %v, want %s",
					test.primary.Options().Fields, test.pausable, err, test.want)
			}
		}
	}
}

func TestControllerWithoutAPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, testapi.NewServer())
		r.mustAdd("external", controller.Options{}, func(_ *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			queue.Add(cache.NewObjectName("", "account"))
			return Controller{Reconcile: succeed}, nil
		})

		r.start()

		r.checkReconciled("after the start", "account")
		r.CheckBody("/debug/queue", "external: 0 processing", true)
		r.CheckBody("/debug/pipeline", `"Name":"external"`, true)
	})
}

// In this test, the reconcile of each WebApp reads the resource that has the same name as the
// WebApp.
func TestForbiddenInformerOfAReconcileHoldsUpOnlyItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Reject(func(r testapi.Request) bool { return r.Resource == "secrets" })
		r := newReplica(t, server)
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
			return reconcileWebApps(func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
				resource := corev1.SchemeGroupVersion.WithResource(key.Name)
				_, err := shared.Namespaced[*metav1.PartialObjectMetadata](scope, resource, shared.Options{}).Get(key)
				if apierrors.IsNotFound(err) {
					err = nil
				}
				return controller.Result{}, err
			})(scope, queue)
		})
		r.start()

		server.Put(t, "webapps", webApp("prod", "secrets"))
		server.Put(t, "webapps", webApp("prod", "configmaps"))
		testapi.Advance(time.Minute)

		r.checkReconciled("while Secrets are forbidden", "prod/configmaps")
		r.CheckProbe("while Secrets are forbidden", "/readyz", "")
		r.CheckBody("/debug/explain?key=prod/secrets", "retrying: the cache of secrets has not synced", true)
		r.CheckBody("/debug/explain?key=prod/configmaps", "converged:", true)

		server.Reject(nil)
		testapi.Advance(time.Minute)
		r.checkReconciled("afterwards", "prod/configmaps", "prod/secrets")
	})
}

func TestExplainReadsTheStatedPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "webapps", webApp("prod", "web"))
		r := newReplica(t, server)
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
			shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{LabelSelector: "template"})
			return reconcileWebApps(succeed)(scope, queue)
		})

		r.start()

		r.CheckBody("/debug/explain?key=prod/web", "converged:", true)
	})
}

func TestExplainAsksTheControllerOfTheNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Reject(func(r testapi.Request) bool { return r.Namespace == "forbidden" })
		r := newReplica(t, server)
		for _, namespace := range []string{"allowed", "forbidden"} {
			setUp := func(scope *shared.Scope, _ *controller.Queue) (Controller, error) {
				primary := shared.Namespaced[*corev1.Secret](scope, secrets, shared.Options{Namespace: namespace})
				return Controller{Primary: primary, Reconcile: succeed}, nil
			}
			r.mustAdd(namespace, controller.Options{}, setUp)
		}

		r.start()

		r.CheckBody("/debug/explain?kind=secret&key=forbidden/a", "broken: the cache of secrets is stale", true)
	})
}

func TestExplainShowsTheErrorOfAControllerWithoutAPrimary(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, testapi.NewServer())
		r.mustAdd("external", controller.Options{}, func(_ *shared.Scope,
			queue *controller.Queue) (Controller, error) {
			queue.Add(cache.NewObjectName("prod", "account"))
			return Controller{Reconcile: func(context.Context, cache.ObjectName) (controller.Result, error) {
				return controller.Result{}, testapi.ErrRunning
			}}, nil
		})

		r.start()

		r.CheckBody("/debug/explain?key=prod/account", "retrying: "+testapi.ErrRunning.Error(), true)
	})
}
