package finalizer_test

import (
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func TestFinalizersOfOthersSurviveATransform(t *testing.T) {
	control, ctx := controlplane.ForTest(t, controlplane.Config{}), t.Context()
	nodes := kubernetes.NewForConfigOrDie(control.Config()).CoreV1().Nodes()
	const ours, theirs = "example.com/ours", "example.com/theirs"
	node, err := nodes.Create(ctx, &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker"}}, metav1.CreateOptions{})
	if err != nil {
		t.Fatal(err)
	}
	if node, err = finalizer.Add(ctx, nodes, node, theirs); err != nil {
		t.Fatal(err)
	}

	trimmed := &corev1.Node{ObjectMeta: informer.Identity(node)}
	if _, err := finalizer.Add(ctx, nodes, trimmed, ours); !apierrors.IsConflict(err) {
		t.Errorf("Add: got the error %v, want a Conflict", err)
	}
	trimmed.Finalizers = []string{ours}
	if err := finalizer.Remove(ctx, nodes, trimmed, ours); !apierrors.IsConflict(err) {
		t.Errorf("Remove: got the error %v, want a Conflict", err)
	}
	if _, err := finalizer.Add(ctx, nodes, node, "not a name"); !apierrors.IsInvalid(err) {
		t.Errorf("Add with an invalid name: got the error %v, want Invalid", err)
	}
	if node, err = nodes.Get(ctx, node.Name, metav1.GetOptions{}); err != nil || !slices.Equal(node.Finalizers, []string{theirs}) {
		t.Errorf("got the finalizers %q and the error %v, want only %q", node.Finalizers, err, theirs)
	}
}
