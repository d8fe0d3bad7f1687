package stall

import (
	"testing"

	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestHasOutdatedStatus(t *testing.T) {
	pod := func(inStatus, inReady int64) *corev1.Pod {
		conditions := []corev1.PodCondition{{Type: "Ready", ObservedGeneration: inReady}}
		return &corev1.Pod{Status: corev1.PodStatus{ObservedGeneration: inStatus, Conditions: conditions}}
	}
	deleted, autoscaler := pod(1, 1), &autoscalingv2.HorizontalPodAutoscaler{}
	deleted.DeletionTimestamp, autoscaler.Status.ObservedGeneration = new(metav1.Now()), new(int64(1))
	untyped := &unstructured.Unstructured{Object: map[string]any{"status": map[string]any{"observedGeneration": int64(1)}}}
	for name, test := range map[string]struct {
		object metav1.Object
		want   bool
	}{
		"no status":            {&corev1.ConfigMap{}, false},
		"neither field is set": {pod(0, 0), false},
		"both are current":     {pod(2, 2), false},
		"only the status":      {pod(1, 0), true},
		"only Ready":           {pod(0, 1), true},
		"Ready is behind":      {pod(2, 1), true},
		"the default of a CRD": {pod(-1, 0), true},
		"being deleted":        {deleted, false},
		"a pointer":            {autoscaler, true},
		"a nil pointer":        {&autoscalingv2.HorizontalPodAutoscaler{}, false},
		"unstructured":         {untyped, true},
	} {
		test.object.SetGeneration(2)
		if got := HasOutdatedStatus(test.object); got != test.want {
			t.Errorf("%s: got %t, want %t", name, got, test.want)
		}
	}
}
