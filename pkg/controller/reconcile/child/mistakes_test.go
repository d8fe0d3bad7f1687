package child_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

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

func TestKindOfTheOwnerMustMatchAKnownGoType(t *testing.T) {
	scope, _ := setUpOwner[*corev1.Service](t, "Widget")

	const want = `child.NewOwner: the owners have the kind Service, not "Widget"`
	if err := scope.Err(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got error %v, want one with %q", err, want)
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

// Each caller collects its errors, so that one child does not block the others. The children "a" and "old" exist.
func TestPruneAfterAFailedWrite(t *testing.T) {
	type secretSet = *child.Set[*corev1.Secret]
	named := func(name string) *corev1.Secret {
		return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: name}}
	}
	owner := &metav1.ObjectMeta{Namespace: "prod", Name: "owner", UID: "owner", Generation: 1}
	var ctx context.Context // of the current reconcile
	var otherSet secretSet
	// The API server is unavailable for a configuration with this label.
	failing := map[string]string{"fails": "true"}
	apply := func(s secretSet, name string, labels map[string]string) *corev1.Secret {
		result, _ := s.Apply(ctx, owner, corev1ac.Secret(name, "").WithLabels(labels))
		return result
	}
	for name, test := range map[string]struct {
		reconcile   func(secretSet) error
		wantDeleted []string // nil if Prune must return an error
	}{
		"the result is passed on": {reconcile: func(s secretSet) error { return s.Prune(ctx, owner, apply(s, "a", failing)) }},
		"the result is deleted":   {reconcile: func(s secretSet) error { return s.Delete(ctx, apply(s, "a", failing)) }},
		"an empty result":         {reconcile: func(s secretSet) error { return s.Prune(ctx, owner, &corev1.Secret{}) }},
		"the child is left out": {reconcile: func(s secretSet) error {
			apply(s, "a", failing)
			return s.Prune(ctx, owner, apply(s, "old", nil))
		}},
		"a replacement is left out": {reconcile: func(s secretSet) error {
			_, _ = s.Create(ctx, owner, named("new"))
			return s.Prune(ctx, owner, apply(s, "a", nil))
		}},
		"one of two generated children is left out": {reconcile: func(s secretSet) error {
			generated := func(prefix string) *corev1.Secret {
				return &corev1.Secret{ObjectMeta: metav1.ObjectMeta{GenerateName: prefix}}
			}
			_, _ = s.Create(ctx, owner, generated("first-"))
			_, err := s.Create(ctx, owner, generated("succeeds-"))
			mustSucceed(t, err)
			return s.Prune(ctx, owner, named("a"))
		}},
		"an invalid configuration is left out": {reconcile: func(s secretSet) error {
			_, _ = s.Apply(ctx, owner, child.Unstructured{"metadata": map[string]any{"name": "a", "labels": 1}})
			return s.Prune(ctx, owner)
		}},
		"the failed child is kept by name": {reconcile: func(s secretSet) error {
			apply(s, "a", failing)
			return s.Prune(ctx, owner, named("a"))
		}},
		"a retry has succeeded": {reconcile: func(s secretSet) error {
			apply(s, "a", failing)
			return s.Prune(ctx, owner, apply(s, "a", nil))
		}},
		"a write of another Set has failed": {reconcile: func(s secretSet) error {
			apply(otherSet, "other", failing)
			return s.Prune(ctx, owner, named("a"))
		}},
		"Prune is repeated": {reconcile: func(s secretSet) error {
			apply(s, "a", failing)
			_ = s.Prune(ctx, owner, named("old"))
			return s.Prune(ctx, owner, named("old"))
		}},
		"the failure was in the previous reconcile": {wantDeleted: []string{"a"}, reconcile: func(s secretSet) error {
			apply(s, "a", failing)
			return s.Prune(child.ResetFailures(ctx), owner, named("old"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx = child.ResetFailures(t.Context())
			_, owners := setUpOwner[object](t, "Widget")
			kube := fake.NewClientset()
			set := child.NewSet(owners, secrets, kube.CoreV1().Secrets, child.Options{})
			otherSet = child.NewSet(owners, secrets, kube.CoreV1().Secrets, child.Options{})
			for _, name := range []string{"a", "old"} {
				mustSucceed(t, set.Informer().GetIndexer().Add(apply(set, name, nil)))
			}
			var deleted []string
			kube.PrependReactor("*", "secrets", func(action clienttesting.Action) (bool, runtime.Object, error) {
				if deletion, ok := action.(clienttesting.DeleteActionImpl); ok {
					deleted = append(deleted, deletion.Name)
				}
				if create, ok := action.(clienttesting.CreateActionImpl); ok && create.Object.(*corev1.Secret).GenerateName == "succeeds-" {
					return true, named("succeeds-1"), nil
				}
				patch, _ := action.(clienttesting.PatchActionImpl)
				// Like a real client, return an empty object together with the error.
				return action.GetVerb() == "create" || strings.Contains(string(patch.Patch), "fails"), &corev1.Secret{}, errUnavailable
			})

			err := test.reconcile(set)

			if !slices.Equal(deleted, test.wantDeleted) || (err != nil) != (test.wantDeleted == nil) {
				t.Errorf("got the deletions %q and the error %v, want %q, and an error only if nothing is deleted",
					deleted, err, test.wantDeleted)
			}
		})
	}
}

// The quota allows one child. The order of the calls decides whether the expired child makes room for the next one.
func TestFailedCreateBlocksOnlyALaterPruneOfItsReconcile(t *testing.T) {
	for prunesFirst, wantChild := range map[bool]string{true: "next", false: "old"} {
		_, owners := setUpOwner[object](t, "Widget")
		owner := &metav1.ObjectMeta{Namespace: "prod", Name: "owner", UID: "owner", Generation: 1}
		kube := fake.NewClientset()
		set := child.NewSet(owners, secrets, kube.CoreV1().Secrets, child.Options{})
		old, err := set.Create(t.Context(), owner, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "old"}})
		mustSucceed(t, err)
		mustSucceed(t, set.Informer().GetIndexer().Add(old))
		kube.PrependReactor("create", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
			_, err := kube.Tracker().Get(secrets, "prod", "old")
			return err == nil, &corev1.Secret{}, apierrors.NewForbidden(secrets.GroupResource(), "", errors.New("exceeded quota"))
		})
		queue := controller.NewQueue("test", controller.Options{})
		t.Cleanup(queue.ShutDown)
		reconcile := func(keep ...*corev1.Secret) {
			queue.Add(cache.MetaObjectToName(owner))
			queue.ProcessNextItem(t.Context(), func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
				var pruneErr error
				if prunesFirst {
					pruneErr = set.Prune(ctx, owner, keep...)
				}
				_, createErr := set.Create(ctx, owner, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "next"}})
				if !prunesFirst {
					pruneErr = set.Prune(ctx, owner, keep...)
				}
				return controller.Result{}, errors.Join(pruneErr, createErr)
			})
		}

		reconcile(old) // the old child has not expired yet
		reconcile()

		list, err := kube.CoreV1().Secrets("prod").List(t.Context(), metav1.ListOptions{})
		if err != nil || len(list.Items) != 1 || list.Items[0].Name != wantChild {
			t.Errorf("with Prune first: %t: got %v and the error %v, want only the child %s",
				prunesFirst, list, err, wantChild)
		}
	}
}

