package explain

import (
	"cmp"
	"context"
	"fmt"
	"strings"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/internal/podstatus"
)

// queryPods looks for problems in the pods of objects in one namespace. For a single object, it
// lists the pods that match its selector. Several objects share one list.
func (r *apiReader) queryPods(ctx context.Context, namespace string,
	objects map[cache.ObjectName]liveObject) map[cache.ObjectName]liveResult {
	results := map[cache.ObjectName]liveResult{}
	clients, err := r.objectClients()
	if err != nil {
		for key := range objects {
			results[key] = liveResult{err: err}
		}
		return results
	}
	client := clients.kube.CoreV1().RESTClient()
	var scan *podstatus.Scan
	var scanErr error
	if len(objects) > 1 {
		var selectors []string
		for _, live := range objects {
			selectors = append(selectors, live.podSelector)
		}
		scan = podstatus.NewScan(selectors)
		scanErr = readPages(ctx, &r.podReads, func(ctx context.Context, token string) (string, error) {
			return scan.ReadPage(ctx, client, namespace, token)
		})
	}
	for key, live := range objects {
		var problems, disruptions []podstatus.Problem
		err := scanErr
		if scan == nil {
			problems, disruptions, err = r.readPodsOf(ctx, client, namespace, live)
		} else if err == nil {
			problems, disruptions, err = scan.Results(live.podSelector)
		}
		results[key] = liveResult{diagnosePods(live.verdict, problems, disruptions), err}
	}
	return results
}

// readPodsOf lists the pods of one object. It returns the problems even if the second list fails.
func (r *apiReader) readPodsOf(ctx context.Context, client rest.Interface, namespace string,
	live liveObject) (problems, disruptions []podstatus.Problem, err error) {
	if live.verdict != converged {
		problems, err = readInTime(ctx, &r.podReads, func(ctx context.Context) ([]podstatus.Problem, error) {
			return podstatus.Problems(ctx, client, namespace, live.podSelector)
		})
		if err != nil {
			return nil, nil, err
		}
	}
	disruptions, err = readInTime(ctx, &r.podReads, func(ctx context.Context) ([]podstatus.Problem, error) {
		return podstatus.Disruptions(ctx, client, namespace, live.podSelector)
	})
	return problems, disruptions, err
}

// diagnosePods returns the diagnosis of an object's pods. v is the verdict that was derived from
// the object's status. Unless v is converged, it reports the first pod that is not ready.
//
// Recent restarts and evictions add a warning and advice to the diagnosis. They do not set its
// Stage, so they do not change the verdict.
func diagnosePods(v verdict, problems, disruptions []podstatus.Problem) (d diagnosis) {
	if v != converged && len(problems) > 0 {
		d = diagnoseUnreadyPod(problems[0])
	}
	if len(disruptions) > 0 {
		d.Steps = append(d.Steps, step{markWarning, "disrupted", describeDisruptions(disruptions)})
		d.Do = cmp.Or(d.Do, disruptions[0].Command)
	}
	return d
}

// diagnoseUnreadyPod returns the verdict blocked for a pod that is failing. If the pod might still
// become ready, Verdict is empty, and the caller uses the verdict from the object's status.
//
// The container runtime's message can be long, so it appears only in Steps and not in the cause.
func diagnoseUnreadyPod(p podstatus.Problem) diagnosis {
	text := strings.TrimSpace(p.Pod + " is not ready\n" + status.Sanitize(p.Detail))
	d := diagnosis{Stage: atPods, Why: p.Summary, Do: p.Command, Since: p.Since, Steps: []step{{markCurrent, atPods, text}}}
	if p.Failing {
		d.Verdict = blocked
	}
	return d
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
