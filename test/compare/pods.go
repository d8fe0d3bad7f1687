package main

import (
	"fmt"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
)

var podResource = corev1.SchemeGroupVersion.WithResource("pods")

// simplePod returns a running Pod with one container, which has only environment variables.
func simplePod() *corev1.Pod {
	pod := &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "model", Labels: map[string]string{"app": "web"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "registry.example.com/web:1", Env: settings(15)}}},
		Status:     corev1.PodStatus{Phase: corev1.PodRunning},
	}
	for _, t := range []corev1.PodConditionType{corev1.PodInitialized, corev1.PodReady, corev1.ContainersReady, corev1.PodScheduled} {
		condition := corev1.PodCondition{Type: t, Status: corev1.ConditionTrue, LastTransitionTime: metav1.Now()}
		pod.Status.Conditions = append(pod.Status.Conditions, condition)
	}
	return pod
}

func settings(count int) (env []corev1.EnvVar) {
	for n := range count {
		env = append(env, corev1.EnvVar{Name: fmt.Sprint("SETTING_", n), Value: strings.Repeat("v", 40)})
	}
	return env
}

// realisticPod returns a running Pod of a ReplicaSet, with an application and two sidecars. Each container has resources,
// probes, a port and mounts, and the status that a kubelet reports.
func realisticPod() *corev1.Pod {
	pod := simplePod()
	pod.GenerateName, pod.Labels["pod-template-hash"] = "web-6d4cf56db6-", "6d4cf56db6"
	pod.OwnerReferences = []metav1.OwnerReference{{
		APIVersion: "apps/v1", Kind: "ReplicaSet", Name: "web-6d4cf56db6", UID: "0b6f3f0e-5c1a-4f0b-9a57-3d1c2e8f7a41",
		Controller: new(true), BlockOwnerDeletion: new(true),
	}}
	pod.Spec = corev1.PodSpec{NodeName: "node-1.example.com", Volumes: []corev1.Volume{
		{Name: "cache", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
		{Name: "tls", VolumeSource: corev1.VolumeSource{Secret: &corev1.SecretVolumeSource{SecretName: "web-tls"}}},
	}}
	pod.Status.StartTime = new(metav1.Now())
	pod.Status.HostIP, pod.Status.HostIPs = "10.0.0.1", []corev1.HostIP{{IP: "10.0.0.1"}}
	pod.Status.PodIP, pod.Status.PodIPs = "10.244.0.7", []corev1.PodIP{{IP: "10.244.0.7"}}

	requests := corev1.ResourceList{"cpu": resource.MustParse("100m"), "memory": resource.MustParse("128Mi")}
	resources := corev1.ResourceRequirements{
		Requests: requests,
		Limits:   corev1.ResourceList{"memory": resource.MustParse("256Mi")},
	}
	probe := &corev1.Probe{}
	probe.HTTPGet = &corev1.HTTPGetAction{Path: "/healthz", Port: intstr.FromInt32(8080)}
	for n, name := range []string{"app", "proxy", "logs"} {
		image, id := "registry.example.com/"+name, strings.Repeat("0123abcd", 8)
		pod.Spec.Containers = append(pod.Spec.Containers, corev1.Container{
			Name:           name,
			Image:          image + ":1",
			Env:            settings(3),
			Resources:      resources,
			ReadinessProbe: probe,
			LivenessProbe:  probe,
			Ports:          []corev1.ContainerPort{{Name: name, ContainerPort: 8080 + int32(n)}},
			VolumeMounts: []corev1.VolumeMount{
				{Name: "cache", MountPath: "/var/cache"},
				{Name: "tls", MountPath: "/etc/tls"},
			},
		})
		pod.Status.ContainerStatuses = append(pod.Status.ContainerStatuses, corev1.ContainerStatus{
			Name: name, Image: image + ":1", ImageID: image + "@sha256:" + id, ContainerID: "containerd://" + id,
			State:     corev1.ContainerState{Running: &corev1.ContainerStateRunning{StartedAt: metav1.Now()}},
			Resources: &resources, AllocatedResources: requests, Ready: true, Started: new(true),
		})
	}
	return pod
}

// createModelPod passes a Pod and its status through the API server, and returns it with the defaults and the managedFields
// of a real Pod. It deletes the Pod again.
func (c *cluster) createModelPod(wanted *corev1.Pod) *corev1.Pod {
	client := c.kube.CoreV1().Pods("default")
	pod := must(client.Create(ctx, wanted, metav1.CreateOptions{}))
	qosClass := pod.Status.QOSClass
	pod.Status = wanted.Status
	pod.Status.QOSClass = qosClass // this field is immutable
	pod = must(client.UpdateStatus(ctx, pod, metav1.UpdateOptions{}))
	check(client.Delete(ctx, pod.Name, *metav1.NewDeleteOptions(0)))
	pod.APIVersion = "v1"
	pod.Kind = "Pod"
	pod.ResourceVersion = ""
	return pod
}
