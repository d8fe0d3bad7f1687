package main

import (
	"flag"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/manager"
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

// It runs as on a laptop, without leader election and canary.
func TestCordon(t *testing.T) {
	ctx, cp := t.Context(), controlplane.ForTest(t, controlplane.Config{})
	kube := kubernetes.NewForConfigOrDie(cp.Config())
	options := manager.NewOptions("cordon", new(flag.FlagSet))
	options.Config = cp.Config()
	options.LeaderElection = false
	options.CanaryInterval = 0
	options.HealthAddress, options.MetricsAddress, options.DebugAddress = "", "", ""
	result := make(chan error)
	go func() { result <- run(ctx, options) }()
	t.Cleanup(func() {
		if err := <-result; err != nil {
			t.Error(err)
		}
	})

	for _, what := range []string{"only the labeled Node is cordoned", "an uncordon is reverted"} {
		if err := cp.Apply(ctx, []byte(nodes)); err != nil {
			t.Fatal(err)
		}
		controlplane.Eventually(t, time.Minute, what, func() (bool, string) {
			list, err := kube.CoreV1().Nodes().List(ctx, metav1.ListOptions{FieldSelector: "spec.unschedulable=true"})
			return err == nil && len(list.Items) == 1 && list.Items[0].Name == "labeled", list.String()
		})
	}
	leases, err := kube.CoordinationV1().Leases("default").List(ctx, metav1.ListOptions{})
	if err != nil || len(leases.Items) > 0 {
		t.Errorf("Leases: %v, %v; want none", leases, err)
	}
}
