package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/manager"
)

// A manager takes metrics, checks and background tasks of your own.
func Example_extend() {
	// This example sends no request.
	m, err := manager.New(&manager.Options{Name: name, Config: &rest.Config{}, DisableLeaderElection: true, DisableCanary: true})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	audit := func(context.Context) {
		fmt.Println("auditing")
		stop()
	}

	audits := prometheus.NewCounter(prometheus.CounterOpts{Name: "platform_audits_total", Help: "Finished audits."})
	m.Metrics.MustRegister(audits)
	m.AddReadyzCheck("credentials", func() error {
		if os.Getenv("BILLING_TOKEN") == "" {
			return errors.New("BILLING_TOKEN is not set")
		}
		return nil
	})
	m.AddTask(func(ctx context.Context) error { // runs only on the leader, and shutdown waits for it
		wait.UntilWithContext(ctx, func(ctx context.Context) {
			audit(ctx)
			audits.Inc()
		}, time.Hour)
		return nil
	})

	fmt.Println(m.Run(ctx))
	// Output:
	// auditing
	// <nil>
}
