package webapp

import (
	"cmp"
	"encoding/json"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/intstr"
	appsv1ac "k8s.io/client-go/applyconfigurations/apps/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	metav1ac "k8s.io/client-go/applyconfigurations/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

const (
	// webAppLabel holds the name of the WebApp on its children and pods.
	webAppLabel = "platform.tejo.dev/webapp"
	// configHashAnnotation, on the pod template, lists name/hash of each ConfigMap, so that a change rolls the pods.
	configHashAnnotation = "platform.tejo.dev/config-hash"

	portName    = "http"
	defaultPort = 8080
)

func selector(name string) labels.Set { return labels.Set{webAppLabel: name} }

func commonLabels(name string) labels.Set {
	return labels.Set{webAppLabel: name, "app.kubernetes.io/name": name, "app.kubernetes.io/managed-by": "steadwatch"}
}

// desiredDeployment returns the fields of the Deployment that a WebApp manages.
func desiredDeployment(app *v1alpha1.WebApp, configHash string) *appsv1ac.DeploymentApplyConfiguration {
	template := corev1ac.PodTemplateSpec().WithLabels(commonLabels(app.Name)).WithSpec(desiredPod(app.Spec))
	if t := app.Spec.Template; t != nil {
		template.WithAnnotations(t.Annotations).WithLabels(t.Labels)
	}
	if configHash != "" {
		template.WithAnnotations(map[string]string{configHashAnnotation: configHash})
	}
	spec := appsv1ac.DeploymentSpec().WithTemplate(template).
		WithSelector(metav1ac.LabelSelector().WithMatchLabels(selector(app.Name)))
	spec.Replicas = app.Spec.Replicas
	return appsv1ac.Deployment(app.Name, app.Namespace).WithLabels(commonLabels(app.Name)).WithSpec(spec)
}

// desiredPod adds image, port and configRef to the first container of the template.
func desiredPod(spec v1alpha1.WebAppSpec) *corev1ac.PodSpecApplyConfiguration {
	pod := corev1ac.PodSpec()
	if spec.Template != nil {
		convert(spec.Template.Spec, pod)
	}
	// The API server fills in each of these two fields from the other. Unless both are managed, neither can be removed.
	pod.ServiceAccountName = cmp.Or(pod.ServiceAccountName, pod.DeprecatedServiceAccount)
	pod.DeprecatedServiceAccount = pod.ServiceAccountName
	for i, volume := range pod.Volumes {
		// Likewise, a defaulted emptyDir would stay when the volume gets another source.
		if volume.VolumeSourceApplyConfiguration == (corev1ac.VolumeSourceApplyConfiguration{}) {
			pod.Volumes[i].WithEmptyDir(corev1ac.EmptyDirVolumeSource())
		}
	}

	if len(pod.Containers) == 0 {
		pod.WithContainers(corev1ac.Container().WithName("app"))
	}
	first := &pod.Containers[0]
	if spec.Image != "" {
		first.WithImage(spec.Image)
	}
	needsPort := spec.Port != 0 || spec.Template == nil || len(spec.Ports) == 0
	if port, declared := mainPort(spec); needsPort && !declared {
		first.WithPorts(corev1ac.ContainerPort().WithName(port.Name).WithContainerPort(port.ContainerPort).
			WithProtocol(corev1.ProtocolTCP))
	}
	if spec.ConfigRef != "" {
		source := corev1ac.EnvFromSource().WithConfigMapRef(corev1ac.ConfigMapEnvSource().WithName(spec.ConfigRef))
		first.EnvFrom = slices.Insert(first.EnvFrom, 0, *source)
	}
	return pod
}

// mainPort returns the container port that spec.port stands for, and whether the template declares it.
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

// desiredService returns the fields of the Service that a WebApp manages.
func desiredService(app *v1alpha1.WebApp) *corev1ac.ServiceApplyConfiguration {
	spec := corev1ac.ServiceSpec().WithSelector(selector(app.Name))
	if len(app.Spec.Ports) > 0 {
		convert(app.Spec.Ports, &spec.Ports)
	} else {
		port, _ := mainPort(app.Spec)
		spec.WithPorts(corev1ac.ServicePort().WithName(portName).WithPort(port.ContainerPort).WithProtocol(corev1.ProtocolTCP))
		if port.Name != "" { // a name reaches both old and new pods while the number changes
			spec.Ports[0].WithTargetPort(intstr.FromString(port.Name))
		}
	}
	for i, port := range spec.Ports {
		if port.TargetPort == nil { // set the default, so that a change to it is reverted
			spec.Ports[i].WithTargetPort(intstr.FromInt32(*port.Port))
		}
	}
	return corev1ac.Service(app.Name, app.Namespace).WithLabels(commonLabels(app.Name)).WithSpec(spec)
}

// convert copies an API type to its apply configuration. It cannot fail, because both have the same JSON form.
func convert(from, to any) {
	data, _ := json.Marshal(from)
	_ = json.Unmarshal(data, to)
}
