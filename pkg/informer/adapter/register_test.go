package adapter

import (
	"reflect"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	eventsv1 "k8s.io/api/events/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

var (
	configMaps = corev1.SchemeGroupVersion.WithResource("configmaps")
	pods       = corev1.SchemeGroupVersion.WithResource("pods")
)

// The test for a generated factory of custom resources is in test/e2e/migrate.
func TestRegisterRefusesTheResourceOfAnotherType(t *testing.T) {
	type slimPod struct{ metav1.PartialObjectMetadata }
	for _, test := range []struct {
		example  informer.Object
		resource schema.GroupVersionResource
		want     string
	}{
		{&corev1.Pod{}, configMaps, "the example is a *v1.Pod, but the resource configmaps in v1 serves the Go type *v1.ConfigMap"},
		{&corev1.Pod{}, corev1.SchemeGroupVersion.WithResource("pod"), "is a *v1.Pod, but the factory has no resource pod in v1"},
		{&corev1.Event{}, eventsv1.SchemeGroupVersion.WithResource("events"), "the resource events in events.k8s.io/v1 serves"},
		{&corev1.Endpoints{}, corev1.SchemeGroupVersion.WithResource("endpoints"), ""}, //nolint:staticcheck // an irregular plural
		{&slimPod{}, pods, ""},
		{&metav1.PartialObjectMetadata{}, pods, ""},
	} {
		factory, monitor := informers.NewSharedInformerFactory(nil, 0), &informer.Monitor{}

		err := Register(factory, &rest.Config{}, test.example, test.resource, informer.Options{Monitor: monitor})

		if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
			t.Errorf("%T for %v: got the error %v, want %q", test.example, test.resource, err, test.want)
		}
		if added := *fieldOf[map[reflect.Type]cache.SharedIndexInformer](factory, "informers"); err != nil && len(added) > 0 {
			t.Errorf("%T for %v: got the informers %v in the factory, want none after an error",
				test.example, test.resource, added)
		}
	}
}

func TestRegisterNeverCachesMoreThanTheFactoryWould(t *testing.T) {
	type scope struct{ Namespace, Labels, Fields string }
	tests := []struct {
		name          string
		factory, into scope
		example       informer.Object
		want          scope
		wantErr       string
	}{
		{name: "no restriction", example: &corev1.Pod{}},
		{
			name:    "those of the factory",
			example: &corev1.Pod{},
			factory: scope{"a", "b=c", "d=e"},
			want:    scope{"a", "b=c", "d=e"},
		},
		{
			name:    "those of the options",
			example: &corev1.Pod{},
			into:    scope{"a", "b=c", "d=e"},
			want:    scope{"a", "b=c", "d=e"},
		},
		{
			name:    "both",
			example: &corev1.Pod{},
			factory: scope{"a", "b in (c, d)", "e=f"},
			into:    scope{"a", "!g", "h=i"},
			want:    scope{"a", "b in (c, d),!g", "e=f,h=i"},
		},
		{
			name:    "a cluster-scoped kind",
			example: &corev1.Node{},
			factory: scope{"a", "b=c", ""},
			want:    scope{"", "b=c", ""},
		},
		{
			name: "the same with the namespace repeated", example: &corev1.Node{},
			factory: scope{Namespace: "a"}, into: scope{Namespace: "a"},
		},
		{
			name:    "an escaped comma",
			example: &corev1.Pod{},
			factory: scope{Fields: `a=b\,`},
			want:    scope{Fields: `a=b\,`},
		},
		{
			name: "two namespaces", example: &corev1.Pod{}, factory: scope{Namespace: "a"}, into: scope{Namespace: "b"},
			wantErr: `the factory watches namespace "a", but Options.Namespace is "b": leave Options.Namespace unset`,
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			factory := informers.NewSharedInformerFactoryWithOptions(nil, 0, informers.WithNamespace(test.factory.Namespace),
				informers.WithTweakListOptions(func(o *metav1.ListOptions) {
					o.LabelSelector, o.FieldSelector = test.factory.Labels, test.factory.Fields
				}))
			o := informer.Options{
				Namespace:     test.into.Namespace,
				LabelSelector: test.into.Labels,
				FieldSelector: test.into.Fields,
			}

			resource := pods
			if _, isNode := test.example.(*corev1.Node); isNode {
				resource = corev1.SchemeGroupVersion.WithResource("nodes")
			}

			err := Register(factory, &rest.Config{}, test.example, resource, o)

			if test.wantErr != "" || err != nil {
				if err == nil || test.wantErr == "" || !strings.Contains(err.Error(), test.wantErr) {
					t.Errorf("got the error %v, want %q", err, test.wantErr)
				}
				return
			}
			i := factory.InformerFor(test.example, nil).(*informer.Informer)
			if diff := cmp.Diff(test.want, scope{i.Namespace(), i.ListOptions().LabelSelector, i.ListOptions().FieldSelector}); diff != "" {
				t.Errorf("scope (-want +got):\n%s", diff)
			}
		})
	}
}

