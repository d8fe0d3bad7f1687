//go:build long

package main

// These tests run each controller with a fault after every write. They take a few minutes:
//
//	go test -tags long -run Sweep -v

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// newScenario returns a scenario for this program, without steps.
func newScenario(flags ...string) sweep.Scenario {
	command := []string{
		os.Args[0], "--leader-elect=false", "--leader-election-namespace=$NAMESPACE",
		"--health-probe-bind-address=", "--metrics-bind-address=", "--debug-bind-address=",
	}
	return sweep.Scenario{
		Controller: sweep.Program{Command: append(command, flags...), Env: map[string]string{"CONTROLLERTEST_RUN_MAIN": "true"}}.Run,
		CRDs:       []string{"manifests/crd"},
		Timeout:    40 * time.Second, // the longest backoff is 30 seconds
	}
}

func object(kind, fields string) string {
	return "{apiVersion: example.com/v1, kind: " + kind + ", metadata: {name: shop}, " + fields + "}"
}

func TestSweepFoo(t *testing.T) {
	t.Parallel()
	available := object("Foo", "status: {availableReplicas: 1}")
	scenario := newScenario()
	scenario.Steps = []sweep.Step{
		{Apply: object("Foo", "spec: {deploymentName: one, replicas: 1}"), Want: available},
		{Patch: object("Foo", "spec: {deploymentName: two}"), Want: available},
		{Patch: object("Foo", "spec: {deploymentName: one}"), Want: available},
		{Delete: object("Foo", ""), Gone: "{apiVersion: apps/v1, kind: Deployment}"},
	}
	scenario.Invariant = func(before, after sweep.Objects) error {
		isLivingChild := func(o *unstructured.Unstructured) bool {
			return o.GetKind() == "Deployment" && o.GetDeletionTimestamp() == nil
		}
		if after.Get("Foo", "shop") != nil && slices.ContainsFunc(before, isLivingChild) && !slices.ContainsFunc(after, isLivingChild) {
			return errors.New("the Foo has lost its only Deployment")
		}
		return nil
	}
	sweep.Test(t, scenario)
}

func TestSweepCronJob(t *testing.T) {
	t.Parallel()
	scenario := newScenario()
	scenario.Steps = []sweep.Step{
		{Apply: object("CronJob", "spec: {every: 87600h}"), Want: object("CronJob", "status: {active: 1}")}, // one slot for all runs
		{Delete: object("CronJob", ""), Gone: "{apiVersion: batch/v1, kind: Job}"},
	}
	sweep.Test(t, scenario)
}

func TestSweepTenant(t *testing.T) {
	t.Parallel()
	billing := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	defer billing.Close()
	scenario := newScenario("--billing-url=" + billing.URL)
	scenario.ClusterWide = true
	scenario.Steps = []sweep.Step{
		{Apply: "{apiVersion: v1, kind: Namespace, metadata: {name: other}}", NoFaults: true},
		{
			Apply:    object("Tenant", "spec: {namespaces: [$NAMESPACE], pods: 1}"),
			Want:     object("Tenant", `status: {conditions: [{type: Ready, status: "True"}]}`),
			NoFaults: true,
		},
		{Patch: object("Tenant", "spec: {namespaces: [other]}"), Gone: "{apiVersion: v1, kind: ResourceQuota}"},
		{Delete: object("Tenant", ""), Gone: "{apiVersion: v1, kind: ResourceQuota, metadata: {namespace: other}}"},
	}
	sweep.Test(t, scenario)
}
