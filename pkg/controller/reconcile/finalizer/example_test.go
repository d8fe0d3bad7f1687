package finalizer_test

import (
	"context"
	"fmt"
	"log"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes/fake"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
)

func Example() {
	ctx := context.Background()
	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker", Finalizers: []string{"example.com/other"}}}
	nodes := fake.NewClientset(node).CoreV1().Nodes()

	// Add the finalizer before you create anything that needs to be cleaned up.
	node, err := finalizer.Add(ctx, nodes, node, "example.com/dns")
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(node.Finalizers)

	// Remove the finalizer when the object has a deletionTimestamp and you have cleaned up.
	if err := finalizer.Remove(ctx, nodes, node, "example.com/dns"); err != nil {
		log.Fatal(err)
	}
	node, err = nodes.Get(ctx, "worker", metav1.GetOptions{})
	if err != nil {
		log.Fatal(err)
	}
	fmt.Println(node.Finalizers)
	// Output:
	// [example.com/other example.com/dns]
	// [example.com/other]
}
