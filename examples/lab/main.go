// Command lab runs the example controllers on a local control plane, and cleans up when it exits:
//
//	make lab                  # all parts
//	make lab ARGS="-part 7"   # one part
//
// The first part scales a ReplicaSet and shows the output of examples/byhand-plain. Parts 2 to 6
// inject faults into the same controller, and parts 7 to 9 into examples/byhand-hardened. After
// each part, the lab checks that the controller has done its job. It stops at the first part that
// fails. docs/tutorials/pipeline.md has an exercise for each part.
//
// parts.go and faults.go define the parts, lab.go holds their shared helpers, and process.go runs a
// controller and reads its output. The directory record holds the scenes of the tutorial's page.
//
// The lab tracks a controller's progress by reading its output. It fails if the controller no
// longer prints the texts that parts.go lists.
package main

import (
	"context"
	"flag"
	"fmt"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func main() {
	part := flag.Int("part", 0, "the number of the only part to run (default: all)")
	flag.Parse()
	if parts := len(new(lab).parts()); *part < 0 || *part > parts {
		fmt.Fprintf(os.Stderr, "-part=%d: want 1 to %d\n", *part, parts)
		os.Exit(2)
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	if err := run(ctx, *part); err != nil && ctx.Err() == nil {
		fmt.Fprintln(os.Stderr, "FAILED:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, part int) error {
	fmt.Println("Starting etcd and kube-apiserver.")
	config := controlPlaneConfig()
	config.Build = true
	config.Out = os.Stdout
	control, err := controlplane.Start(ctx, config)
	if err != nil {
		return err
	}
	defer control.Stop()

	l := &lab{
		control:   control,
		bin:       "bin", // filled by make
		namespace: "lab",
		out:       os.Stdout,
		patience:  func() time.Duration { return 5 * time.Second },
	}
	return l.run(ctx, part)
}

// controlPlaneConfig returns a configuration that turns off the API server's watch cache. A list
// from that cache can be stale, which would make the output differ between runs.
func controlPlaneConfig() controlplane.Config {
	return controlplane.Config{ExtraAPIServerArgs: []string{"--watch-cache=false"}}
}
