package system

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apiresource "k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// newBareWorld returns a namespace on the shared control plane, without controllers.
func newBareWorld(t *testing.T) *world {
	t.Parallel()
	return bareWorldOn(t, cluster(t))
}

func bareWorldOn(t *testing.T, control *controlplane.ControlPlane) *world {
	return &world{T: t, control: control, ns: control.Namespace(t), kube: kubernetes.NewForConfigOrDie(control.Config())}
}

// intercepted returns a config whose requests go through f.
func (w *world) intercepted(f func(r *http.Request, next http.RoundTripper) (*http.Response, error)) *rest.Config {
	config := w.control.Config()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) { return f(r.Clone(r.Context()), next) })
	})
	return config
}

func syncedInformer[T informer.Type](w *world, config *rest.Config, r schema.GroupVersionResource, o informer.Options) *informer.Informer {
	w.Helper()
	i, err := informer.New[T](config, r, o)
	w.must(err)
	go i.RunWithContext(w.Context())
	w.eventually("the cache to sync", func() string { return i.Status().Error })
	return i
}

func (w *world) createConfigMaps(count int, data string) {
	w.Helper()
	for range count {
		m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "m-"}, Data: map[string]string{"k": data}}
		_, err := w.kube.CoreV1().ConfigMaps(w.ns).Create(w.Context(), m, metav1.CreateOptions{})
		w.must(err)
	}
}

// freeForm is another Go type for the loose CRD of ApplicationRoutes.
type freeForm struct {
	metav1.PartialObjectMetadata `json:",inline"`
	Spec                         struct {
		Values any                  `json:"values"`
		Size   apiresource.Quantity `json:"size"`
	} `json:"spec"`
}

// Objects that the API server accepts stop no kind of informer, neither in a watch nor in a list.
func TestHostileObjects(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{})
	w := bareWorldOn(t, control)
	w.must(control.ApplyFile(t.Context(), "testdata/loose-crd.yaml"))
	create := func(name, spec string) error {
		body := fmt.Appendf(nil, `{"apiVersion":"networking.tejo.dev/v1alpha1","kind":"ApplicationRoute","metadata":{"name":%q},"spec":%s}`, name, spec)
		_, err := w.kube.CoreV1().RESTClient().Post().AbsPath("/apis/networking.tejo.dev/v1alpha1/namespaces", w.ns, "applicationroutes").Body(body).DoRaw(t.Context())
		return err
	}
	start := func() []*informer.Informer {
		config, o := control.Config(), informer.Options{}
		return []*informer.Informer{
			syncedInformer[*freeForm](w, config, resource, o),
			syncedInformer[*networking.ApplicationRoute](w, config, resource, o),
			syncedInformer[*unstructured.Unstructured](w, config, resource, o),
			syncedInformer[*metav1.PartialObjectMetadata](w, config, resource, o),
		}
	}
	watching := start()
	nested := func(depth int) string {
		return `{"values":` + strings.Repeat("[", depth) + strings.Repeat("]", depth) + "}"
	}
	if create("deeper", nested(9999)) == nil {
		t.Error("the API server accepts more depth than this test tries")
	}
	w.must(create("deep", nested(9998)))
	w.must(create("quantity", `{"size":"1e-999999999"}`))
	w.must(create("the-last", `{}`))
	for n, i := range append(watching, start()...) {
		w.eventually(fmt.Sprint("informer ", n), func() string {
			_, found, err := i.GetIndexer().GetByKey(w.ns + "/the-last")
			if s := i.Status(); !found || s.Objects != 3 || s.Error != "" {
				return fmt.Sprintf("%+v, %v", s, err)
			}
			return ""
		})
	}
	if _, _, err := watching[0].GetIndexer().GetByKey(w.ns + "/quantity"); fmt.Sprint(err) != `/spec/size is "1e-999999999": the quantity is out of range` {
		t.Error(err)
	}
}

