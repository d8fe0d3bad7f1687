package status_test

import (
	"context"
	"fmt"
	"log"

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
