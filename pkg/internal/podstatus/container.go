package podstatus

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/utils/ptr"
)

// These constants are the kinds of containers, spelled as they appear in Problem.Summary.
const (
	appContainer     = "container"
	initContainer    = "init container"
	sidecarContainer = "sidecar container" // an init container that keeps running
)

// container holds the spec and the status of one container of a pod.
type container struct {
	kind   string
	spec   corev1.Container
	status corev1.ContainerStatus
}

func (c container) String() string { return c.kind + " " + c.status.Name }

// containersOf returns the containers of pod for which the kubelet has reported a status. Init
// containers and sidecars come first.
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

// specNamed returns the container in specs with the given name, or the zero value if there is no
// such container.
func specNamed(specs []corev1.Container, name string) corev1.Container {
	if n := slices.IndexFunc(specs, func(c corev1.Container) bool { return c.Name == name }); n >= 0 {
		return specs[n]
	}
	return corev1.Container{}
}
