package main

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/testing/controllertest"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"

	websitecontroller "github.com/acme/shop/pkg/controller/website"
)

// TestTutorial copies this test into the project, after it has added the pod template of children.md.
func TestWebsiteWithAPodTemplate(t *testing.T) {
	ctx := t.Context()
	cluster, process := start(t)
	kube := kubernetes.NewForConfigOrDie(cluster.Config())
	apply := func(spec string) error {
		return cluster.Apply(ctx, []byte("{apiVersion: shop.acme.io/v1alpha1, kind: Website, metadata: {name: a}, spec: "+spec+"}"))
	}
	// expectReady applies a spec, and waits for Ready and for a single pod with the given account and variables.
	expectReady := func(spec, want string) {
		t.Helper()
		must(t, apply(spec))
		process.WaitForReady(websitecontroller.Resource)
		poll.Eventually(t, "the pod", func() error {
			pods, err := kube.CoreV1().Pods("default").List(ctx, metav1.ListOptions{})
			must(t, err)
			if got := describePods(pods.Items); got != want {
				return fmt.Errorf("got %q, want %q", got, want)
			}
			return nil
		})
	}
	setDeadline := func(seconds int) {
		t.Helper()
		patch := fmt.Appendf(nil, `{"spec": {"progressDeadlineSeconds": %d}}`, seconds)
		_, err := kube.AppsV1().Deployments("default").Patch(ctx, "a", types.MergePatchType, patch, metav1.PatchOptions{})
		must(t, err)
	}

	t.Log("A removed service account leaves the pods.")
	must(t, cluster.Apply(ctx, []byte("{apiVersion: v1, kind: ServiceAccount, metadata: {name: special}}")))
	expectReady("{image: a, template: {spec: {serviceAccountName: special, containers: [{name: main}]}}}", "[special]")
	expectReady("{image: a, template: {spec: {containers: [{name: main}]}}}", "[]")

	t.Log("A rollout past its deadline is Degraded.")
	must(t, apply("{image: starts-in-1h}"))
	waitForCondition(t, cluster, "Progressing", "RollingOut", "")
	setDeadline(1)
	waitForCondition(t, cluster, "Degraded", "ProgressDeadlineExceeded", "exceeded its progress deadline")
	if got := waitForExplanation(t, process, "exceeded its progress deadline"); strings.Contains(got, "Give it time") {
		t.Errorf("got this explanation, want no advice to wait:\n%s", got)
	}
	setDeadline(600)
	expectReady("{image: b}", "[]")

	t.Log("A duplicate variable is Degraded. The CRD already refuses one in the template.")
	const twice = "[{name: TWICE, value: a}, {name: TWICE, value: b}]"
	err := apply("{image: b, template: {spec: {containers: [{name: main, env: " + twice + "}]}}}")
	if err == nil || !strings.Contains(err.Error(), "TWICE") {
		t.Errorf("got the error %v for a duplicate in the template, want an error that names it", err)
	}
	must(t, apply("{image: b, env: "+twice+"}"))
	waitForCondition(t, cluster, "Degraded", "Invalid", "TWICE")

	t.Log("A variable that is both in spec.env and in the template is merged.")
	expectReady(`{image: b, env: [{name: C, value: spec}, {name: A, value: spec}], `+
		`template: {spec: {containers: [{name: main, env: [{name: A, value: template}, {name: B, value: template}]}]}}}`,
		"[ A=spec B=template C=spec]")

	t.Log("A restart sends no write.")
	<-process.Terminate()
	config, err := cluster.ServiceAccountConfig(ctx, name+"-system", name)
	must(t, err)
	proxy, err := faultproxy.Start(config)
	must(t, err)
	defer proxy.Close()
	proxy.Add(faultproxy.Rule{Match: func(r *http.Request) bool {
		if r.Method != http.MethodGet && !strings.Contains(r.URL.Path, "/leases") {
			t.Errorf("got the request %s %s after the restart, want no write", r.Method, r.URL.Path)
		}
		return false
	}})
	process = controllertest.StartProcess(t, proxy.Config(), "--leader-election-namespace="+name+"-system")
	waitForExplanation(t, process, "There is nothing to do.")
	<-process.Terminate()
}

// describePods returns the service account and the variables of each pod, such as "[special A=a]".
// The control plane does not default the account, so it can be empty.
func describePods(pods []corev1.Pod) (text string) {
	for _, pod := range pods {
		words := []string{pod.Spec.ServiceAccountName}
		for _, variable := range pod.Spec.Containers[0].Env {
			words = append(words, variable.Name+"="+variable.Value)
		}
		text += fmt.Sprint(words)
	}
	return text
}
