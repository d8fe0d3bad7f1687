// Package podstatus says why the pods of a workload are not ready, or have not been lately, for a condition or for explain:
//
//	problems, err := podstatus.Problems(ctx, kube.CoreV1().Pods(namespace), "app=web")
//	if err == nil && len(problems) > 0 {
//		message = status.Sanitize(problems[0].String())
//	}
//
// # Limits
//
// Only pods are read, not Events. A volume that cannot be mounted, or the output of a failed probe, shows only there:
// a Problem then has the pod's state and the command that prints its Events. Only the first 500 pods are examined.
// A pod that is evicted through the Eviction API, as by a drain, is deleted, and leaves nothing to find once it has terminated.
package podstatus

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/utils/ptr"
)

// maxPods bounds the size of a response.
const maxPods = 500

// Problem is why one pod is not ready, or was not. Summary and Detail quote untrusted text: pass them through status.Sanitize.
type Problem struct {
	// Pod is the name of the pod.
	Pod string
	// Summary starts with the cause, so that it may be cut off, and ends with "(container NAME of pod NAME)." or "(pod NAME).".
	// It stays the same while the kubelet or the scheduler retries.
	Summary string
	// Detail is what the pod reports besides, or advice, or empty. It may be long, and change with each retry.
	Detail string
	// Command is a kubectl command that shows more. It contains only names that the API server has validated.
	Command string
	// Failing is false if the pod may just be slow to start.
	Failing bool
	// Since is when the pod was created or, for [Disruptions], when it was disrupted.
	Since time.Time
}

// String returns the Summary and the Detail.
func (p Problem) String() string { return strings.TrimSpace(p.Summary + " " + p.Detail) }

// Problems lists the pods that match a label selector, in one request, and returns the problems that matter most, oldest
// pod first. Those of the latest ReplicaSet hide those of earlier ones, and then failing pods hide slow ones. Pods that
// have ended or are being deleted do not count. The only error is that of the request.
func Problems(ctx context.Context, client coreclient.PodInterface, selector string) ([]Problem, error) {
	list, err := client.List(ctx, metav1.ListOptions{
		LabelSelector: selector,
		FieldSelector: "status.phase!=Failed,status.phase!=Succeeded",
		Limit:         maxPods,
	})
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	pods := slices.DeleteFunc(list.Items, func(p corev1.Pod) bool { return p.DeletionTimestamp != nil })
	slices.SortFunc(pods, func(a, b corev1.Pod) int {
		return cmp.Or(a.CreationTimestamp.Compare(b.CreationTimestamp.Time), cmp.Compare(a.Name, b.Name))
	})
	problems := diagnoseAll(podsOfLatestReplicaSet(pods))
	if len(problems) == 0 {
		problems = diagnoseAll(pods)
	}
	return problems, nil
}

// podsOfLatestReplicaSet takes pods from old to new, and returns those of the ReplicaSet that appears last. The newest pod
// would be a worse guide, because an earlier ReplicaSet replaces its evicted pods too.
func podsOfLatestReplicaSet(pods []corev1.Pod) []corev1.Pod {
	byHash, latest := map[string][]corev1.Pod{}, ""
	for _, p := range pods {
		hash := p.Labels[appsv1.DefaultDeploymentUniqueLabelKey]
		if byHash[hash] == nil {
			latest = hash
		}
		byHash[hash] = append(byHash[hash], p)
	}
	return byHash[latest]
}

// diagnoseAll returns the problems of the failing pods or, without any, those of the slow ones.
func diagnoseAll(pods []corev1.Pod) []Problem {
	var failing, slow []Problem
	for _, pod := range pods {
		if condition(&pod, corev1.PodReady).Status == corev1.ConditionTrue {
			continue
		}
		p := diagnose(&pod)
		if p.Failing {
			failing = append(failing, p)
		} else {
			slow = append(slow, p)
		}
	}
	if len(failing) > 0 {
		return failing
	}
	return slow
}

// diagnose returns the Problem of a pod that is not ready. It blames the scheduler, or else the first failing container, or else the
// first slow one.
func diagnose(pod *corev1.Pod) Problem {
	if scheduled := condition(pod, corev1.PodScheduled); scheduled.Status == corev1.ConditionFalse {
		cause := join(cmp.Or(scheduled.Reason, "not scheduled"), withoutNodeCounts(scheduled.Message))
		return Problem{Summary: cause, Failing: true}.forPod(pod, "")
	}
	var slow Problem
	for _, c := range containersOf(pod) {
		if c.status.Ready { // also an init container that has completed
			continue
		}
		p := findContainerCause(pod, c).forPod(pod, c.String())
		if p.Failing {
			return p
		}
		slow = cmp.Or(slow, p)
	}
	// No container is to blame before the kubelet's first report, with a readiness gate, or on a node that is lost.
	ready := condition(pod, corev1.PodReady)
	return cmp.Or(slow, Problem{Summary: fmt.Sprintf("not ready in phase %s", pod.Status.Phase), Detail: ready.Message}.forPod(pod, ""))
}

// forPod completes a Problem whose Summary is only the cause. container is "" if the cause is in none.
func (p Problem) forPod(pod *corev1.Pod, container string) Problem {
	place := "pod " + pod.Name
	if container != "" {
		place = container + " of " + place
	}
	p.Pod = pod.Name
	p.Summary = fmt.Sprintf("%s (%s).", strings.TrimSuffix(p.Summary, "."), place)
	p.Command = cmp.Or(p.Command, fmt.Sprintf("kubectl describe pod %s -n %s", pod.Name, pod.Namespace))
	p.Since = cmp.Or(p.Since, pod.CreationTimestamp.Time)
	return p
}

