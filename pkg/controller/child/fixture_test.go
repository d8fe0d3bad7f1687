package child_test

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

var plane = controlplane.Shared{Config: controlplane.Config{Full: true}} // with the garbage collector

func TestMain(m *testing.M) { os.Exit(plane.Main(m)) }

var (
	ownerKind   = corev1.SchemeGroupVersion.WithKind("ServiceAccount")
	configMaps  = corev1.SchemeGroupVersion.WithResource("configmaps")
	secrets     = corev1.SchemeGroupVersion.WithResource("secrets")
	services    = corev1.SchemeGroupVersion.WithResource("services")
	deployments = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"}
	widgets     = schema.GroupVersionResource{Group: "test.example.com", Version: "v1", Resource: "widgets"}
)

type object = *unstructured.Unstructured

// fixture is a Set on a real API server, with one child named "x". Its informer never starts: the cache is stale until
// the test calls sync.
type fixture struct {
	*testing.T
	kube     kubernetes.Interface
	other    dynamic.ResourceInterface // another writer
	owner    *corev1.ServiceAccount
	cached   *informer.Shared[object]
	set      *child.Set[object]
	requests []string
}

func newFixture(t *testing.T, resource schema.GroupVersionResource) *fixture {
	control := plane.ForTest(t)
	namespace := control.Namespace(t)
	f := &fixture{T: t, kube: kubernetes.NewForConfigOrDie(control.Config())}
	f.other = dynamic.NewForConfigOrDie(control.Config()).Resource(resource).Namespace(namespace)
	f.owner = must(f.kube.CoreV1().ServiceAccounts(namespace).Create(t.Context(),
		&corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "owner"}}, metav1.CreateOptions{}))

	config := control.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err == nil {
				f.requests = append(f.requests, fmt.Sprint(r.Method, " ", response.StatusCode))
			}
			return response, err
		})
	})
	client := dynamic.NewForConfigOrDie(config).Resource(resource)
	f.cached = informer.Namespaced[object](informer.NewFactory(&rest.Config{}), resource, informer.Options{})
	f.set = child.NewSet(ownerKind, f.cached, func(ns string) typed { return typed{client.Namespace(ns)} }, "test")
	return f
}

// configuration is an apply configuration of any kind.
type configuration map[string]any

func (configuration) IsApplyConfiguration() {}

func parse(text string) (c configuration) {
	check(yaml.Unmarshal([]byte(text), &c))
	check(unstructured.SetNestedField(c, "x", "metadata", "name"))
	return c
}

func (f *fixture) apply(text string) (object, error) {
	f.requests = nil
	return f.set.Apply(f.Context(), f.owner, parse(text))
}

func (f *fixture) mustApply(text string) object {
	f.Helper()
	o, err := f.apply(text)
	if err != nil {
		f.Fatal(err)
	}
	return o
}

// expectRequests checks the requests of the last apply.
func (f *fixture) expectRequests(want string) {
	f.Helper()
	if got := strings.Join(f.requests, ", "); got != want {
		f.Errorf("requests: %q, want %q", got, want)
	}
}

func (f *fixture) live() object { return must(f.other.Get(f.Context(), "x", metav1.GetOptions{})) }

func (f *fixture) sync() {
	o := f.live()
	child.TrimMetadata(o)
	check(f.cached.GetIndexer().Add(o))
}

// edit sends a JSON patch, written in YAML, as the field manager "intruder".
func (f *fixture) edit(operations string) object {
	patch := must(yaml.YAMLToJSON([]byte("[" + operations + "]")))
	return must(f.other.Patch(f.Context(), "x", types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: "intruder"}))
}

// typed gives the dynamic client the signatures of a generated one.
type typed struct{ dynamic.ResourceInterface }

func (c typed) Get(ctx context.Context, name string, o metav1.GetOptions) (object, error) {
	return c.ResourceInterface.Get(ctx, name, o)
}

func (c typed) Create(ctx context.Context, u object, o metav1.CreateOptions) (object, error) {
	return c.ResourceInterface.Create(ctx, u, o)
}

func (c typed) Delete(ctx context.Context, name string, o metav1.DeleteOptions) error {
	return c.ResourceInterface.Delete(ctx, name, o)
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func eventually(t *testing.T, what string, done func() bool) {
	t.Helper()
	controlplane.Eventually(t, 2*time.Minute, what, func() (bool, string) { return done(), "not so" })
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
