package adapter

import (
	"context"
	"errors"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestFactoryStartsAndStopsAsClientGosDoes(t *testing.T) {
	factory, err := NewMetadataFactory(startDeploymentServer(t), informer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	wantSynced := func(when string, want map[schema.GroupVersionResource]bool) {
		t.Helper()
		if got := factory.WaitForCacheSync(t.Context().Done()); !maps.Equal(got, want) {
			t.Errorf("%s: got %v, want %v", when, got, want)
		}
	}

	first := factory.ForResource(deployments)
	factory.Start(ctx.Done())
	late := factory.ForResource(configMaps)
	wantSynced("after the first Start", map[schema.GroupVersionResource]bool{deployments: true})
	factory.Start(ctx.Done())
	both := map[schema.GroupVersionResource]bool{deployments: true, configMaps: true}
	wantSynced("after the second Start", both)
	if _, err := late.Lister().ByNamespace("prod").Get("good"); err != nil {
		t.Errorf("got the error %v from the lister, want the object", err)
	}
	if factory.ForResource(deployments) != first {
		t.Error("got a second informer for the same resource, want the first")
	}

	stop()
	factory.Shutdown()
	if !first.Informer().IsStopped() || !late.Informer().IsStopped() {
		t.Error("Shutdown has returned before the informers have stopped")
	}
	factory.ForResource(corev1.SchemeGroupVersion.WithResource("pods"))
	factory.Start(t.Context().Done())
	wantSynced("after a Start that follows Shutdown", both)
}

func TestFactoryRejectsInvalidOptions(t *testing.T) {
	_, err := NewDynamicFactory(&rest.Config{}, informer.Options{LabelSelector: "a in"})
	if err == nil || !strings.Contains(err.Error(), "LabelSelector") {
		t.Errorf("got the error %v, want one that names LabelSelector", err)
	}
	_, err = NewMetadataFactory(&rest.Config{}, informer.Options{Fields: []string{"metadata.labels"}})
	if err == nil || !strings.Contains(err.Error(), "use a Transform") {
		t.Errorf("got the error %v for Fields, want one that names the alternative", err)
	}
}

func TestFactorySurvivesAMissingTokenFile(t *testing.T) {
	config := startDeploymentServer(t)
	config.BearerTokenFile = filepath.Join(t.TempDir(), "token")
	writeErr := os.WriteFile(config.BearerTokenFile, []byte("a"), 0o600)
	factory, err := NewMetadataFactory(config, informer.Options{})
	if err := errors.Join(writeErr, err, os.Remove(config.BearerTokenFile)); err != nil {
		t.Fatal(err)
	}

	lister := factory.ForResource(deployments).Lister()
	factory.Start(t.Context().Done())
	factory.WaitForCacheSync(t.Context().Done())

	if _, err := lister.Get("prod/good"); err != nil {
		t.Errorf("got the error %v from the lister, want the object", err)
	}
}

func TestShutdownRemovesUnstartedInformersFromTheMonitor(t *testing.T) {
	monitor := &informer.Monitor{}
	factory, err := NewDynamicFactory(&rest.Config{}, informer.Options{Monitor: monitor})
	if err != nil {
		t.Fatal(err)
	}

	factory.ForResource(deployments)
	factory.Shutdown()
	factory.ForResource(configMaps)

	if got := monitor.Informers(); len(got) > 0 {
		t.Errorf("got the informers %v, want none", got)
	}
}
