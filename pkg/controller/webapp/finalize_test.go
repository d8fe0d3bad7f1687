package webapp

import (
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
)

// The pods never terminate.
func TestDrainTakesItsTimeoutWhateverTheAPIServersClockSays(t *testing.T) {
	for name, test := range map[string]struct{ deletedAgo, want time.Duration }{
		"the clocks agree":                       {0, 30 * time.Second},
		"the controller's is ahead":              {45 * time.Second, 30 * time.Second},
		"the controller's is behind":             {-45 * time.Second, 30 * time.Second},
		"the controller's is far behind":         {-time.Hour, 30 * time.Second},
		"the controller has restarted for hours": {2 * time.Hour, 0},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				app, start := newApp(""), time.Now()
				app.DeletionTimestamp = new(metav1.NewTime(start.Add(-test.deletedAgo)))
				app.Finalizers = []string{v1alpha1.Finalizer}
				deployment := &appsv1.Deployment{
					ObjectMeta: metav1.ObjectMeta{Namespace: app.Namespace, Name: app.Name,
						OwnerReferences: []metav1.OwnerReference{*metav1.NewControllerRef(app, kind)}},
					Spec:   appsv1.DeploymentSpec{Replicas: new(int32(0))},
					Status: appsv1.DeploymentStatus{Replicas: 1},
				}
				c := newController(t, kubefake.NewClientset(deployment), fake.NewSimpleClientset(app))

				for {
					result, err := c.finalize(t.Context(), app, 30*time.Second)
					if err != nil {
						t.Fatal(err)
					}
					if result.RequeueAfter == 0 {
						break
					}
					time.Sleep(result.RequeueAfter)
				}

				if got := time.Since(start); got != test.want {
					t.Errorf("the finalizer was removed after %s, want %s", got, test.want)
				}
			})
		})
	}
}

func TestEmptyFirstPageDoesNotMeanThatThePodsHaveTerminated(t *testing.T) {
	for token, want := range map[string]bool{"": true, "more": false} {
		kube := kubefake.NewClientset()
		kube.PrependReactor("list", "pods", func(clienttesting.Action) (bool, runtime.Object, error) {
			return true, &corev1.PodList{ListMeta: metav1.ListMeta{Continue: token}}, nil
		})

		got, err := newController(t, kube, fake.NewSimpleClientset()).podsHaveTerminated(t.Context(), &appsv1.Deployment{})

		if got != want || err != nil {
			t.Errorf("the continue token %q: got %t and the error %v, want %t", token, got, err, want)
		}
	}
}