// findContainerCause is for a container that is not ready.
func findContainerCause(pod *corev1.Pod, c container) Problem {
	waiting := ptr.Deref(c.status.State.Waiting, corev1.ContainerStateWaiting{})
	starting := waiting.Reason == "" || waiting.Reason == "ContainerCreating" || waiting.Reason == "PodInitializing"
	exit := recentExit(c.status)

	switch {
	case waiting.Reason == "ErrImagePull", waiting.Reason == "ImagePullBackOff": // the two alternate
		return Problem{Summary: "cannot pull the image " + c.status.Image, Detail: join(waiting.Reason, waiting.Message), Failing: true}
	case exit != nil && (starting || waiting.Reason == "CrashLoopBackOff" || waiting.Reason == "RunContainerError"):
		// A crash loop goes through running, terminated and waiting. Only the exit is the same in all three.
		return describeExit(pod, c, exit)
	case waiting.Reason == "CreateContainerConfigError": // the message names a Secret or a key, and has nothing that varies
		return Problem{Summary: join(waiting.Message, waiting.Reason), Detail: configAdvice(waiting.Message), Failing: true}
	case !starting:
		return Problem{Summary: waiting.Reason, Detail: waiting.Message, Failing: true}
	case c.status.State.Running == nil:
		return Problem{Summary: join("not started", waiting.Reason), Detail: "It may be waiting for a volume, its image or the network."}
	case c.kind == initContainer:
		return Problem{Summary: "still initializing"}
	case c.spec.StartupProbe != nil && !ptr.Deref(c.status.Started, false):
		return describeProbe("startup probe", c.spec.StartupProbe, c.spec.Ports)
	case c.spec.ReadinessProbe != nil:
		return describeProbe("readiness probe", c.spec.ReadinessProbe, c.spec.Ports)
	}
	return Problem{Summary: "running, but not ready"}
}

// describeExit is for a container that should have kept running, or an init container that has failed.
func describeExit(pod *corev1.Pod, c container, exit *corev1.ContainerStateTerminated) Problem {
	p := Problem{Summary: fmt.Sprint("exits with code ", exit.ExitCode), Detail: exit.Message, Failing: true}
	if exit.Reason != "Error" && exit.Reason != "Completed" { // these only repeat the code, and the second sounds like a success
		p.Summary = join(p.Summary, exit.Reason)
	}
	if exit.Reason != "OOMKilled" && (c.spec.LivenessProbe != nil || c.spec.StartupProbe != nil) {
		p.Summary += ", by itself or after a failed liveness or startup probe"
		return p // only the Events, which the default Command prints, say whether the kubelet has stopped it
	}
	if exit.ExitCode == 0 {
		p.Summary += ", but must keep running"
	}
	p.Command = fmt.Sprintf("kubectl logs %s -n %s -c %s --previous", pod.Name, pod.Namespace, c.status.Name)
	return p
}

// describeProbe is for a probe that keeps its container from being ready. It names the port, which is all that a user knows of a
// probe that a controller has added.
func describeProbe(name string, probe *corev1.Probe, declared []corev1.ContainerPort) Problem {
	var port, advice string
	switch {
	case probe.TCPSocket != nil:
		port = probe.TCPSocket.Port.String()
		advice = "The probe only connects. Check that the application listens on that port, and not only on localhost."
	case probe.HTTPGet != nil:
		port = probe.HTTPGet.Port.String()
	case probe.GRPC != nil:
		port = fmt.Sprint(probe.GRPC.Port)
	default:
		return Problem{Summary: name + " does not pass"}
	}
	for _, p := range declared {
		if p.Name == port {
			port = fmt.Sprint(p.ContainerPort)
		}
	}
	return Problem{Summary: fmt.Sprintf("%s on port %s does not pass", name, port), Detail: advice}
}

// backoffReset is how long a container has to run until the kubelet forgets that it has crashed.
const backoffReset = 10 * time.Minute

// recentExit returns how a container has last exited, or nil if it never has, or has run for backoffReset since.
func recentExit(c corev1.ContainerStatus) *corev1.ContainerStateTerminated {
	if c.State.Running != nil && time.Since(c.State.Running.StartedAt.Time) > backoffReset {
		return nil
	}
	return cmp.Or(c.State.Terminated, c.LastTerminationState.Terminated)
}

// configAdvice returns the way out if the kubelet's message is about a missing Secret, ConfigMap or key, and otherwise "".
func configAdvice(message string) string {
	if strings.HasSuffix(message, " not found") || strings.HasPrefix(message, "couldn't find key ") {
		return "Create what is missing, or change the spec."
	}
	return ""
}

// withoutNodeCounts reduces the scheduler's "0/3 nodes are available: 1 Insufficient memory, 2 Insufficient cpu. preemption: ..."
// to its reasons, since the counts change whenever a node comes or goes. It returns any other message as it is.
func withoutNodeCounts(message string) string {
	_, counted, found := strings.Cut(message, " nodes are available: ")
	if !found {
		return message
	}
	counted, _, _ = strings.Cut(counted, ". ")
	var reasons []string
	for reason := range strings.SplitSeq(strings.TrimSuffix(counted, "."), ", ") {
		reasons = append(reasons, strings.TrimLeft(reason, "0123456789 "))
	}
	slices.Sort(reasons) // the scheduler sorts them by their counts
	return strings.Join(reasons, ", ")
}

// condition returns the zero value if the pod has none of that type.
func condition(pod *corev1.Pod, conditionType corev1.PodConditionType) corev1.PodCondition {
	for _, c := range pod.Status.Conditions {
		if c.Type == conditionType {
			return c
		}
	}
	return corev1.PodCondition{}
}

// join puts a colon between two parts, unless one is empty.
func join(first, second string) string {
	if first == "" || second == "" {
		return first + second
	}
	return first + ": " + second
}
