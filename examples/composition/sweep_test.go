//go:build long

package main

import (
	"context"
	"os"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

func TestSweepComposition(t *testing.T) {
	const website = "{apiVersion: example.com/v1, kind: Website, metadata: {name: blog}, spec: {pages: "
	sample, err := os.ReadFile("sample.yaml")
	if err != nil {
		t.Fatal(err)
	}
	documents := strings.Split(string(sample), "\n---\n")
	crd, definition := documents[0], documents[1]
	cp := controlplane.ForTest(t, controlplane.Config{})
	if err := cp.Apply(t.Context(), []byte(crd)); err != nil {
		t.Fatal(err)
	}
	sweep.Test(t, sweep.Scenario{
		Controller: func(ctx context.Context, config *rest.Config) error {
			return run(ctx, &manager.Options{
				Name:                  "composition",
				Config:                config,
				DisableLeaderElection: true,
				DisableCanary:         true,
			})
		},
		ControlPlane: cp,
		CRDs:         []string{"crd.yaml"},
		ClusterWide:  true,
		Steps: []sweep.Step{
			{Apply: definition, NoFaults: true},
			{
				Apply:    website + "{a: one}}}",
				Want:     "{apiVersion: v1, kind: ConfigMap, metadata: {name: blog-a}}",
				NoFaults: true,
			},
			{Apply: website + "{b: two}}}", Gone: "{apiVersion: v1, kind: ConfigMap, metadata: {name: blog-a}}"},
			{
				Apply:    website + "{a: one}}}",
				Gone:     "{apiVersion: v1, kind: ConfigMap, metadata: {name: blog-b}}",
				NoFaults: true,
			},
		},
	})
}
