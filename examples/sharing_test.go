package main

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

func watchPods(scope *shared.Scope) (*shared.Informer[*corev1.Pod], error) {
	pods := shared.Namespaced[*corev1.Pod](scope, corev1.SchemeGroupVersion.WithResource("pods"), shared.Options{})
	strip := func(o any) (any, error) {
		informer.StripManagedFields(o.(*corev1.Pod))
		return o, nil
	}
	for _, i := range pods.Informers() {
		if err := i.SetTransform(strip); err != nil {
			return nil, err // the manager is already running
		}
	}
	return pods, nil
}

func TestTwoControllersShareATransformedCache(t *testing.T) {
	factory := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{})
	for range 2 {
		if _, err := watchPods(factory.NewScope(t.Context())); err != nil {
			t.Fatal(err)
		}
	}
	if got := len(factory.Monitor().Informers()); got != 1 {
		t.Errorf("got %d informers, want 1", got)
	}
}

func watchPlacement(scope *shared.Scope) *shared.Informer[*corev1.Pod] {
	return shared.Namespaced[*corev1.Pod](scope, corev1.SchemeGroupVersion.WithResource("pods"), shared.Options{
		Fields: []string{"spec.nodeName", "spec.containers.image", "status.phase"},
	})
}

func TestControllersShareACacheWithFields(t *testing.T) {
	factory := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{})

	watchPlacement(factory.NewScope(t.Context()))
	watchPlacement(factory.NewScope(t.Context()))

	if got := len(factory.Monitor().Informers()); got != 1 {
		t.Errorf("got %d informers, want 1", got)
	}
}
