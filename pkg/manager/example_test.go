package manager_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

// This example runs a controller for Nodes. Leader election, the canary and the HTTP endpoints are
// disabled.
func Example() {
	server := httptest.NewServer(http.HandlerFunc(serveNodes))
	defer server.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	config := &rest.Config{Host: server.URL}
	m, err := manager.New(&manager.Options{
		Name:                  "example",
		Config:                config,
		DisableLeaderElection: true,
		DisableCanary:         true,
	})
	if err != nil {
		log.Fatal(err)
	}

	setUp := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		nodes := shared.ClusterWide[*corev1.Node](scope, corev1.SchemeGroupVersion.WithResource("nodes"), shared.Options{})
		nodes.AddEventHandler(queue.EnqueueSelf())
		return manager.Controller{Primary: nodes, Reconcile: func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			fmt.Println("reconciling", key)
			cancel()
			return controller.Result{}, nil
		}}, nil
	}
	if err := m.Add(ctx, "node", controller.Options{}, setUp); err != nil {
		log.Fatal(err)
	}
	fmt.Println(m.Run(ctx))
	// Output:
	// reconciling worker
	// <nil>
}

// serveNodes is a fake API server that lists a single Node and never sends watch events.
func serveNodes(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("watch") {
		<-r.Context().Done()
		return
	}
	fmt.Fprint(w, `{"metadata": {"resourceVersion": "1"}, "items": [{"metadata": {"name": "worker"}}]}`)
}
