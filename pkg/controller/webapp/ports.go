package webapp

import (
	"cmp"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

// The name and the default of the container port that spec.port stands for.
const (
	portName    = "http"
	defaultPort = 8080
)

// mainPort returns the container port that spec.port stands for, and whether the template declares it. Of the first
// container's TCP ports with that number, or with any if spec.port is not set, it is the one named "http", or else the first.
func mainPort(spec v1alpha1.WebAppSpec) (main corev1.ContainerPort, declared bool) {
	main = corev1.ContainerPort{Name: portName, ContainerPort: cmp.Or(spec.Port, defaultPort)}
	if spec.Template == nil || len(spec.Template.Spec.Containers) == 0 {
		return main, false
	}
	for _, port := range spec.Template.Spec.Containers[0].Ports {
		matches := port.Protocol == corev1.ProtocolTCP && (spec.Port == 0 || spec.Port == port.ContainerPort)
		if matches && (!declared || port.Name == portName) {
			main, declared = port, true
		}
	}
	return main, declared
}

// needsMainPort reports whether the first container must have the main port. It need not if the WebApp has a template and
// spec.ports, and neither spec.port nor a targetPort asks for it.
func needsMainPort(spec v1alpha1.WebAppSpec) bool {
	return spec.Port != 0 || spec.Template == nil || len(spec.Ports) == 0 ||
		slices.ContainsFunc(spec.Ports, func(port v1alpha1.ServicePort) bool { return targetsMainPort(spec, port) })
}

// targetsMainPort reports whether a port of the Service targets the name "http", and the template leaves that to spec.port.
func targetsMainPort(spec v1alpha1.WebAppSpec, port v1alpha1.ServicePort) bool {
	_, declared := declaredPort(spec, portName)
	return port.TargetPort != nil && *port.TargetPort == intstr.FromString(portName) && !declared
}

// declaredPort returns the number of the template's port of that name.
func declaredPort(spec v1alpha1.WebAppSpec, name string) (number int32, found bool) {
	for _, c := range runningContainers(spec) {
		for _, port := range c.Ports {
			if port.Name == name {
				return port.ContainerPort, true
			}
		}
	}
	return 0, false
}

// servicePorts returns the ports of the Service. Each has a targetPort, even the default one, so that an edit of it is reverted.
func servicePorts(spec v1alpha1.WebAppSpec) []v1alpha1.ServicePort {
	main, _ := mainPort(spec)
	mainTarget := intstr.FromInt32(main.ContainerPort)
	if main.Name != "" { // a name reaches both old and new pods while the number changes
		mainTarget = intstr.FromString(main.Name)
	}
	if len(spec.Ports) == 0 {
		return []v1alpha1.ServicePort{{Name: portName, Port: main.ContainerPort, TargetPort: &mainTarget, Protocol: corev1.ProtocolTCP}}
	}

	ports := slices.Clone(spec.Ports)
	for n, port := range ports {
		switch {
		case port.TargetPort == nil:
			ports[n].TargetPort = new(intstr.FromInt32(port.Port))
		case targetsMainPort(spec, port) && main.Name != portName: // the template has it under another name, or under none
			ports[n].TargetPort = new(intstr.FromInt32(main.ContainerPort))
		}
	}
	return ports
}

// probedPort returns the port for the default readiness probe: the target of the Service's first TCP port. It resolves a name
// to its number, because a probe knows only the names of its own container. A name that no container declares is returned as it
// is. The probe then fails, as it should, because the Service cannot reach the pod either.
func probedPort(spec v1alpha1.WebAppSpec) (_ intstr.IntOrString, found bool) {
	ports := servicePorts(spec)
	n := slices.IndexFunc(ports, func(port v1alpha1.ServicePort) bool {
		return cmp.Or(port.Protocol, corev1.ProtocolTCP) == corev1.ProtocolTCP
	})
	if n < 0 {
		return intstr.IntOrString{}, false
	}
	target := *ports[n].TargetPort
	if target.Type == intstr.Int {
		return target, true
	}
	if main, _ := mainPort(spec); needsMainPort(spec) && main.Name == target.StrVal {
		return intstr.FromInt32(main.ContainerPort), true
	}
	if number, declared := declaredPort(spec, target.StrVal); declared {
		return intstr.FromInt32(number), true
	}
	return target, true
}

// targetContainer returns the container or sidecar that declares the target of one of the servicePorts. A container may listen on
// a port that it does not declare, so the first one is returned if none does.
func targetContainer(pod *corev1ac.PodSpecApplyConfiguration, port v1alpha1.ServicePort) *corev1ac.ContainerApplyConfiguration {
	isTarget := func(p corev1ac.ContainerPortApplyConfiguration) bool {
		name, number := intstr.FromString(ptr.Deref(p.Name, "")), intstr.FromInt32(ptr.Deref(p.ContainerPort, 0))
		return (*port.TargetPort == name || *port.TargetPort == number) &&
			ptr.Deref(p.Protocol, corev1.ProtocolTCP) == cmp.Or(port.Protocol, corev1.ProtocolTCP)
	}
	for n, c := range pod.Containers {
		if slices.ContainsFunc(c.Ports, isTarget) {
			return &pod.Containers[n]
		}
	}
	for n, c := range pod.InitContainers {
		if isSidecar(c.RestartPolicy) && slices.ContainsFunc(c.Ports, isTarget) {
			return &pod.InitContainers[n]
		}
	}
	return &pod.Containers[0]
}
