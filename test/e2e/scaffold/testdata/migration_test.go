package main

import (
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/testing/controllertest"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// TestMigrationRecipe copies this test into the project.
func TestMigrations(t *testing.T) {
	ctx := t.Context()
	cluster, process := start(t)
	f := &migrations{T: t, cluster: cluster, kube: kubernetes.NewForConfigOrDie(cluster.Config())}
	jobs := f.kube.BatchV1().Jobs("default")
	deployed := f.recordDeployedImages()

	t.Log("The first pods start after the first migration.")
	f.release("v1")
	waitForCondition(t, cluster, "Progressing", "Migrating", "")
	if got := deployed(); got != "" {
		t.Errorf("got pods with %s before the migration, want none", got)
	}
	f.endPod("v1", corev1.PodSucceeded)
	waitForCondition(t, cluster, "Ready", "Available", "")
	must(t, cluster.Apply(ctx, fmt.Appendf(nil, `
apiVersion: batch/v1
kind: Job
metadata:
  name: backup
  labels: {shop.acme.io/website: a}
  ownerReferences: [{apiVersion: shop.acme.io/v1alpha1, kind: Website, name: a, uid: %s, controller: true}]
spec: {template: {spec: {restartPolicy: Never, containers: [{name: backup, image: backup}]}}}`, getWebsite(t, cluster).UID)))

	t.Log("A rollback stops a migration that is failing.")
	f.release("abandoned")
	f.endPod("abandoned", corev1.PodFailed)
	f.release("v1")
	waitForCondition(t, cluster, "Ready", "Available", "")
	f.waitForJobs("backup")
	f.waitForNoPod("abandoned")

	t.Log("A failed migration is Degraded until the user retries it.")
	f.release("v2")
	f.endPod("v2", corev1.PodFailed)
	job := f.endPod("v2", corev1.PodFailed)
	waitForCondition(t, cluster, "Degraded", "MigrationFailed", "")
	f.waitForNoPod("abandoned") // the Job of v2 has retried by now, and so would the abandoned Job
	if got := waitForExplanation(t, process, "kubectl delete job "+job+" -n default"); strings.Contains(got, "Give it time") {
		t.Errorf("got this explanation, want no advice to wait:\n%s", got)
	}
	must(t, jobs.Delete(ctx, job, metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}))
	waitForCondition(t, cluster, "Progressing", "Migrating", "")
	f.endPod("v2", corev1.PodSucceeded)
	waitForCondition(t, cluster, "Ready", "Available", "")
	f.waitForJobs("backup")

	t.Log("The process ends before it can store the success of v3, and then v4 arrives.")
	<-process.Terminate()
	config, err := cluster.ServiceAccountConfig(ctx, name+"-system", name)
	must(t, err)
	proxy, err := faultproxy.Start(config)
	must(t, err)
	defer proxy.Close()
	process = controllertest.StartProcess(t, proxy.Config(), "--leader-election-namespace="+name+"-system")
	f.release("v3")
	waitForCondition(t, cluster, "Progressing", "Migrating", "")
	var refused atomic.Int32
	proxy.Add(faultproxy.Rule{Status: http.StatusServiceUnavailable, Match: func(r *http.Request) bool {
		return strings.HasSuffix(r.URL.Path, "/websites/a/status") && refused.Add(1) > 0
	}})
	f.endPod("v3", corev1.PodSucceeded)
	poll.Eventually(t, "several attempts to store the success", func() error {
		if got := refused.Load(); got < 3 {
			return fmt.Errorf("got %d attempts, want 3", got)
		}
		return nil
	})
	<-process.Terminate()
	f.release("v4")
	controllertest.StartProcess(t, config, "--leader-election-namespace="+name+"-system")
	waitForCondition(t, cluster, "Progressing", "Migrating", "")
	f.endPod("v4", corev1.PodSucceeded)
	waitForCondition(t, cluster, "Ready", "Available", "")

	f.waitForJobs("backup")
	poll.Eventually(t, "the images of the Deployment", func() error {
		if got, want := deployed(), "v1 v2 v4"; got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// migrations drives the Website a and its Jobs.
type migrations struct {
	*testing.T
	cluster *controlplane.ControlPlane
	kube    kubernetes.Interface
}

func (f *migrations) release(image string) {
	f.Helper()
	must(f.T, f.cluster.Apply(f.Context(),
		[]byte("{apiVersion: shop.acme.io/v1alpha1, kind: Website, metadata: {name: a}, spec: {image: "+image+"}}")))
}

func (f *migrations) waitForJobs(want ...string) {
	f.Helper()
	poll.Eventually(f, "the Jobs", func() error {
		jobs, err := f.kube.BatchV1().Jobs("default").List(f.Context(), metav1.ListOptions{})
		must(f.T, err)
		var got []string
		for _, job := range jobs.Items {
			got = append(got, job.Name)
		}
		if !slices.Equal(got, want) {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// jobPods returns the pods of all Jobs that run the given image.
func (f *migrations) jobPods(image string) []corev1.Pod {
	f.Helper()
	pods, err := f.kube.CoreV1().Pods("default").List(f.Context(), metav1.ListOptions{LabelSelector: batchv1.JobNameLabel})
	must(f.T, err)
	return slices.DeleteFunc(pods.Items, func(pod corev1.Pod) bool { return pod.Spec.Containers[0].Image != image })
}

func (f *migrations) waitForNoPod(image string) {
	f.Helper()
	poll.Eventually(f, "the pods of "+image+" to be gone", func() error {
		if got := len(f.jobPods(image)); got > 0 {
			return fmt.Errorf("got %d pods, want none", got)
		}
		return nil
	})
}

// endPod waits until a Job runs a pod with the given image, and sets the pod's phase, because a simulated pod never
// ends by itself. It returns the name of the Job.
func (f *migrations) endPod(image string, phase corev1.PodPhase) (job string) {
	f.Helper()
	poll.Eventually(f, "a running migration of "+image, func() error {
		for _, pod := range f.jobPods(image) {
			if pod.Status.Phase == corev1.PodRunning {
				job = pod.Labels[batchv1.JobNameLabel]
				patch := fmt.Appendf(nil, `{"status": {"phase": %q}}`, phase)
				_, err := f.kube.CoreV1().Pods("default").Patch(f.Context(), pod.Name, types.MergePatchType, patch, metav1.PatchOptions{}, "status")
				return err
			}
		}
		return fmt.Errorf("got no running pod with %s, want one", image)
	})
	return job
}

// recordDeployedImages returns a function that lists the images that the Deployment has had so far, in their order.
func (f *migrations) recordDeployedImages() func() string {
	changes, err := f.kube.AppsV1().Deployments("default").Watch(f.Context(), metav1.ListOptions{ResourceVersion: "0"})
	must(f.T, err)
	var mu sync.Mutex
	var images []string
	var watching sync.WaitGroup
	f.Cleanup(watching.Wait)
	watching.Go(func() {
		for event := range changes.ResultChan() {
			if d, ok := event.Object.(*appsv1.Deployment); ok {
				mu.Lock()
				images = slices.Compact(append(images, d.Spec.Template.Spec.Containers[0].Image))
				mu.Unlock()
			}
		}
	})
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		return strings.Join(images, " ")
	}
}
