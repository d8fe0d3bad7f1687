package runner

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// podInformers returns informers that are not started, and whose caches have the objects.
func podInformers[T informer.Type](t *testing.T, objects []any, namespaces ...string) []*informer.Informer {
	t.Helper()
	factory := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{Namespaces: namespaces})
	pods := shared.Namespaced[T](factory.NewScope(t.Context()), corev1.SchemeGroupVersion.WithResource("pods"), shared.Options{})
	if err := pods.GetIndexer().Replace(objects, "1"); err != nil {
		t.Fatal(err)
	}
	return pods.Informers()
}

// pod returns a pod that is named after the reason of its Ready condition.
func pod(namespace string, ready corev1.ConditionStatus, reason string) *corev1.Pod {
	return &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: reason},
		Status:     corev1.PodStatus{Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, Reason: reason}}},
	}
}

// collect returns the samples of one metric, by the values of its labels other than the controller.
func collect(t *testing.T, send func(chan<- prometheus.Metric, string, []*informer.Informer),
	pods []*informer.Informer) map[string]float64 {
	t.Helper()
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(samples chan<- prometheus.Metric) { send(samples, "pod", pods) }))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	if len(families) != 1 {
		t.Fatalf("got %d metrics, want 1", len(families))
	}
	series := map[string]float64{}
	for _, sample := range families[0].Metric {
		var values []string
		for _, label := range sample.Label {
			if label.GetName() != "controller" {
				values = append(values, label.GetValue())
			}
		}
		series[strings.Join(values, " ")] = sample.Gauge.GetValue()
	}
	return series
}

func TestNotReadySeriesAreBoundedAndCountEveryObject(t *testing.T) {
	pods := []any{pod("shop", corev1.ConditionFalse, "Crashing"), pod("shop", corev1.ConditionTrue, "Running")}
	for n := range 1000 {
		pods = append(pods, pod("a-noisy", corev1.ConditionFalse, fmt.Sprint("\xffReason", n))) // not even UTF-8
		pods = append(pods, pod(fmt.Sprint("team-", n), corev1.ConditionUnknown, "Pending"))
	}

	series := collect(t, collectNotReadyOrPaused, podInformers[*corev1.Pod](t, pods))

	// There is one series for each namespace and one for _other. The noisy namespace has maxReasons
	// additional series.
	if got, want := len(series), maxNamespaces+1+maxReasons; got != want {
		t.Errorf("got %d series, want %d", got, want)
	}
	var total float64
	for _, count := range series {
		total += count
	}
	if total != 2001 {
		t.Errorf("the series count %v objects, want 2001", total)
	}
	for labels, want := range map[string]float64{"Pod shop Crashing": 1, "Pod a-noisy _other": 990, "Pod _other Pending": 502} {
		if got := series[labels]; got != want {
			t.Errorf("got %v objects with the labels %q, want %v", got, labels, want)
		}
	}
}

// An object encoded as protobuf does not include its kind. For an undecodable object, the name of
// the Go type (UndecodableError) must not be reported as the kind.
func TestUndecodableBuiltInObjectIsCountedWithTheKindOfTheOthers(t *testing.T) {
	undecodable := &informer.UndecodableError{}
	undecodable.Namespace = "b"
	pods := []any{pod("a", corev1.ConditionFalse, "Pending"), undecodable}

	got := collect(t, collectNotReadyOrPaused, podInformers[*corev1.Pod](t, pods, "a", "b"))

	if diff := cmp.Diff(map[string]float64{"Pod a Pending": 1, "Pod b Undecodable": 1}, got); diff != "" {
		t.Errorf("series (-want +got):\n%s", diff)
	}
}

func TestObjectsAreCountedByShard(t *testing.T) {
	var pods []any
	for name, shard := range map[string]string{"a": "blue", "b": "blue", "c": ""} {
		metadata := metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{apis.ShardLabel: shard}}
		pods = append(pods, &metav1.PartialObjectMetadata{ObjectMeta: metadata})
	}

	got := collect(t, collectShardObjects, podInformers[*metav1.PartialObjectMetadata](t, pods))

	if diff := cmp.Diff(map[string]float64{"_empty": 1, "blue": 2}, got); diff != "" {
		t.Errorf("series (-want +got):\n%s", diff)
	}
}

func TestShardSeriesAreBounded(t *testing.T) {
	var pods []any
	for n := range 1000 {
		metadata := metav1.ObjectMeta{Namespace: "shop", Name: fmt.Sprint(n), Labels: map[string]string{apis.ShardLabel: fmt.Sprint(n)}}
		pods = append(pods, &metav1.PartialObjectMetadata{ObjectMeta: metadata})
	}

	series := collect(t, collectShardObjects, podInformers[*metav1.PartialObjectMetadata](t, pods))

	if len(series) != 101 || series["_other"] != 900 {
		t.Errorf("got %d series and %v objects in _other, want 101 and 900", len(series), series["_other"])
	}
}

func collectNotReadyOrPaused(samples chan<- prometheus.Metric, controller string, primary []*informer.Informer) {
	collectNotReady(samples, controller, (&Runner{primary: primary}).unpausedObjects)
}
