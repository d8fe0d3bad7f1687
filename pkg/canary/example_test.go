package canary_test

import (
	"context"
	"fmt"
	"log"
	"net/http/httptest"
	"sync"

	"k8s.io/client-go/kubernetes/fake"

	"github.com/steadwatch/steadwatch/pkg/canary"
)

func ExampleHealthz() {
	watches := &canary.Canary{Leases: fake.NewClientset().CoordinationV1().Leases("default"), Name: "canary"}
	var running sync.WaitGroup
	defer running.Wait()
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	running.Go(func() { // run this only in the leader
		if err := watches.Run(ctx); err != nil {
			log.Fatal(err)
		}
	})

	healthz := canary.Healthz(canary.Check{Name: "watches", Check: watches.Check})
	response := httptest.NewRecorder()
	healthz.ServeHTTP(response, httptest.NewRequest("GET", "/healthz?verbose", nil))
	fmt.Print(response.Body)
	// Output:
	// [+]watches ok
	// healthz check passed
}
