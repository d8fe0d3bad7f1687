package podstatus

import (
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/yaml"
)

func problemsOf(t *testing.T, pods ...corev1.Pod) []Problem {
	t.Helper()
	problems, err := Problems(t.Context(), serve(encode(t, pods...)), "prod", "")
	if err != nil {
		t.Fatal(err)
	}
	return problems
}

func TestSummaryStaysTheSameWhileACauseLasts(t *testing.T) {
	var causes []struct {
		Name, Want string
		Logs       string // the container whose logs the Command prints, if any
		Failing    bool
		Spec       corev1.PodSpec
		Statuses   []corev1.PodStatus
	}
	data, err := os.ReadFile("testdata/causes.yaml")
	if err != nil {
		t.Fatal(err)
	}
	if err := yaml.UnmarshalStrict(data, &causes); err != nil {
		t.Fatal(err)
	}
	for _, cause := range causes {
		t.Run(cause.Name, func(t *testing.T) {
			want := Problem{Pod: "web-1", Summary: strings.Replace(cause.Want, "POD", "web-1", 1),
				Command: "kubectl describe pod web-1 -n prod", Failing: cause.Failing}
			if cause.Logs != "" {
				want.Command = "kubectl logs web-1 -n prod -c " + cause.Logs + " --previous"
			}
			for i, status := range cause.Statuses {
				pod := corev1.Pod{
					ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "web-1"},
					Spec:       cause.Spec,
					Status:     status,
				}
				got := problemsOf(t, pod)
				if diff := cmp.Diff([]Problem{want}, got, cmpopts.IgnoreFields(Problem{}, "Detail")); diff != "" {
					t.Errorf("status %d (-want +got):\n%s", i, diff)
				}
			}
		})
	}
}

func TestMissingSecretIsReportedWithTheWayOut(t *testing.T) {
	const advice = " Create what is missing, or change the spec."
	for message, wantAdvice := range map[string]string{
		`secret "db" not found`:                                 advice,
		"couldn't find key password in Secret prod/db":          advice,
		"container has runAsNonRoot and image will run as root": "",
	} {
		pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "web-1"}}
		waiting := &corev1.ContainerStateWaiting{Reason: "CreateContainerConfigError", Message: message}
		pod.Status.ContainerStatuses = []corev1.ContainerStatus{{Name: "app", State: corev1.ContainerState{Waiting: waiting}}}

		got := problemsOf(t, pod)

		want := message + ": CreateContainerConfigError (container app of pod web-1)." + wantAdvice
		if len(got) != 1 || got[0].String() != want {
			t.Errorf("got %v, want only %q", got, want)
		}
	}
}

func TestProblemsPicksThePodsThatMatter(t *testing.T) {
	// The name of each pod consists of its ReplicaSet and its state. The pods are listed in the
	// order of their creation.
	for name, test := range map[string]struct{ pods, want []string }{
		"all are ready":                         {pods: []string{"v1-ready"}},
		"a pod that is deleted":                 {pods: []string{"v1-deleted"}},
		"failing pods hide slow ones":           {[]string{"v1-slow", "v1-failing"}, []string{"v1-failing"}},
		"oldest first":                          {[]string{"v1-slow-b", "v1-slow-a"}, []string{"v1-slow-b", "v1-slow-a"}},
		"a fix is rolling out":                  {[]string{"v1-failing", "v2-slow"}, []string{"v2-slow"}},
		"the old ReplicaSet has replaced a pod": {[]string{"v1-ready", "v2-failing", "v1-slow"}, []string{"v2-failing"}},
		"only an old pod has a problem":         {[]string{"v1-failing", "v2-ready"}, []string{"v1-failing"}},
	} {
		t.Run(name, func(t *testing.T) {
			var pods []corev1.Pod
			for i, name := range test.pods {
				parts := strings.Split(name, "-")
				pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{
					Namespace: "prod", Name: name, CreationTimestamp: metav1.NewTime(time.Unix(int64(i), 0)),
					Labels: map[string]string{appsv1.DefaultDeploymentUniqueLabelKey: parts[0]},
				}}
				switch parts[1] {
				case "ready":
					pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: corev1.ConditionTrue}}
				case "failing":
					pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodScheduled, Status: corev1.ConditionFalse}}
				case "deleted":
					pod.DeletionTimestamp = new(metav1.Now())
				}
				pods = append(pods, pod)
			}
			var got []string
			for _, p := range problemsOf(t, pods...) {
				got = append(got, p.Pod)
			}
			if !slices.Equal(got, test.want) {
				t.Errorf("got the pods %q, want %q", got, test.want)
			}
		})
	}
}
