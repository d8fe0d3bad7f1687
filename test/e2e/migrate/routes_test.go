package migrate

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/rest"
	toolscache "k8s.io/client-go/tools/cache"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// This file runs an operator on controller-runtime twice: with Steadwatch's informers, and without.

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// routeFixture is a namespace on a control plane whose CRD for ApplicationRoutes admits any timeout.
type routeFixture struct {
	t         *testing.T
	config    *rest.Config
	live      client.Client // without a cache
	namespace string
}

func newRouteFixture(t *testing.T) *routeFixture {
	t.Helper()
	control := plane.ForTest(t)
	must(t, control.ApplyFile(t.Context(), "../testdata/loose-crd.yaml"))
	live, err := client.New(control.Config(), client.Options{})
	must(t, err)
	return &routeFixture{t: t, config: control.Config(), live: live, namespace: control.Namespace(t)}
}

func (f *routeFixture) key(name string) client.ObjectKey {
	return client.ObjectKey{Namespace: f.namespace, Name: name}
}

// route returns an unstructured ApplicationRoute, so that its timeout can be undecodable.
func (f *routeFixture) route(name, timeout string) *unstructured.Unstructured {
	return &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "networking.tejo.dev/v1alpha1",
		"kind":       "ApplicationRoute",
		"metadata":   map[string]any{"namespace": f.namespace, "name": name},
		"spec": map[string]any{
			"hostnames": []any{name + ".example.com"},
			"backends":  []any{map[string]any{"service": "s", "port": int64(80)}},
			"timeout":   timeout,
		},
	}}
}

func (f *routeFixture) createRoute(name, timeout string) {
	f.t.Helper()
	must(f.t, f.live.Create(f.t.Context(), f.route(name, timeout)))
}

func (f *routeFixture) setTimeout(name, timeout string) {
	f.t.Helper()
	patch := client.RawPatch(types.MergePatchType, fmt.Appendf(nil, `{"spec":{"timeout":%q}}`, timeout))
	must(f.t, f.live.Patch(f.t.Context(), f.route(name, timeout), patch))
}

// runUntilCleanup runs a manager or a cache, and waits for it at the end of the test.
func runUntilCleanup(t *testing.T, start func(context.Context) error) {
	result := make(chan error)
	go func() { result <- start(t.Context()) }()
	t.Cleanup(func() { must(t, <-result) })
}

// routeOperator records what the last reconcile of each route has read from the cache: its timeout, or an error.
type routeOperator struct {
	t      *testing.T
	client client.Client

	mu   sync.Mutex
	read map[client.ObjectKey]string
}

func startRouteOperator(t *testing.T, restConfig *rest.Config, options cache.Options) *routeOperator {
	t.Helper()
	manager, err := ctrl.NewManager(restConfig, ctrl.Options{
		Cache:      options,
		Metrics:    server.Options{BindAddress: "0"},
		Controller: config.Controller{SkipNameValidation: new(true)},
	})
	must(t, err)
	o := &routeOperator{t: t, client: manager.GetClient(), read: map[client.ObjectKey]string{}}
	must(t, ctrl.NewControllerManagedBy(manager).For(&networking.ApplicationRoute{}).Complete(o))
	runUntilCleanup(t, manager.Start)
	return o
}

func (o *routeOperator) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	route := &networking.ApplicationRoute{}
	err := o.client.Get(ctx, request.NamespacedName, route)
	o.mu.Lock()
	defer o.mu.Unlock()
	if err != nil {
		o.read[request.NamespacedName] = err.Error()
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	o.read[request.NamespacedName] = route.Spec.Timeout.Duration.String()
	return ctrl.Result{}, nil
}

// lastRead returns what the last reconcile of a route has read, or "" before the first reconcile.
func (o *routeOperator) lastRead(key client.ObjectKey) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.read[key]
}

func (o *routeOperator) waitUntilRead(key client.ObjectKey, want string) {
	o.t.Helper()
	poll.Eventually(o.t, "a reconcile of "+key.Name, func() error {
		if got := o.lastRead(key); got != want {
			return fmt.Errorf("got %q, want %q", got, want)
		}
		return nil
	})
}

// With plain controller-runtime, one undecodable object prevents the reconciles of all objects of
// its kind.
func TestUndecodableObjectStopsOnlyItself(t *testing.T) {
	f := newRouteFixture(t)
	f.createRoute("good", "5s")
	f.createRoute("bad", "1")
	listErrors := make(chan error, 1)
	plain := startRouteOperator(t, f.config, cache.Options{
		DefaultWatchErrorHandler: func(_ context.Context, _ *toolscache.Reflector, err error) {
			select {
			case listErrors <- err:
			default: // one is enough
			}
		},
	})
	newInformer := adapter.NewInformerFunc(f.config, adapter.CacheOptions{NotifyUndecodable: true})
	ours := startRouteOperator(t, f.config, cache.Options{NewInformer: newInformer})

	ours.waitUntilRead(f.key("good"), "5s")
	ours.waitUntilRead(f.key("bad"), `/spec/timeout is "1": time: missing unit in duration "1"`)
	poll.Eventually(t, "the list of plain controller-runtime to fail", func() error {
		if len(listErrors) == 0 {
			return errors.New("got no error, want one")
		}
		return nil
	})
	if err, want := <-listErrors, "missing unit in duration"; !strings.Contains(err.Error(), want) {
		t.Errorf("plain controller-runtime: got %v, want an error with %q", err, want)
	}
	if got := plain.lastRead(f.key("good")); got != "" {
		t.Errorf("plain controller-runtime has read %q, want no reconcile", got)
	}

	f.setTimeout("bad", "2s")
	ours.waitUntilRead(f.key("bad"), "2s")
	f.setTimeout("good", "7")
	ours.waitUntilRead(f.key("good"), `/spec/timeout is "7": time: missing unit in duration "7"`)
	must(t, f.live.Delete(t.Context(), f.route("good", "7")))
	ours.waitUntilRead(f.key("good"), `ApplicationRoute.networking.tejo.dev "good" not found`)
}
