package child_test

import (
	"cmp"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

func TestMistakesInTheSetupAreReportedAtFirstUse(t *testing.T) {
	for want, test := range map[string]struct{ kind, selector, resource string }{
		"is not a Foo: set child.Owner.Kind":    {kind: "Foo"},
		"pass the resource secrets":             {kind: "Widget", resource: "services"},
		`must match the LabelSelector "app=db"`: {kind: "Widget", selector: "app=db"},
	} {
		queue := controller.NewQueue("test", controller.Options{})
		t.Cleanup(queue.ShutDown)
		scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(t.Context())
		owner := child.NewOwner(shared.Namespaced[object](scope, widgets, informer.Options{}), queue, nil, fieldManager)
		owner.Kind = test.kind
		kube := fake.NewClientset()
		resource := secrets.GroupVersion().WithResource(cmp.Or(test.resource, "secrets"))
		set := child.NewSet(owner, resource, kube.CoreV1().Secrets, child.Options{Informer: informer.Options{LabelSelector: test.selector}})
		widget := &unstructured.Unstructured{Object: parseYAML(`{kind: Widget, metadata: {namespace: prod, name: a, uid: a}}`)}

		_, applyErr := set.Apply(t.Context(), widget, corev1ac.Secret("x", "prod"))
		for _, err := range []error{applyErr, ensurePassword(t.Context(), set, widget, nil)} {
			if !controller.IsTerminal(err) || !strings.Contains(err.Error(), want) {
				t.Errorf("got error %v, want a terminal error with %q", err, want)
			}
		}
	}
}
