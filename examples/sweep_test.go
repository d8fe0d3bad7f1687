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

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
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
	const anyJob = "{apiVersion: batch/v1, kind: Job}"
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
				// Under a fault, this step can begin before the Job has ended. A deletion would then stop the work.
				{Patch: "{apiVersion: v1, kind: ConfigMap, metadata: {name: finish}, data: {expire: now}}", Want: finished, Gone: anyJob},
				{Delete: object("Backup", ""), Gone: object("Backup", "")},
			}
			sweep.Test(t, scenario)
		})
	}
}

// finishPodsOnRequest ends the simulated pods in the given phase once the ConfigMap "finish" exists.
// If the ConfigMap has data, it also deletes the Jobs that have ended, as a time to live does.
func finishPodsOnRequest(ctx context.Context, config *rest.Config, phase corev1.PodPhase) error {
	kube, namespace := kubernetes.NewForConfigOrDie(config), sweep.Namespace(ctx)
	pods, jobs := kube.CoreV1().Pods(namespace), kube.BatchV1().Jobs(namespace)
	wait.UntilWithContext(ctx, func(ctx context.Context) { // the next poll retries after an error
		request, err := kube.CoreV1().ConfigMaps(namespace).Get(ctx, "finish", metav1.GetOptions{})
		if err != nil {
			return
		}
		list, _ := pods.List(ctx, metav1.ListOptions{FieldSelector: "status.phase=Running"})
		for _, pod := range list.Items {
			pod.Status.Phase = phase
			_, _ = pods.UpdateStatus(ctx, &pod, metav1.UpdateOptions{})
		}
		if len(request.Data) == 0 {
			return
		}
		all, _ := jobs.List(ctx, metav1.ListOptions{})
		for _, found := range all.Items {
			if job.HasEnded(&found) && found.DeletionTimestamp == nil {
				_ = jobs.Delete(ctx, found.Name, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)})
			}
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
