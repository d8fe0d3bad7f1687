package explain_test

import (
	"fmt"
	"net/http/httptest"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/explain"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func ExampleHandler() {
	config := &rest.Config{}
	factory := informer.NewFactory(config)
	nodes := informer.ClusterScoped[*corev1.Node](factory, corev1.SchemeGroupVersion.WithResource("nodes"), informer.Options{})
	queue := controller.NewQueue("node", controller.Options{Workers: 2})
	defer queue.ShutDown()

	// A program passes the handler to http.ListenAndServe("localhost:8082", handler).
	handler := explain.Handler(config, nil,
		explain.Controller{Resource: nodes.Resource(), Queue: queue, Informers: factory.Informers()})

	response := httptest.NewRecorder()
	handler.ServeHTTP(response, httptest.NewRequest("GET", "http://localhost/debug/queue", nil))
	fmt.Print(response.Body)
	// Output: nodes: 0 processing on 2 workers, 0 queued, 0 delayed
}
