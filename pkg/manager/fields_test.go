package manager

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager/explain"
)

func TestPrimaryInformerMustCacheWhatTheManagerAndExplainRead(t *testing.T) {
	scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(t.Context())
	deployments := func(fields ...string) Primary {
		return shared.Namespaced[*appsv1.Deployment](scope, appsv1.SchemeGroupVersion.WithResource("deployments"), shared.Options{Fields: fields})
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
		_, explainErr := handler.Add(explain.Controller{
			Resource: test.primary.Resource(), Informers: test.primary.Informers(), Pausable: test.pausable,
		})
		for _, err := range []error{managerErr, explainErr} {
			if !strings.Contains(fmt.Sprint(err), test.want) {
				t.Errorf("%q, pausable: %t: got the error %v, want %s", test.primary.Options().Fields, test.pausable, err, test.want)
			}
		}
	}
}
