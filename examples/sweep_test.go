//go:build long

package main

// These tests run each controller with a fault after every write. They take a few minutes:
//
//	go test -tags long -run Sweep -v

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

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

func TestSweepBackup(t *testing.T) {
	t.Parallel()
	const job = "{apiVersion: batch/v1, kind: Job}"
	running := object("Backup", `status: {conditions: [{type: Finished, status: "False"}]}`)
	for phase, ready := range map[corev1.PodPhase]string{corev1.PodSucceeded: "True", corev1.PodFailed: "False"} {
		t.Run(string(phase), func(t *testing.T) {
			t.Parallel()
			finished := object("Backup", `status: {conditions: [{type: Finished, status: "True"}, {type: Ready, status: "`+ready+`"}]}`)
			scenario := newScenario()
			scenario.Actor = func(ctx context.Context, config *rest.Config) error { return finishPodsOnRequest(ctx, config, phase) }
			scenario.Steps = []sweep.Step{
				{Apply: object("Backup", "spec: {deadlineSeconds: 600}"), Want: running},
				{Apply: "{apiVersion: v1, kind: ConfigMap, metadata: {name: finish}}", Want: finished},
				{Delete: job, Want: finished, Gone: job},
				{Delete: object("Backup", ""), Gone: object("Backup", "")},
			}
			sweep.Test(t, scenario)
		})
	}
}

// finishPodsOnRequest ends the simulated pods in the given phase once the ConfigMap "finish" exists.
// A step cannot patch a pod whose name is generated.
func finishPodsOnRequest(ctx context.Context, config *rest.Config, phase corev1.PodPhase) error {
	core := kubernetes.NewForConfigOrDie(config).CoreV1()
	pods := core.Pods(sweep.Namespace(ctx))
	wait.UntilWithContext(ctx, func(ctx context.Context) { // the next poll retries after an error
		if _, err := core.ConfigMaps(sweep.Namespace(ctx)).Get(ctx, "finish", metav1.GetOptions{}); err != nil {
			return
		}
		list, _ := pods.List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Running"})
		for _, pod := range list.Items {
			pod.Status.Phase = phase
			_, _ = pods.UpdateStatus(ctx, &pod, metav1.UpdateOptions{})
		}
	}, 250*time.Millisecond)
	return nil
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
