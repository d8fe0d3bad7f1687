package explain

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/kubernetes"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/podstatus"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// queryPods examines the pods of an object whose status has that verdict. Recent restarts and evictions add a step and advice, but
// no Stage: they do not change the verdict.
func queryPods(ctx context.Context, kube kubernetes.Interface, live *unstructured.Unstructured, v verdict) (d diagnosis, err error) {
	selector, _, _ := unstructured.NestedString(live.Object, "status", "selector") // empty unless it is a string
	if selector == "" {
		return diagnosis{}, nil
	}
	pods := kube.CoreV1().Pods(live.GetNamespace())
	if v != converged {
		if d, err = findUnreadyPod(ctx, pods, selector); err != nil {
			return diagnosis{}, err
		}
	}
	disruptions, err := podstatus.Disruptions(ctx, pods, selector)
	if len(disruptions) > 0 {
		d.Steps = append(d.Steps, step{markWarning, "disrupted", describeDisruptions(disruptions)})
		d.Do = cmp.Or(d.Do, disruptions[0].Command)
	}
	return d, err
}

// findUnreadyPod prefers a pod that is failing. If the pod may still become ready by itself, the diagnosis has no Verdict, and that
// of the status applies. What the container runtime says can be long, so it is only in the step.
func findUnreadyPod(ctx context.Context, pods coreclient.PodInterface, selector string) (diagnosis, error) {
	problems, err := podstatus.Problems(ctx, pods, selector)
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

// describeDisruptions has a line for each of the latest. Only the first has its Detail, which the others usually repeat.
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
