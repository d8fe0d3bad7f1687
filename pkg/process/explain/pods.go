package explain

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/internal/podstatus"
)

// queryPods looks for problems in the pods that the status.selector of the object live selects. v
// is the verdict that was derived from the object's status. Unless v is converged, queryPods looks
// for a pod that is not ready.
//
// Recent restarts and evictions add a warning and advice to the diagnosis. They do not set its
// Stage, so they do not change the verdict.
func queryPods(ctx context.Context, kube kubernetes.Interface, live *unstructured.Unstructured, v verdict) (d diagnosis, err error) {
	// selector is empty if the field is missing or is not a string.
	selector, _, _ := unstructured.NestedString(live.Object, "status", "selector")
	if selector == "" {
		return diagnosis{}, nil
	}
	client := kube.CoreV1().RESTClient()
	if v != converged {
		if d, err = findUnreadyPod(ctx, client, live.GetNamespace(), selector); err != nil {
			return diagnosis{}, err
		}
	}
	disruptions, err := podstatus.Disruptions(ctx, client, live.GetNamespace(), selector)
	if len(disruptions) > 0 {
		d.Steps = append(d.Steps, step{markWarning, "disrupted", describeDisruptions(disruptions)})
		d.Do = cmp.Or(d.Do, disruptions[0].Command)
	}
	return d, err
}

// findUnreadyPod returns a diagnosis for one pod that matches selector and is not ready, or the
// zero diagnosis if there is no such pod. It prefers a pod that is failing, which results in the
// verdict blocked. If the pod might still become ready, Verdict is empty, and the caller uses the
// verdict from the object's status.
//
// The container runtime's message can be long, so it appears only in Steps and not in the cause.
func findUnreadyPod(ctx context.Context, client rest.Interface, namespace, selector string) (diagnosis, error) {
	problems, err := podstatus.Problems(ctx, client, namespace, selector)
	if len(problems) == 0 {
		return diagnosis{}, err
	}
	p := problems[0]
	text := strings.TrimSpace(p.Pod + " is not ready\n" + status.Sanitize(p.Detail))
	d := diagnosis{Stage: atPods, Why: p.Summary, Do: p.Command, Since: p.Since, Steps: []step{{markCurrent, atPods, text}}}
	if p.Failing {
		d.Verdict = blocked
	}
	return d, nil
}

// describeDisruptions describes the most recent pod restarts and evictions, one per line. The slice
// must not be empty. Only the first line includes the Detail field, because the details of the
// other lines are usually the same.
func describeDisruptions(all []podstatus.Problem) string {
	lines := []string{age(all[0].Since) + " ago, " + status.Sanitize(all[0].String())}
	for _, p := range all[1:min(len(all), maxDisruptions)] {
		lines = append(lines, age(p.Since)+" ago, "+status.Sanitize(p.Summary))
	}
	if more := len(all) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprint("and ", more, " more"))
	}
	return strings.Join(lines, "\n")
}