// The API server ends a list after a timeout. Here that is 2 seconds instead of 60, and all objects take 8.
func TestSlowList(t *testing.T) {
	w := newBareWorld(t)
	const count = 80
	w.createConfigMaps(count, strings.Repeat("x", 300<<10))
	config := w.intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if !r.URL.Query().Has("watch") {
			r.URL.RawQuery += "&timeout=2s"
		}
		response, err := next.RoundTrip(r)
		if err == nil && response.StatusCode == http.StatusOK && !strings.Contains(response.Header.Get("Content-Type"), "protobuf") {
			t.Error("a built-in kind with a Transform is not protobuf")
		}
		return response, err
	})
	config.DisableCompression = true
	slow := func(informer.Object) { time.Sleep(100 * time.Millisecond) }
	i := syncedInformer[*corev1.ConfigMap](w, config, configMaps, informer.Options{Namespace: w.ns, Transform: slow})
	if got := i.Status().Objects; got != count {
		t.Errorf("%d objects", got)
	}
}

// A failure of a later page loses nothing, and neither does an undecodable object on any page.
func TestPageFails(t *testing.T) {
	w := newBareWorld(t)
	routes := dynamic.NewForConfigOrDie(w.control.Config()).Resource(resource).Namespace(w.ns)
	for n := range 30 {
		_, err := routes.Create(t.Context(), route(fmt.Sprintf("r%02d", n), []string{"1s", "1s", "1"}[n%3]), metav1.CreateOptions{})
		w.must(err)
	}
	for code, wantFirstPages := range map[int]int32{http.StatusGone: 2, http.StatusTooManyRequests: 1, http.StatusOK: 1} {
		var failed atomic.Bool
		var firstPages atomic.Int32
		config := w.intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			switch query := r.URL.Query(); {
			case err != nil || query.Has("watch") || response.StatusCode != http.StatusOK:
			case !query.Has("continue"):
				firstPages.Add(1)
			case !failed.Swap(true): // with 200, the page is cut
				body, _ := io.ReadAll(response.Body)
				response.StatusCode, response.Body = code, io.NopCloser(bytes.NewReader(body[:len(body)/2]))
			}
			return response, err
		})
		s := syncedInformer[*networking.ApplicationRoute](w, config, resource, informer.Options{Namespace: w.ns}).Status()
		if s.Objects != 30 || len(s.Undecodable) != 10 || !failed.Load() || firstPages.Load() != wantFirstPages {
			t.Errorf("status %d: %d objects, %d undecodable, %d first pages", code, s.Objects, len(s.Undecodable), firstPages.Load())
		}
	}
}

// ComponentStatuses are computed for each request: they have no resourceVersion and cannot be watched.
func TestResourceWithoutVersion(t *testing.T) {
	w := newBareWorld(t)
	var watches atomic.Int32
	config := w.intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.URL.Query().Has("watch") {
			watches.Add(1)
		}
		return next.RoundTrip(r)
	})
	i := syncedInformer[*corev1.ComponentStatus](w, config, corev1.SchemeGroupVersion.WithResource("componentstatuses"),
		informer.Options{ConsistencyCheckInterval: time.Second})
	eventually(t, "two relists", func() bool {
		if s := i.Status(); s.Error != "" || s.Objects == 0 {
			t.Fatalf("%+v", s)
		}
		return watches.Load() >= 3
	})
}

// Two shard selectors partition the objects, whether the API server applies them or ignores them.
func TestShardSelector(t *testing.T) {
	t.Run("gate off", func(t *testing.T) { testShardSelector(newBareWorld(t), false) })
	t.Run("gate on", func(t *testing.T) {
		t.Parallel()
		gate := controlplane.Config{ExtraAPIServerArgs: []string{"--feature-gates=ShardedListAndWatch=true"}}
		testShardSelector(bareWorldOn(t, controlplane.ForTest(t, gate)), true)
	})
}

