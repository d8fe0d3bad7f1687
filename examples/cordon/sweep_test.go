//go:build long

package main

import (
	"context"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

func TestSweepCordon(t *testing.T) {
	const node = "{apiVersion: v1, kind: Node, metadata: {name: a, labels: {example.com/maintenance: kernel}}, "
	sweep.Test(t, sweep.Scenario{
		Controller: func(ctx context.Context, config *rest.Config) error {
			return run(ctx, &manager.Options{Name: "cordon", Config: config, DisableLeaderElection: true, DisableCanary: true})
		},
		// Use a minimal control plane. In a full control plane, other controllers would write to
		// the Node.
		ControlPlane: controlplane.ForTest(t, controlplane.Config{}),
		ClusterWide:  true,
		Steps: []sweep.Step{
			{Apply: node + "spec: {}}", Want: node + "spec: {unschedulable: true}}"},
			{Patch: node + "spec: {unschedulable: false}}", Want: node + "spec: {unschedulable: true}}"},
		},
	})
}
