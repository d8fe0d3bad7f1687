package manager

import (
	"fmt"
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

	c := &managed{primary: pods.Informers(), queue: controller.NewQueue("pod", controller.Options{})}
	defer c.queue.ShutDown()
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(samples chan<- prometheus.Metric) { gauges(samples).sendNotReady(c) }))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	series, total := map[string]float64{}, 0.0
	for _, m := range families[0].Metric {
		series[m.Label[1].GetValue()+" "+m.Label[2].GetValue()+" "+m.Label[3].GetValue()] = m.Gauge.GetValue()
		total += m.Gauge.GetValue()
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

	c := &managed{otherShards: pods.Informers(), queue: controller.NewQueue("pod", controller.Options{})}
	defer c.queue.ShutDown()
	registry := prometheus.NewRegistry()
	registry.MustRegister(prometheus.CollectorFunc(func(samples chan<- prometheus.Metric) { gauges(samples).sendShardObjects(c) }))
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]float64{}
	for _, m := range families[0].Metric {
		got[m.Label[1].GetValue()] = m.Gauge.GetValue()
	}
	if want := "map[_empty:1 blue:2]"; fmt.Sprint(got) != want {
		t.Errorf("got %v, want %s", got, want)
	}
}
