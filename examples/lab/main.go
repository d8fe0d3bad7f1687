// Command lab runs the example controller examples/byhand-plain on a local control plane, and
// cleans up when it exits:
//
//	make lab
//
// The lab has six parts. The first part scales a ReplicaSet and shows byhand-plain's output, and
// each of the other parts injects a fault. After each part, the lab checks on the API server that
// byhand-plain has done its job. It stops at the first part that fails. docs/tutorials/pipeline.md
// has an exercise for each part.
//
// parts.go defines the parts, lab.go holds their shared helpers, and process.go runs byhand-plain
// and reads its output.
//
// The lab tracks byhand-plain's progress by reading its output. It fails if byhand-plain no longer
// prints the texts that parts.go lists.
package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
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
		program:   "bin/byhand-plain", // compiled by make
		namespace: "lab",
		out:       os.Stdout,
		patience:  func() time.Duration { return 5 * time.Second },
	}
	return l.run(ctx)
}

// controlPlaneConfig returns a configuration that turns off the API server's watch cache. A list
// from that cache can be stale, which would make the output differ between runs.
func controlPlaneConfig() controlplane.Config {
	return controlplane.Config{ExtraAPIServerArgs: []string{"--watch-cache=false"}}
}
