package webapp

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestOnlyProgressIsBatched(t *testing.T) {
	rolling := &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Generation: 2, ResourceVersion: "1"},
		Spec:       appsv1.DeploymentSpec{Replicas: new(int32(3))},
		Status: appsv1.DeploymentStatus{
			ObservedGeneration: 2,
			Replicas:           3,
			UpdatedReplicas:    3,
			AvailableReplicas:  1,
		},
	}
	condition := func(c appsv1.DeploymentCondition) func(*appsv1.Deployment) {
		return func(d *appsv1.Deployment) { d.Status.Conditions = []appsv1.DeploymentCondition{c} }
	}
	for name, test := range map[string]struct {
		change func(*appsv1.Deployment)
		want   bool
	}{
		"another pod is available": {func(d *appsv1.Deployment) { d.Status.AvailableReplicas = 2 }, true},
		"Ready":                    {func(d *appsv1.Deployment) { d.Status.AvailableReplicas = 3 }, false},
		"an edit of the spec":      {func(d *appsv1.Deployment) { d.Generation++ }, false},
		"an edit of a label":       {func(d *appsv1.Deployment) { d.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "a"}} }, false},
		"the deadline has passed":  {condition(appsv1.DeploymentCondition{Type: "Progressing", Status: "False"}), false},
		"pods are rejected":        {condition(appsv1.DeploymentCondition{Type: "ReplicaFailure", Status: "True"}), false},
		"undecodable":              {func(d *appsv1.Deployment) { d.Spec.Replicas = nil }, false},
	} {
		changed := rolling.DeepCopy()
		changed.ResourceVersion = "2"
		test.change(changed)
		if to, from := isMereProgress(rolling, changed), isMereProgress(changed, rolling); to != test.want || from != test.want {
			t.Errorf("%s: got %t, and %t for the way back, want %t", name, to, from, test.want)
		}
	}
}
