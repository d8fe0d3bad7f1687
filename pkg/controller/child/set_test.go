package child_test

import (
	"context"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestListReturnsOnlyTheOwnersChildren(t *testing.T) {
	cached := informer.Namespaced[*corev1.Secret](informer.NewFactory(&rest.Config{}), secrets, informer.Options{})
	children := child.NewSet(ownerKind, cached, fake.NewClientset().CoreV1().Secrets, "test")
	for _, uid := range []string{"a", "b"} {
		owner := &metav1.ObjectMeta{Namespace: "prod", Name: uid, UID: types.UID(uid)}
		check(cached.GetIndexer().Add(must(children.Apply(t.Context(), owner, corev1ac.Secret(uid, "")))))
		if got := children.List(owner); len(got) != 1 || got[0].Name != uid || got[0].Namespace != "prod" {
			t.Errorf("children of %s: %v", uid, got)
		}
	}
}

// A reconcile that outlasts the informers must not conclude that its children are missing.
func TestFirstListAfterTheInformerHasStopped(t *testing.T) {
	cached := informer.Namespaced[*corev1.Secret](informer.NewFactory(&rest.Config{}), secrets, informer.Options{})
	children := child.NewSet(ownerKind, cached, fake.NewClientset().CoreV1().Secrets, "test")
	owner := &metav1.ObjectMeta{Namespace: "prod", Name: "a", UID: "a"}
	check(cached.GetIndexer().Add(must(children.Apply(t.Context(), owner, corev1ac.Secret("a", "")))))
	check(cached.GetIndexer().Add(&corev1.Secret{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "foreign"}}))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	cached.Informers()[0].RunWithContext(ctx)

	if got := children.List(owner); len(got) != 1 || got[0].Name != "a" {
		t.Errorf("children: %v", got)
	}
}
