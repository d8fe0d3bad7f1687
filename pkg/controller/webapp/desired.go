package webapp

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/labels"
	appsv1ac "k8s.io/client-go/applyconfigurations/apps/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	metav1ac "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

const (
	// webAppLabel holds the name of the WebApp on its children and pods.
	webAppLabel = "platform.tejo.dev/webapp"
	// configHashAnnotation, on the pod template, lists name/hash of each ConfigMap, so that a change rolls the pods.
	configHashAnnotation = "platform.tejo.dev/config-hash"
	// preStopSeconds is how long a terminating pod goes on serving by default. kube-proxy and load balancers learn of the
	// termination at the same time as the kubelet, and send requests until they have removed the endpoint.
	preStopSeconds = 5
)

func selector(name string) labels.Set { return labels.Set{webAppLabel: name} }

func commonLabels(name string) labels.Set {
	return labels.Set{webAppLabel: name, "app.kubernetes.io/name": name, "app.kubernetes.io/managed-by": "steadwatch"}
}

// desiredDeployment returns the fields of the Deployment that a WebApp manages.
func desiredDeployment(app *v1alpha1.WebApp, configHash string) (*appsv1ac.DeploymentApplyConfiguration, error) {
	pod, err := desiredPod(app.Spec)
	if err != nil {
		return nil, err
	}
	template := corev1ac.PodTemplateSpec().WithLabels(commonLabels(app.Name)).WithSpec(pod)
	if t := app.Spec.Template; t != nil {
		template.WithAnnotations(t.Annotations).WithLabels(t.Labels)
	}
	if configHash != "" {
		template.WithAnnotations(map[string]string{configHashAnnotation: configHash})
	}
	spec := appsv1ac.DeploymentSpec().WithTemplate(template).
		WithSelector(metav1ac.LabelSelector().WithMatchLabels(selector(app.Name)))
	spec.Replicas = app.Spec.Replicas
	spec.MinReadySeconds = app.Spec.MinReadySeconds
	spec.ProgressDeadlineSeconds = app.Spec.ProgressDeadlineSeconds
	if err := convert(app.Spec.Strategy, &spec.Strategy); err != nil {
		return nil, fmt.Errorf("convert spec.strategy: %w", err)
	}
	return appsv1ac.Deployment(app.Name, app.Namespace).WithLabels(commonLabels(app.Name)).WithSpec(spec), nil
}

// desiredPod returns the pod of the template, with the shorthands, the default readiness probe and the default preStop hooks.
func desiredPod(spec v1alpha1.WebAppSpec) (*corev1ac.PodSpecApplyConfiguration, error) {
	pod := corev1ac.PodSpec()
	if spec.Template != nil {
		if err := convert(spec.Template.Spec, pod); err != nil {
			return nil, fmt.Errorf("convert spec.template: %w", err)
		}
	}
	setServerDefaults(pod)
	if len(pod.Containers) == 0 {
		pod.WithContainers(corev1ac.Container().WithName("app"))
	}
	first := &pod.Containers[0]
	addShorthands(first, spec)
	if port, found := probedPort(spec); found && !hasReadinessProbe(spec) {
		first.WithReadinessProbe(corev1ac.Probe().WithTCPSocket(corev1ac.TCPSocketAction().WithPort(port)))
	}
	addPreStopHooks(pod, servicePorts(spec))
	return pod, nil
}

// addPreStopHooks gives each container that the Service targets a sleep as its preStop hook, unless it has a hook already. The
// sleep counts against the grace period, so a pod gets none if that would leave it no time to stop.
func addPreStopHooks(pod *corev1ac.PodSpecApplyConfiguration, ports []v1alpha1.ServicePort) {
	if ptr.Deref(pod.TerminationGracePeriodSeconds, corev1.DefaultTerminationGracePeriodSeconds) <= preStopSeconds {
		return
	}
	for _, port := range ports {
		container := targetContainer(pod, port)
		if container.Lifecycle == nil {
			container.WithLifecycle(corev1ac.Lifecycle())
		}
		if container.Lifecycle.PreStop == nil {
			container.Lifecycle.WithPreStop(corev1ac.LifecycleHandler().WithSleep(corev1ac.SleepAction().WithSeconds(preStopSeconds)))
		}
	}
}

