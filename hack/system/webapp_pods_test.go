//go:build long

package system

import (
	"os"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

// The test plays the Deployment controller and the kubelet, for one WebApp for each cause. It is long because the
// controller gives a rollout 20 seconds. The unit tests of pkg/controller/webapp check the times.
func TestStatusNamesThePodAndItsCause(t *testing.T) {
	t.Parallel()
	var causes []struct {
		Name, Want string
		Spec       corev1.PodSpec
		Statuses   []corev1.PodStatus
	}
	f := newFixture(t, sharedCluster(t))
	data, err := os.ReadFile("../../pkg/controller/podstatus/testdata/causes.yaml")
	f.must(err)
	f.must(yaml.Unmarshal(data, &causes))
	pods := f.kube.CoreV1().Pods(f.ns)
	setDeploymentStatus := func(name, status string) {
		poll.Eventually(t, "the Deployment's status to be written", func() error {
			_, err := f.deployments().Patch(t.Context(), name, types.MergePatchType, []byte(`{"status": `+status+`}`),
				metav1.PatchOptions{}, "status")
			return err
		})
	}

	f.startControllers()
	for _, cause := range causes {
		app := &v1alpha1.WebApp{ObjectMeta: metav1.ObjectMeta{Name: cause.Name}, Spec: v1alpha1.WebAppSpec{Image: "web:1"}}
		_, err := f.apps.Create(t.Context(), app, metav1.CreateOptions{})
		f.must(err)
		pod := &corev1.Pod{Spec: cause.Spec}
		pod.Name, pod.Labels = cause.Name+"-1", map[string]string{"platform.tejo.dev/webapp": cause.Name}
		if len(pod.Spec.Containers) == 0 {
			pod.Spec.Containers = []corev1.Container{{Name: "app", Image: "web:1"}}
		}
		pod, err = pods.Create(t.Context(), pod, metav1.CreateOptions{})
		f.must(err)
		pod.Status = cause.Statuses[0]
		_, err = pods.UpdateStatus(t.Context(), pod, metav1.UpdateOptions{})
		f.must(err)
		setDeploymentStatus(cause.Name, `{"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1}`)
	}

	apps := f.untypedApps()
	for _, cause := range causes {
		message := f.waitForConditionOf(cause.Name, "Ready", "False PodNotReady")
		f.check(cause.Name, contains(message, "pod "+cause.Name+"-1: "+cause.Want, "For more: kubectl "))
		poll.Eventually(t, "the Event of "+cause.Name, func() error {
			events, err := f.kube.CoreV1().Events(f.ns).List(t.Context(),
				metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.name=" + cause.Name})
			f.must(err)
			return contains(toJSON(events.Items), toJSON(message))
		})
		app, err := apps.Get(t.Context(), cause.Name, metav1.GetOptions{})
		f.must(err)
		result, err := kstatus.Compute(app)
		f.must(err)
		f.check("kstatus of "+cause.Name, equal(result.Status, kstatus.InProgressStatus))
	}

	f.settle()
	f.restartControllers()
	f.expectWrites()

	for _, cause := range causes {
		setDeploymentStatus(cause.Name, `{"readyReplicas": 1, "availableReplicas": 1}`)
		message := f.waitForConditionOf(cause.Name, "Ready", "True Available")
		f.check(cause.Name, equal(message, "all 1 pods are up to date and available"))
	}
}