func TestRegisterFailsIfItCannotTakeOverTheScope(t *testing.T) {
	type wrapper struct {
		informers.SharedInformerFactory
	}
	sharded := informers.WithTweakListOptions(func(o *metav1.ListOptions) {
		o.ShardSelector = "shardRange(object.metadata.uid, '0x0', '0x8')"
	})
	for want, factory := range map[string]informers.SharedInformerFactory{
		"selectors of a adapter.wrapper are unknown":     wrapper{informers.NewSharedInformerFactory(nil, 0)},
		"selectors of a *adapter.wrapper are unknown":    &wrapper{informers.NewSharedInformerFactory(nil, 0)},
		"set Options.ShardSelector to the same selector": informers.NewSharedInformerFactoryWithOptions(nil, 0, sharded),
	} {
		err := Register(factory, &rest.Config{}, &corev1.ConfigMap{}, configMaps, informer.Options{})

		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
}

func TestRegisterKeepsTheResyncPeriodOfTheFactory(t *testing.T) {
	factory := informers.NewSharedInformerFactoryWithOptions(nil, time.Hour,
		informers.WithCustomResyncConfig(map[metav1.Object]time.Duration{&corev1.Pod{}: time.Minute, &corev1.Node{}: 0}))
	for _, test := range []struct {
		example   informer.Object
		own, want time.Duration
	}{
		{example: &corev1.Secret{}, want: time.Hour},
		{example: &corev1.Pod{}, want: time.Minute},
		{example: &corev1.Node{}, want: 0},
		{example: &corev1.Pod{}, own: time.Second, want: time.Second},
	} {
		got, err := restrictToFactory(informer.Options{ResyncPeriod: test.own}, factory, test.example, false)
		if err != nil || got.ResyncPeriod != test.want {
			t.Errorf("%T with %v in the options: got %v and the error %v, want %v",
				test.example, test.own, got.ResyncPeriod, err, test.want)
		}
	}
}

var deployments = appsv1.SchemeGroupVersion.WithResource("deployments")

func startDeploymentServer(t *testing.T) *rest.Config {
	server := testapi.NewDeploymentServer()
	t.Cleanup(server.Close)
	return &rest.Config{Host: server.URL}
}

// This is the recipe of docs/guides/migrate.md for a new leader. The factory's Start only starts goroutines.
func TestNewLeaderWaitsForInformersThatAreStillStarting(t *testing.T) {
	factory, monitor := informers.NewSharedInformerFactory(nil, 0), &informer.Monitor{}
	err := Register(factory, startDeploymentServer(t), &appsv1.Deployment{}, deployments, informer.Options{Monitor: monitor})
	if err != nil {
		t.Fatal(err)
	}

	factory.StartWithContext(t.Context())
	for _, i := range monitor.Informers() {
		i.Confirm()
	}
	if err := informer.WaitForCacheSync(t.Context(), monitor.Informers()...); err != nil {
		t.Fatal(err)
	}

	if !factory.Apps().V1().Deployments().Informer().HasSynced() {
		t.Error("WaitForCacheSync has returned before the first list")
	}
}

func TestFailedRegisterLeavesNoInformerInTheMonitor(t *testing.T) {
	factory, monitor := informers.NewSharedInformerFactory(nil, 0), &informer.Monitor{}
	factory.Apps().V1().Deployments().Informer()

	err := Register(factory, &rest.Config{}, &appsv1.Deployment{}, deployments, informer.Options{Monitor: monitor})

	if err == nil || len(monitor.Informers()) > 0 {
		t.Errorf("got the error %v and the informers %v, want an error and none", err, monitor.Informers())
	}
}

// seriesRecorder is a cache.InformerMetricsProvider that records which series are created.
type seriesRecorder struct{ sync.Map }

func (r *seriesRecorder) Set(float64)     {}
func (r *seriesRecorder) Observe(float64) {}

func (r *seriesRecorder) add(metric string, id cache.InformerNameAndResource) *seriesRecorder {
	r.Store(metric+" "+id.Name()+" "+id.GroupVersionResource().Resource, true)
	return r
}

func (r *seriesRecorder) NewQueuedItemMetric(id cache.InformerNameAndResource) cache.GaugeMetric {
	return r.add("queued", id)
}

func (r *seriesRecorder) NewProcessingLatencyMetric(id cache.InformerNameAndResource) cache.HistogramMetric {
	return r.add("latency", id)
}

func (r *seriesRecorder) NewStoreResourceVersionMetric(id cache.InformerNameAndResource) cache.GaugeMetric {
	return r.add("version", id)
}

// series is global, because client-go accepts only one provider in a process.
var series seriesRecorder

func TestRegisterKeepsTheMetricsOfANamedFactory(t *testing.T) {
	cache.SetInformerMetricsProvider(&series)
	name, err := cache.NewInformerName("operator")
	if err != nil {
		t.Fatal(err)
	}
	defer name.Release()
	factory := informers.NewSharedInformerFactoryWithOptions(nil, 0, informers.WithInformerName(name))
	if err := Register(factory, startDeploymentServer(t), &appsv1.Deployment{}, deployments, informer.Options{}); err != nil {
		t.Fatal(err)
	}

	factory.StartWithContext(t.Context())
	factory.WaitForCacheSync(t.Context().Done())

	for _, metric := range []string{"queued", "latency", "version"} {
		if _, found := series.Load(metric + " operator deployments"); !found {
			t.Errorf("got no series for the metric %q, want one", metric)
		}
	}
}
