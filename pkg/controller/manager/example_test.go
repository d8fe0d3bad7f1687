package manager_test

import (
	"context"
	"flag"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/manager"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// A controller for Nodes, without leader election, canary or endpoints.
func Example() {
	server := httptest.NewServer(http.HandlerFunc(serveNodes))
	defer server.Close()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()

	o := manager.NewOptions("example", new(flag.FlagSet)) // or flag.CommandLine, followed by flag.Parse
	o.Config = &rest.Config{Host: server.URL}
	o.LeaderElection, o.CanaryInterval = false, 0
	o.HealthAddress, o.MetricsAddress, o.DebugAddress = "", "", ""
	m, err := manager.New(o)
	if err != nil {
		log.Fatal(err)
	}

	nodes := corev1.SchemeGroupVersion.WithResource("nodes")
	m.Add("node", nodes, controller.Options{}, func(f *informer.Factory, queue *controller.Queue) controller.ReconcileFunc {
		informer.ClusterScoped[*corev1.Node](f, nodes, informer.Options{}).AddEventHandler(queue.EnqueueSelf())
		return func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			fmt.Println("reconciling", key)
			cancel()
			return controller.Result{}, nil
		}
	})
	fmt.Println(m.Run(ctx))
	// Output:
	// reconciling worker
	// <nil>
}

// serveNodes stands in for the API server.
func serveNodes(w http.ResponseWriter, r *http.Request) {
	if r.URL.Query().Has("watch") {
		<-r.Context().Done()
		return
	}
	fmt.Fprint(w, `{"metadata": {"resourceVersion": "1"}, "items": [{"metadata": {"name": "worker"}}]}`)
}
