// Command record records the scenes of docs/tutorials/pipeline.html on a local control plane, and
// writes the recordings into that page:
//
//	make record
//
// A scene runs the small controller of controller.go on the real client-go and a real API server,
// as a debugger would. Each goroutine of the controller stops before each call, until the scene
// lets it continue.
//
//   - scenes.go and faults.go hold the scenes, with the sentence of each step.
//   - pipeline.go assembles the controller, and has the actions of a scene.
//   - calls.go wraps client-go's parts, to stop and record each call.
//   - workqueue.go derives the sets that the workqueue does not expose.
//   - recording.go defines the data that the page draws.
//
// A scene panics if the controller makes another call than the scene expects.
package main

import (
	"context"
	"fmt"
	"log"
	"os"

	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: record PAGE")
	}
	klog.SetLogger(klog.Logger{}) // the scenes cause errors on purpose
	ctx := context.Background()
	config := controlPlaneConfig()
	config.Build = true
	config.Out = os.Stdout
	control := must(controlplane.Start(ctx, config))
	defer control.Stop()

	recorded := recording{Source: controllerSource}
	for _, script := range scripts {
		fmt.Println("Recording:", script.Title)
		recorded.Scenes = append(recorded.Scenes, record(ctx, control, script))
	}
	page := must(os.ReadFile(os.Args[1]))
	check(os.WriteFile(os.Args[1], recorded.insertInto(page), 0o600))
}

// controlPlaneConfig turns off the API server's watch cache, so that no list is stale.
func controlPlaneConfig() controlplane.Config {
	return controlplane.Config{ExtraAPIServerArgs: []string{"--watch-cache=false"}}
}

func check(err error) {
	if err != nil {
		panic(err)
	}
}

func must[T any](value T, err error) T {
	check(err)
	return value
}
