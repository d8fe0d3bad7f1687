package webapp

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	kubefake "k8s.io/client-go/kubernetes/fake"

	"github.com/steadwatch/steadwatch/pkg/controller/status"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
)

func TestMissingConfigMapIsReportedWithTheWayOut(t *testing.T) {
	app := newApp(`{configRef: settings}`)
	c := newController(t, kubefake.NewClientset(), fake.NewSimpleClientset())

	got := readyState(app, observed{dependencies: c.lookUpDependencies(app)})

	want := status.Waiting("ConfigMapMissing", `ConfigMap "settings" does not exist. Create what is missing, or change the spec.`)
	if got != want {
		t.Errorf("got %v, want %v", got, want)
	}
}

// The Deployment is at generation 1 and wants 2 replicas.
func TestRolloutStateFollowsTheDeploymentsStatus(t *testing.T) {
	const complete = `conditions: [{type: Progressing, reason: NewReplicaSetAvailable}]`
	podsRejected := func(message string) string {
		return `conditions: [{type: ReplicaFailure, status: "True", reason: FailedCreate, message: ` + message + `}]`
	}
	for name, test := range map[string]struct {
		status       string
		wantReason   string
		wantDegraded bool
	}{
		"stale status": {
			status:     `observedGeneration: 0, replicas: 2, updatedReplicas: 2, availableReplicas: 2`,
			wantReason: "RollingOut",
		},
		"old pods are left": {
			status:     `observedGeneration: 1, replicas: 3, updatedReplicas: 2, availableReplicas: 2`,
			wantReason: "RollingOut",
		},
		"complete": {
			status:     `observedGeneration: 1, replicas: 2, updatedReplicas: 2, availableReplicas: 2, ` + complete,
			wantReason: "Available",
		},
		"pods fail afterwards": {
			status:     `observedGeneration: 1, replicas: 2, updatedReplicas: 2, availableReplicas: 0, ` + complete,
			wantReason: "PodsUnavailable",
		},
		"past the deadline": {
			status:       `observedGeneration: 1, conditions: [{type: Progressing, status: "False", reason: ProgressDeadlineExceeded}]`,
			wantReason:   "ProgressDeadlineExceeded",
			wantDegraded: true,
		},
		"pods are rejected": {
			status:       `observedGeneration: 1, ` + podsRejected("violates PodSecurity"),
			wantReason:   "FailedCreate",
			wantDegraded: true,
		},
		"no ServiceAccount yet": {
			status:     `observedGeneration: 1, ` + podsRejected("error looking up service account"),
			wantReason: "FailedCreate",
		},
	} {
		t.Run(name, func(t *testing.T) {
			deployment := parse[*appsv1.Deployment](`{metadata: {generation: 1}, spec: {replicas: 2}, status: {` + test.status + `}}`)
			var conditions []metav1.Condition

			status.Set(&conditions, 1, rolloutState(deployment, ""), status.State{})

			if got := readyReason(conditions); got != test.wantReason {
				t.Errorf("got reason %q, want %q", got, test.wantReason)
			}
			if got := meta.IsStatusConditionTrue(conditions, "Degraded"); got != test.wantDegraded {
				t.Errorf("got Degraded %t, want %t", got, test.wantDegraded)
			}
		})
	}
}
