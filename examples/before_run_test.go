package main

import (
	"context"
	"flag"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/manager"
)

// Before Run is called, only a client built from the program's own config can write. A client built
// from the manager's config must write from a task.
func TestWriteBeforeRun(t *testing.T) {
	cp := plane.ForTest(t)
	namespace, config := cp.Namespace(t), cp.Config()
	options := manager.NewOptions(name, new(flag.FlagSet))
	options.Config, options.LeaderElectionNamespace = config, namespace
	options.HealthAddress = ""
	options.MetricsAddress = ""
	options.DebugAddress = ""
	m, err := manager.New(options)
	must(t, err)
	write := func(config *rest.Config) error {
		object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "setup-"}}
		_, err := kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(namespace).Create(t.Context(), object, metav1.CreateOptions{})
		return err
	}

	if err := write(m.Config); err == nil {
		t.Error("got no error for a write with the manager's config, want it refused")
	}
	must(t, write(config))

	ctx, stop := context.WithCancel(t.Context())
	defer stop()
	m.AddTask(func(context.Context) error {
		defer stop()
		if err := write(m.Config); err != nil {
			t.Errorf("got error %v for the write of a task, want none", err)
		}
		return nil
	})
	must(t, m.Run(ctx))
}
