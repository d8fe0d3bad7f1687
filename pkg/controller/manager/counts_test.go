package manager

import (
	"fmt"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestNotReadyIsBounded(t *testing.T) {
	pods := informer.Namespaced[*corev1.Pod](informer.NewFactory(&rest.Config{}),
		corev1.SchemeGroupVersion.WithResource("pods"), informer.Options{})
	add := func(namespace, reason string, ready corev1.ConditionStatus) {
		pod := &corev1.Pod{ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: reason}}
		pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Status: ready, Reason: reason}}
		if err := pods.GetIndexer().Add(pod); err != nil {
			t.Fatal(err)
		}
	}
	for n := range 1000 {
		add("a-noisy", fmt.Sprint("\xffReason", n), corev1.ConditionFalse)
		add(fmt.Sprint("team-", n), "Pending", corev1.ConditionUnknown)
	}
	add("shop", "Crashing", corev1.ConditionFalse)
	add("shop", "Running", corev1.ConditionTrue)

	series, total := scrape(t, gauges.sendNotReady, &managed{primary: pods.Informers()}), 0.0
	for _, count := range series {
		total += count
	}
	if len(series) != maxNamespaces+1+maxReasons || total != 2001 {
		t.Errorf("%d series count %v objects", len(series), total)
	}
	for labels, want := range map[string]float64{"Pod shop Crashing": 1, "Pod a-noisy _other": 990, "Pod _other Pending": 502} {
		if series[labels] != want {
			t.Errorf("%s: got %v, want %v", labels, series[labels], want)
		}
	}
}

func TestShardObjects(t *testing.T) {
	pods := informer.Namespaced[*metav1.PartialObjectMetadata](informer.NewFactory(&rest.Config{}),
		corev1.SchemeGroupVersion.WithResource("pods"), informer.Options{})
	for name, shard := range map[string]string{"a": "blue", "b": "blue", "c": ""} {
		meta := metav1.ObjectMeta{Namespace: "shop", Name: name, Labels: map[string]string{informer.ShardLabel: shard}}
		if err := pods.GetIndexer().Add(&metav1.PartialObjectMetadata{ObjectMeta: meta}); err != nil {
			t.Fatal(err)
		}
	}

	got := scrape(t, gauges.sendShardObjects, &managed{otherShards: pods.Informers()})
	if want := "map[_empty:1 blue:2]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// In protobuf an object has no kind, and the Go type of an undecodable one must not pass for it.
func TestKindOfUndecodableBuiltIn(t *testing.T) {
	pods := informer.Namespaced[*corev1.Pod](informer.NewFactory(&rest.Config{}, "a", "b"),
		corev1.SchemeGroupVersion.WithResource("pods"), informer.Options{})
	pod, undecodable := &corev1.Pod{}, &informer.UndecodableError{}
	pod.Namespace, undecodable.Namespace = "a", "b"
	pod.Status.Conditions = []corev1.PodCondition{{Type: corev1.PodReady, Reason: "Pending"}}
	if err := pods.GetIndexer().Replace([]any{pod, undecodable}, "1"); err != nil {
		t.Fatal(err)
	}
	got := scrape(t, gauges.sendNotReady, &managed{primary: pods.Informers()})
	if want := "map[Pod a Pending:1 Pod b Undecodable:1]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}

// scrape returns the samples of one metric, by the values of its labels other than the controller.
func scrape(t *testing.T, send func(gauges, *managed), c *managed) map[string]float64 {
	c.queue = controller.NewQueue("pod", controller.Options{})
	defer c.queue.ShutDown()
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(samples chan<- prometheus.Metric) { send(samples, c) }))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series := map[string]float64{}
	for _, m := range families[0].Metric {
		var values []string
		for _, label := range m.Label[1:] {
			values = append(values, label.GetValue())
		}
		series[strings.Join(values, " ")] = m.Gauge.GetValue()
	}
	return series
}
