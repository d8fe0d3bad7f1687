package child_test

import (
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

func TestMistakesInTheSetupAreReportedAtFirstUse(t *testing.T) {
	for want, test := range map[string]struct{ kind, selector string }{
		"is not a Foo: pass the kind Widget":    {kind: "Foo"},
		`must match the LabelSelector "app=db"`: {kind: "Widget", selector: "app=db"},
	} {
		_, owner := setUpOwner[object](t, test.kind)
		kube := fake.NewClientset()
		set := child.NewSet(owner, secrets, kube.CoreV1().Secrets, child.Options{Informer: shared.Options{LabelSelector: test.selector}})
		widget := &unstructured.Unstructured{Object: parseYAML(`{kind: Widget, metadata: {namespace: prod, name: a, uid: a}}`)}

		_, applyErr := set.Apply(t.Context(), widget, corev1ac.Secret("x", "prod"))
		for _, err := range []error{applyErr, ensurePassword(t.Context(), set, widget, nil)} {
			if !controller.IsTerminal(err) || !strings.Contains(err.Error(), want) {
				t.Errorf("got error %v, want a terminal error with %q", err, want)
			}
		}
	}
}

func TestMistakesInTheSetupAreReportedByTheScope(t *testing.T) {
	for want, test := range map[string]struct {
		kind     string
		resource schema.GroupVersionResource
	}{
		"the kind is empty: pass the kind of widgets": {"", secrets},
		"secrets in v1, instead of services":          {"Widget", services},
		"secrets in v1, instead of secrets in apps":   {"Widget", deployments.GroupVersion().WithResource("secrets")},
	} {
		scope, owner := setUpOwner[object](t, test.kind)
		child.NewSet(owner, test.resource, fake.NewClientset().CoreV1().Secrets, child.Options{})
		if err := scope.Err(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got error %v, want one with %q", err, want)
		}
	}
}

func TestKindOfTheOwnerDoesNotDependOnItsGoType(t *testing.T) {
	type slimWidget struct{ metav1.PartialObjectMetadata }
	_, owner := setUpOwner[*slimWidget](t, "Widget")
	set := child.NewSet(owner, secrets, fake.NewClientset().CoreV1().Secrets, child.Options{})
	widget := &slimWidget{}
	widget.ObjectMeta = metav1.ObjectMeta{Namespace: "prod", Name: "a", UID: "a"}

	secret, err := set.Apply(t.Context(), widget, corev1ac.Secret("x", "prod"))

	mustSucceed(t, err)
	if got := metav1.GetControllerOf(secret).Kind; got != "Widget" {
		t.Errorf("got the kind %s in the owner reference, want Widget", got)
	}
}

// setUpOwner returns an Owner for widgets that have the Go type O.
func setUpOwner[O informer.Type](t *testing.T, kind string) (*shared.Scope, child.Owner) {
	queue := controller.NewQueue("test", controller.Options{})
	t.Cleanup(queue.ShutDown)
	scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(t.Context())
	return scope, child.NewOwner(shared.Namespaced[O](scope, widgets, shared.Options{}), kind, queue, nil, fieldManager)
}
