package manager

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager/explain"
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
		managerErr := Controller{Primary: test.primary, Pausable: test.pausable, Reconcile: succeed}.Validate()
		_, explainErr := handler.Add(explain.Target{
			Resource: test.primary.Resource(), Informers: test.primary.Informers(), Pausable: test.pausable,
		})
		for _, err := range []error{managerErr, explainErr} {
			if !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%q, pausable: %t: got the error %v, want %s", test.primary.Options().Fields, test.pausable, err, test.want)
			}
		}
	}
}

// Outside the namespace of the primary informer, explain reads the other informer of the same resource.
func TestAddFailsCleanlyIfExplainRefusesAnInformer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		r := newReplica(t, newAPIServer())
		pods := corev1.SchemeGroupVersion.WithResource("pods")

		err := r.Add(t.Context(), "webapp", controller.Options{}, func(scope *shared.Scope, _ *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*corev1.Pod](scope, pods, shared.Options{Namespace: "a"})
			shared.ClusterWide[*corev1.Pod](scope, pods, shared.Options{Fields: []string{"spec.nodeName"}})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})

		if want := "does not cache status.conditions"; !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got the error %v, want %s", err, want)
		}
		r.addController("webapp", controller.Options{}, nil) // the name is free again
		r.start()
	})
}