// setUpOwner returns an Owner for widgets that have the Go type O.
func setUpOwner[O informer.Type](t *testing.T, kind string) (*shared.Scope, child.Owner) {
	queue := controller.NewQueue("test", controller.Options{})
	t.Cleanup(queue.ShutDown)
	scope := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(t.Context())
	return scope, child.NewOwner(shared.Namespaced[O](scope, widgets, shared.Options{}), kind, queue, nil, fieldManager)
}

// The worker loop of sample-controller passes its own context to each reconcile.
func TestPruneKeepsAFailedChildWithAnyContext(t *testing.T) {
	_, owners := setUpOwner[object](t, "Widget")
	owner := &metav1.ObjectMeta{Namespace: "prod", Name: "owner", UID: "owner", Generation: 1}
	ctx, kube := t.Context(), fake.NewClientset()
	set := child.NewSet(owners, secrets, kube.CoreV1().Secrets, child.Options{})
	existing, err := set.Apply(ctx, owner, corev1ac.Secret("password", ""))
	mustSucceed(t, err)
	mustSucceed(t, set.Informer().GetIndexer().Add(existing))
	kube.PrependReactor("patch", "secrets", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, &corev1.Secret{}, errUnavailable
	})

	var keep []*corev1.Secret
	if applied, err := set.Apply(ctx, owner, corev1ac.Secret("password", "").WithLabels(map[string]string{"a": "b"})); err == nil {
		keep = append(keep, applied)
	}
	pruneErr := set.Prune(ctx, owner, keep...)

	if _, err := kube.Tracker().Get(secrets, "prod", "password"); err != nil {
		t.Errorf("got %q after Prune has returned %v, want the Secret to exist", err, pruneErr)
	}
	if pruneErr == nil || !strings.Contains(pruneErr.Error(), "child.ResetFailures") {
		t.Errorf("got the error %v, want one that names the missing call", pruneErr)
	}
}
