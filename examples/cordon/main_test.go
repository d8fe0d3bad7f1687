package main

import (
	"fmt"
	"slices"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

const nodes = `
apiVersion: v1
kind: Node
metadata: {name: other}
---
apiVersion: v1
kind: Node
metadata: {name: labeled, labels: {example.com/maintenance: kernel}}
spec: {unschedulable: false}
`

// The controller runs without leader election and without the canary, as it would on a laptop.
func TestCordon(t *testing.T) {
	ctx, cp := t.Context(), controlplane.ForTest(t, controlplane.Config{})
	kube := kubernetes.NewForConfigOrDie(cp.Config())
	options := &manager.Options{Name: "cordon", Config: cp.Config(), DisableLeaderElection: true, DisableCanary: true}
	result := make(chan error)
	go func() { result <- run(ctx, options) }()
	t.Cleanup(func() {
		if err := <-result; err != nil {
			t.Error(err)
		}
	})

	for _, what := range []string{"the cordon", "the revert of an uncordon"} {
		if err := cp.Apply(ctx, []byte(nodes)); err != nil {
			t.Fatal(err)
		}
		poll.Eventually(t, what, func() error {
			list, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{FieldSelector: "spec.unschedulable=true"})
			if err != nil {
				return err
			}
			var cordoned []string
			for _, node := range list.Items {
				cordoned = append(cordoned, node.Name)
			}
			if want := []string{"labeled"}; !slices.Equal(cordoned, want) {
				return fmt.Errorf("got the cordoned Nodes %q, want %q", cordoned, want)
			}
			return nil
		})
	}
	leases, err := kube.CoordinationV1().Leases("default").List(ctx, metav1.ListOptions{})
	if err != nil || len(leases.Items) > 0 {
		t.Errorf("got the Leases %v and error %v, want neither", leases, err)
	}
}
