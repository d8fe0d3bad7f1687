package podstatus

import (
	"context"
	"slices"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// ReadyPods returns the ready pods of Deployments that match the label selector, except for those
// that are being deleted. Of their containers, only the names, the restart policies, the ports and
// parts of the probes are set.
//
// ReadyPods sends one list request, which reads at most 500 pods. client is the RESTClient of a
// clientset's CoreV1.
func ReadyPods(ctx context.Context, client rest.Interface, namespace, selector string) ([]corev1.Pod, error) {
	options := metav1.ListOptions{
		LabelSelector: selector + "," + appsv1.DefaultDeploymentUniqueLabelKey,
		FieldSelector: "status.phase=Running", // evicted pods must not use up the limit
	}
	pods, err := listPods(ctx, client, namespace, options)
	return slices.DeleteFunc(pods, func(pod corev1.Pod) bool {
		return pod.DeletionTimestamp != nil || condition(&pod, corev1.PodReady).Status != corev1.ConditionTrue
	}), err
}
