// Package operator is an operator on controller-runtime, with Steadwatch's informers and without.
package operator

import (
	"context"
	"flag"
	"fmt"
	"os"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/log/zap"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

var (
	admin *rest.Config
	live  client.Client // without a cache
)

func TestMain(m *testing.M) {
	if flag.Parse(); testing.Short() {
		return // every test needs a control plane
	}
	ctrl.SetLogger(zap.New(zap.UseDevMode(true)))
	code, err := run(m)
	if err != nil {
		fmt.Println(err)
	}
	os.Exit(code)
}

func run(m *testing.M) (code int, err error) {
	control, err := controlplane.Start(context.Background(), controlplane.Config{Out: os.Stderr})
	if err != nil {
		return 1, err
	}
	defer control.Stop()
	if err := control.ApplyFile(context.Background(), "../system/testdata/loose-crd.yaml"); err != nil {
		return 1, err
	}
	if err := networking.AddToScheme(scheme.Scheme); err != nil {
		return 1, err
	}
	admin = control.Config()
	if live, err = client.New(admin, client.Options{}); err != nil {
		return 1, err
	}
	return m.Run(), nil
}

func create(t *testing.T, namespace string, timeouts map[string]string) {
	t.Helper()
	_ = live.Create(t.Context(), &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: namespace}})
	for name, timeout := range timeouts {
		if err := live.Create(t.Context(), &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "networking.tejo.dev/v1alpha1", "kind": "ApplicationRoute", "metadata": map[string]any{"name": name, "namespace": namespace},
			"spec": map[string]any{"hostnames": []any{name + ".example.com"}, "backends": []any{map[string]any{"service": "s", "port": int64(80)}}, "timeout": timeout},
		}}); err != nil {
			t.Fatal(err)
		}
	}
}

// operator notes with which error client.Get came back, by object.
type operator struct {
	ctrl.Manager
	mu   sync.Mutex
	seen map[string]string
}

func (o *operator) Reconcile(ctx context.Context, r ctrl.Request) (ctrl.Result, error) {
	route := &networking.ApplicationRoute{}
	err := o.GetClient().Get(ctx, r.NamespacedName, route)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.seen[r.Name] = fmt.Sprint(err)
	if err == nil {
		o.seen[r.Name] = route.Spec.Timeout.Duration.String()
	}
	return ctrl.Result{}, client.IgnoreNotFound(err)
}

func (o *operator) saw(name string) string {
	o.mu.Lock()
	defer o.mu.Unlock()
	return o.seen[name]
}

func start(t *testing.T, c *rest.Config, options cache.Options) *operator {
	t.Helper()
	yes := true
	m, err := ctrl.NewManager(c, ctrl.Options{Cache: options, Metrics: server.Options{BindAddress: "0"}, Controller: config.Controller{SkipNameValidation: &yes}})
	if err != nil {
		t.Fatal(err)
	}
	o := &operator{Manager: m, seen: map[string]string{}}
	builder := ctrl.NewControllerManagedBy(m).For(&networking.ApplicationRoute{})
	if err := builder.Complete(o); err != nil {
		t.Fatal(err)
	}
	go m.Start(t.Context())
	return o
}

func within(d time.Duration, ok func() bool) bool {
	for began := time.Now(); !ok(); time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > d {
			return false
		}
	}
	return true
}

// One undecodable object keeps plain controller-runtime from reconciling any.
func TestUndecodable(t *testing.T) {
	t.Parallel()
	create(t, "a", map[string]string{"good": "5s", "bad": "1"})
	plain := start(t, admin, cache.Options{})
	ours := start(t, admin, cache.Options{NewInformer: informer.NewInformerFunc(admin, informer.Options{NotifyUndecodable: true})})
	expect := func(name, want string) {
		t.Helper()
		if !within(30*time.Second, func() bool { return ours.saw(name) == want }) {
			t.Fatalf("%s: %q, want %q", name, ours.saw(name), want)
		}
	}
	change := func(name, timeout string) {
		t.Helper()
		if err := live.Patch(t.Context(), &unstructured.Unstructured{Object: map[string]any{
			"apiVersion": "networking.tejo.dev/v1alpha1", "kind": "ApplicationRoute", "metadata": map[string]any{"name": name, "namespace": "a"},
		}}, client.RawPatch(types.MergePatchType, []byte(`{"spec":{"timeout":"`+timeout+`"}}`))); err != nil {
			t.Fatal(err)
		}
	}
	expect("good", "5s")
	expect("bad", `/spec/timeout is "1": time: missing unit in duration "1"`)
	if within(5*time.Second, func() bool { return plain.saw("good") != "" }) {
		t.Error("plain controller-runtime has reconciled")
	}
	change("bad", "2s")
	expect("bad", "2s")
	change("good", "7")
	expect("good", `/spec/timeout is "7": time: missing unit in duration "7"`)
	if err := live.Delete(t.Context(), &networking.ApplicationRoute{ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "good"}}); err != nil {
		t.Fatal(err)
	}
	expect("good", `ApplicationRoute.networking.tejo.dev "good" not found`)
}
