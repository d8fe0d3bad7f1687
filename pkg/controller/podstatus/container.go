package podstatus

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// The kinds of containers, as a Summary names them.
const (
	appContainer     = "container"
	initContainer    = "init container"
	sidecarContainer = "sidecar container" // an init container that runs for as long as the pod does
)

// container is the spec and the status of one container of a pod.
type container struct {
	kind   string
	spec   corev1.Container
	status corev1.ContainerStatus
}

func (c container) String() string { return c.kind + " " + c.status.Name }

// containersOf returns the containers on which the kubelet has reported, init containers and sidecars first.
func containersOf(pod *corev1.Pod) (all []container) {
	for _, status := range pod.Status.InitContainerStatuses {
		c := container{kind: initContainer, spec: specNamed(pod.Spec.InitContainers, status.Name), status: status}
		if ptr.Deref(c.spec.RestartPolicy, "") == corev1.ContainerRestartPolicyAlways {
			c.kind = sidecarContainer
		}
		all = append(all, c)
	}
	for _, status := range pod.Status.ContainerStatuses {
		all = append(all, container{kind: appContainer, spec: specNamed(pod.Spec.Containers, status.Name), status: status})
	}
	return all
}

// specNamed returns the zero value if no container has that name.
func specNamed(specs []corev1.Container, name string) corev1.Container {
	if n := slices.IndexFunc(specs, func(c corev1.Container) bool { return c.Name == name }); n >= 0 {
		return specs[n]
	}
	return corev1.Container{}
}