// setServerDefaults sets fields that the API server would fill in. A later apply can remove only what an earlier one has set.
func setServerDefaults(pod *corev1ac.PodSpecApplyConfiguration) {
	// Each of these two is filled in from the other, so the one that stays would bring back the one that is removed.
	pod.ServiceAccountName = cmp.Or(pod.ServiceAccountName, pod.DeprecatedServiceAccount)
	pod.DeprecatedServiceAccount = pod.ServiceAccountName

	// A volume without a source gets an emptyDir, which would stay when the volume gets another source.
	for i, volume := range pod.Volumes {
		if volume.VolumeSourceApplyConfiguration == (corev1ac.VolumeSourceApplyConfiguration{}) {
			pod.Volumes[i].WithEmptyDir(corev1ac.EmptyDirVolumeSource())
		}
	}
}

// addShorthands adds spec.image, spec.port and spec.configRef to a container.
func addShorthands(container *corev1ac.ContainerApplyConfiguration, spec v1alpha1.WebAppSpec) {
	if spec.Image != "" {
		container.WithImage(spec.Image)
	}
	if port, declared := mainPort(spec); needsMainPort(spec) && !declared {
		container.WithPorts(corev1ac.ContainerPort().WithName(port.Name).WithContainerPort(port.ContainerPort).
			WithProtocol(corev1.ProtocolTCP))
	}
	if spec.ConfigRef != "" {
		source := corev1ac.EnvFromSource().WithConfigMapRef(corev1ac.ConfigMapEnvSource().WithName(spec.ConfigRef))
		container.EnvFrom = slices.Insert(container.EnvFrom, 0, *source)
	}
}

// image returns the image of the first container.
func image(spec v1alpha1.WebAppSpec) string {
	if spec.Image == "" && spec.Template != nil && len(spec.Template.Spec.Containers) > 0 {
		return spec.Template.Spec.Containers[0].Image
	}
	return spec.Image
}

// runningContainers returns the containers of the template that run for as long as the pod does, which includes sidecars.
func runningContainers(spec v1alpha1.WebAppSpec) []corev1.Container {
	if spec.Template == nil {
		return nil
	}
	containers := slices.Clone(spec.Template.Spec.Containers)
	for _, c := range spec.Template.Spec.InitContainers {
		if isSidecar(c.RestartPolicy) {
			containers = append(containers, c)
		}
	}
	return containers
}

// isSidecar reports whether an init container with this restart policy is a sidecar, which runs for
// as long as the pod does.
func isSidecar(policy *corev1.ContainerRestartPolicy) bool {
	return ptr.Deref(policy, "") == corev1.ContainerRestartPolicyAlways
}

func hasReadinessProbe(spec v1alpha1.WebAppSpec) bool {
	return slices.ContainsFunc(runningContainers(spec), func(c corev1.Container) bool { return c.ReadinessProbe != nil })
}

// desiredService returns the fields of the Service that a WebApp manages.
func desiredService(app *v1alpha1.WebApp) (*corev1ac.ServiceApplyConfiguration, error) {
	spec := corev1ac.ServiceSpec().WithSelector(selector(app.Name))
	if err := convert(servicePorts(app.Spec), &spec.Ports); err != nil {
		return nil, fmt.Errorf("convert spec.ports: %w", err)
	}
	service := corev1ac.Service(app.Name, app.Namespace).WithLabels(commonLabels(app.Name)).WithSpec(spec)
	if s := app.Spec.Service; s != nil {
		service.WithLabels(s.Labels).WithAnnotations(s.Annotations)
		if s.Type != "" {
			spec.WithType(s.Type)
		}
	}
	return service, nil
}

// convert copies an API type to its apply configuration, which has the same JSON form.
func convert(from, to any) error {
	data, err := json.Marshal(from)
	if err != nil {
		return err
	}
	return json.Unmarshal(data, to)
}