func testShardSelector(w *world, serverFilters bool) {
	var sent atomic.Int32
	config := w.intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		response, err := next.RoundTrip(r)
		if err == nil && !r.URL.Query().Has("watch") {
			body, _ := io.ReadAll(response.Body)
			sent.Add(int32(bytes.Count(body, []byte("listed-object"))))
			response.Body = io.NopCloser(bytes.NewReader(body))
		}
		return response, err
	})
	shard := func(start, end string) cache.Store {
		selector := sharding.NewSelector(sharding.ShardRangeRequirement{Key: "object.metadata.uid", Start: start, End: end})
		return syncedInformer[*corev1.ConfigMap](w, config, configMaps, informer.Options{Namespace: w.ns, ShardSelector: selector}).GetStore()
	}
	w.createConfigMaps(40, "listed-object")
	low, high := shard("0x0000000000000000", "0x8000000000000000"), shard("0x8000000000000000", "0x10000000000000000")
	if n := sent.Load(); n == 40 != serverFilters {
		w.Errorf("the API server has sent %d objects for 40", n)
	}
	w.createConfigMaps(40, "watched")
	eventually(w.T, "all objects", func() bool { return sets.New(low.ListKeys()...).Insert(high.ListKeys()...).Len() == 80 })
	if a, b := len(low.ListKeys()), len(high.ListKeys()); a+b != 80 || a == 0 || b == 0 {
		w.Errorf("the shards have %d and %d objects", a, b)
	}
}

// A generated factory's lister returns what it does without us, and an Update of a cached object loses nothing.
func TestGeneratedFactory(t *testing.T) {
	w := newBareWorld(t)
	w.createConfigMaps(1, "v")
	config, o := w.control.Config(), informer.Options{Namespace: w.ns}
	read := func(adopt func(informers.SharedInformerFactory)) *corev1.ConfigMap {
		f := informers.NewSharedInformerFactoryWithOptions(w.kube, 0, informers.WithNamespace(w.ns), informers.WithTransform(func(o any) (any, error) {
			o.(*corev1.ConfigMap).Labels = map[string]string{"transformed": "yes"}
			return o, nil
		}))
		adopt(f)
		lister := f.Core().V1().ConfigMaps().Lister()
		if informer.Into(f, config, &corev1.ConfigMap{}, configMaps, o) == nil {
			t.Error("Into succeeds too late")
		}
		f.Start(t.Context().Done())
		f.WaitForCacheSync(t.Context().Done())
		all, err := lister.ConfigMaps(w.ns).List(labels.Everything())
		w.must(err)
		return all[0]
	}
	want := read(func(informers.SharedInformerFactory) {})
	into := read(func(f informers.SharedInformerFactory) {
		w.must(informer.Into(f, config, &corev1.ConfigMap{}, configMaps, o))
	})
	informerFor := read(func(f informers.SharedInformerFactory) {
		i, err := informer.New[*corev1.ConfigMap](config, configMaps, o)
		w.must(err)
		f.InformerFor(&corev1.ConfigMap{}, func(kubernetes.Interface, time.Duration) cache.SharedIndexInformer { return i })
	})
	if !reflect.DeepEqual(into, want) || !reflect.DeepEqual(informerFor, want) {
		t.Errorf("%v\n%v\nwant %v", into, informerFor, want)
	}
	for _, o.Transform = range []func(informer.Object){nil, informer.StripManagedFields} {
		cached := syncedInformer[*corev1.ConfigMap](w, config, configMaps, o).GetStore().List()[0].(*corev1.ConfigMap)
		updated, err := w.kube.CoreV1().ConfigMaps(w.ns).Update(t.Context(), cached.DeepCopy(), metav1.UpdateOptions{})
		if err != nil || updated.ResourceVersion != want.ResourceVersion {
			t.Errorf("Update has changed the object: %v, %v", updated, err)
		}
	}
}
