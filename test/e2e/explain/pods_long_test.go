//go:build long

package explain

import (
	"fmt"
	"net/http/httptest"
	"os"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// podCause is an entry of causes.yaml. Name is also the name of the WebApp that is created for the
// entry.
type podCause struct {
	Name, Want string
	Spec       corev1.PodSpec
	Statuses   []corev1.PodStatus
}

func (c podCause) podName() string { return c.Name + "-6c9bd55759-52kz6" }

// createAppsWithUnreadyPods creates one WebApp for each cause, and simulates the Deployment
// controller and the kubelet for it. The tests that use it are long, because the controller gives a
// rollout 20 seconds.
func createAppsWithUnreadyPods(f *e2e.Fixture) (causes []podCause) {
	f.Helper()
	data, err := os.ReadFile("../../../pkg/internal/podstatus/testdata/causes.yaml")
	f.Must(err)
	f.Must(yaml.Unmarshal(data, &causes))
	pods := f.Kube.CoreV1().Pods(f.Namespace)
	for _, cause := range causes {
		f.ApplyWebApp(cause.Name, "", "")
		pod := &corev1.Pod{Spec: cause.Spec}
		pod.Name, pod.Labels = cause.podName(), map[string]string{"platform.tejo.dev/webapp": cause.Name}
		if len(pod.Spec.Containers) == 0 {
			pod.Spec.Containers = []corev1.Container{{Name: "app", Image: "web:1"}}
		}
		pod, err = pods.Create(f.Context(), pod, metav1.CreateOptions{})
		f.Must(err)
		pod.Status = cause.Statuses[0]
		_, err = pods.UpdateStatus(f.Context(), pod, metav1.UpdateOptions{})
		f.Must(err)
		setDeploymentStatusOf(f, cause.Name, `{"observedGeneration": 1, "replicas": 1, "updatedReplicas": 1}`)
	}
	return causes
}

func setDeploymentStatusOf(f *e2e.Fixture, name, status string) {
	f.Helper()
	poll.Eventually(f, "the Deployment's status to be written", func() error {
		_, err := f.Deployments().Patch(f.Context(), name, types.MergePatchType, []byte(`{"status": `+status+`}`),
			metav1.PatchOptions{}, "status")
		return err
	})
}

// The unit tests of pkg/controller/webapp check the times.
func TestStatusNamesThePodAndItsCause(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	causes := createAppsWithUnreadyPods(f)

	apps := f.UntypedApps()
	for _, cause := range causes {
		message := f.WaitForConditionOf(cause.Name, "Ready", "False PodNotReady")
		want := strings.Replace(cause.Want, "POD", cause.podName(), 1)
		if !strings.HasPrefix(message, want) || !strings.Contains(message, "For more: kubectl ") {
			t.Errorf("got %q, want %q first, and a command", message, want)
		}
		poll.Eventually(t, "the Event of "+cause.Name, func() error {
			events, err := f.Kube.CoreV1().Events(f.Namespace).List(t.Context(),
				metav1.ListOptions{FieldSelector: "type=Warning,involvedObject.name=" + cause.Name})
			f.Must(err)
			return e2e.Contains(e2e.ToJSON(events.Items), e2e.ToJSON(message))
		})
		app, err := apps.Get(t.Context(), cause.Name, metav1.GetOptions{})
		f.Must(err)
		result, err := kstatus.Compute(app)
		f.Must(err)
		f.Check("kstatus of "+cause.Name, e2e.Equal(result.Status, kstatus.InProgressStatus))
	}

	f.Settle()
	f.RestartControllers()
	f.ExpectWrites()

	for _, cause := range causes {
		setDeploymentStatusOf(f, cause.Name, `{"readyReplicas": 1, "availableReplicas": 1}`)
		message := f.WaitForConditionOf(cause.Name, "Ready", "True Available")
		f.Check(cause.Name, e2e.Equal(message, "the pod is up to date and available"))
	}
}

// More than 20 WebApps fail, each in another way.
func TestPageShowsTheCauseInEveryRow(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	want := map[string]string{
		"over-quota":        "exceeded quota: small",
		"without-configmap": `ConfigMap "settings" does not exist`,
		"rejected-template": `spec.template.spec.containers[0].volumeMounts[0].name: Not found`,
	}
	f.ApplyWebApp("over-quota", "", "")
	setDeploymentStatusOf(f, "over-quota", `{"observedGeneration": 1, "conditions": [{"type": "ReplicaFailure", "status": "True",
		"reason": "FailedCreate", "message": "pods \"over-quota-6c9bd55759-52kz6\" is forbidden: exceeded quota: small"}]}`)
	f.ApplyWebApp("without-configmap", "", "configRef: settings")
	f.ApplyWebApp("rejected-template", "", "template: {spec: {containers: [{name: app, volumeMounts: [{name: typo, mountPath: /a}]}]}}")
	for _, cause := range createAppsWithUnreadyPods(f) {
		want[cause.Name], _, _ = strings.Cut(cause.Want, " (")
		f.WaitForConditionOf(cause.Name, "Ready", "False PodNotReady")
	}
	server := httptest.NewServer(debugHandler(f))
	t.Cleanup(server.Close)

	b.show(1360, 850, "light")
	perform(b, chromedp.Navigate(server.URL+"/?kind=webapp"))

	b.until("a row for each WebApp", fmt.Sprint("document.querySelectorAll('#found a').length == ", len(want)))
	for name, cause := range want {
		b.until("the cause of "+name+" to be visible", fmt.Sprintf("(%s)(%q, %q)", isVisibleInRow, f.Namespace+"/"+name, cause))
	}
}

// isVisibleInRow is a JavaScript function that reports whether the row of a key shows the given
// text without cutting it off.
const isVisibleInRow = `(key, text) => {
	const cell = document.querySelector('#found a[href="#' + key + '"]').children[2]
	const start = cell.textContent.indexOf(text), range = new Range(), box = cell.getBoundingClientRect()
	if (start < 0) return false
	range.setStart(cell.firstChild, start)
	range.setEnd(cell.firstChild, start + text.length)
	return Array.from(range.getClientRects()).every(line => line.right <= box.right && line.bottom <= box.bottom)
}`
