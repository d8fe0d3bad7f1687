package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/manager"
)

// This example adds a readiness check and a background task to a manager.
func Example_extend() {
	// The config is empty, because this example sends no requests.
	m, err := manager.New(&manager.Options{
		Name:                  name,
		Config:                &rest.Config{},
		DisableLeaderElection: true,
		DisableCanary:         true,
	})
	if err != nil {
		panic(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	audit := func(context.Context) {
		fmt.Println("auditing")
		stop()
	}

	m.AddReadyzCheck("credentials", func() error {
		if os.Getenv("BILLING_TOKEN") == "" {
			return errors.New("BILLING_TOKEN is not set")
		}
		return nil
	})
	// A task runs only on the leader. The manager waits for it during shutdown.
	m.AddTask(func(ctx context.Context) error {
		wait.UntilWithContext(ctx, audit, time.Hour)
		return nil
	})

	fmt.Println(m.Run(ctx))
	// Output:
	// auditing
	// <nil>
}
