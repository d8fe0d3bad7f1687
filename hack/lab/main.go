// Command lab runs docs/examples/byhand on a control plane of its own, and leaves nothing behind:
//
//	make lab
//
// It makes one change and shows byhand's output, and then does the same under four faults. After each part it asks the API
// server whether byhand has done its job, and it stops at the first part that fails. docs/pipeline.md has an exercise for each.
//
// parts.go has the six parts, lab.go the helpers that they share, and process.go runs byhand and reads its output.
//
// The lab follows byhand by its output, so it gives up on a version that no longer prints the lines that parts.go names.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

func main() {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "FAILED:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context) error {
	fmt.Println("Starting etcd and kube-apiserver.")
	config := controlPlaneConfig()
	config.Build, config.Out = true, os.Stdout
	control, err := controlplane.Start(ctx, config)
	if err != nil {
		return err
	}
	defer control.Stop()

	l := &lab{
		control:   control,
		program:   "bin/byhand", // which make has compiled
		namespace: "lab",
		out:       os.Stdout,
		patience:  func() time.Duration { return 5 * time.Second },
	}
	return l.run(ctx)
}

// controlPlaneConfig turns off the API server's own cache. A list from there can be out of date, and then runs would differ.
func controlPlaneConfig() controlplane.Config {
	return controlplane.Config{ExtraAPIServerArgs: []string{"--watch-cache=false"}}
}
