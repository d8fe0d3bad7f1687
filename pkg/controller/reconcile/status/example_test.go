package status_test

import (
	"context"
	"fmt"
	"log"

	appsv1 "k8s.io/api/apps/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// This example shows how Reconcile writes the status as its last step.
func Example() {
	app := &v1alpha1.WebApp{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "web", Generation: 1}}
	// A real controller uses a generated client, such as
	// clientset.PlatformV1alpha1().WebApps("prod").
	client := &fakeClient{}
	events := record.NewFakeRecorder(1)

	err := status.Update(context.Background(), client, events, app, func(app *v1alpha1.WebApp) {
		status.Set(&app.Status.Conditions, app.Generation, status.Degraded("Paused", "the rollout is paused"))
	})
	if err != nil {
		log.Fatal(err)
	}

	for _, c := range client.updated.Status.Conditions {
		fmt.Println(c.Type, c.Status)
	}
	fmt.Println(<-events.Events)
	// Output:
	// Ready False
	// Progressing False
	// Degraded True
	// Stalled True
	// DependenciesReady True
	// Warning Paused the rollout is paused
}

// This example reports one State for an object that has two Deployments.
func ExampleFromDeployment() {
	// A controller gets these Deployments from child.Set.Apply.
	server := &appsv1.Deployment{Status: appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1, AvailableReplicas: 1}}
	worker := &appsv1.Deployment{Status: appsv1.DeploymentStatus{Replicas: 1, UpdatedReplicas: 1}}

	state := status.FromDeployment(server)
	if state.IsReady() {
		state = status.FromDeployment(worker)
	}

	fmt.Println(state)
	// Output: Progressing (RollingOut): 1 of 1 pods are up to date, 0 are available, and 0 are outdated
}
