package informer

import (
	"fmt"
	"strings"
	"testing"
	"time"

	autoscalingv1 "k8s.io/api/autoscaling/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestConstructorsRefuseAKnownResourceOfAnotherKind(t *testing.T) {
	// The name of this type is the name of another kind.
	type Secret struct{ metav1.PartialObjectMetadata }
	const podForConfigMaps = "the Go type v1.Pod has the kind Pod in v1, but the resource configmaps serves the kind ConfigMap in v1"
	autoscalers := schema.GroupVersionResource{
		Group:    "autoscaling",
		Version:  "v2",
		Resource: "horizontalpodautoscalers",
	}
	for _, test := range []struct {
		example  Object
		resource schema.GroupVersionResource
		want     string
	}{
		{&corev1.Pod{}, configMaps, podForConfigMaps},
		{&autoscalingv1.HorizontalPodAutoscaler{}, autoscalers, "serves the kind HorizontalPodAutoscaler in autoscaling/v2"},
		{&corev1.ConfigMap{}, configMaps, "<nil>"},
		{&Secret{}, configMaps, "<nil>"},
		{&unstructured.Unstructured{}, configMaps, "<nil>"},
		{&metav1.PartialObjectMetadata{}, configMaps, "<nil>"},
	} {
		_, err := NewForNamespaces(&rest.Config{}, test.example, test.resource, []string{"a"}, Options{})
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%T for %v: got the error %v, want %s", test.example, test.resource, err, test.want)
		}
	}
	_, err := NewListerWatcher[*corev1.Pod](&rest.Config{}, configMaps, ListerWatcherOptions{})
	if !strings.Contains(fmt.Sprint(err), podForConfigMaps) {
		t.Errorf("NewListerWatcher: got the error %v, want %s", err, podForConfigMaps)
	}
}

func TestListOfAnotherKindIsNeverDelivered(t *testing.T) {
	const want = "the Go type v1.ConfigMap has the kind ConfigMap in v1, but the resource widgets serves the kind Widget in " +
		"example.com/v1: pass the resource of the Go type"
	const rest = `"kind": "WidgetList", "metadata": {"resourceVersion": "1"}}`
	for name, list := range map[string]string{
		"the kind follows the items": `{"items": [` + widget("a", "1", 1, "{}") + `], ` + rest,
		"an empty list":              `{"items": [], ` + rest,
	} {
		testapi.RunInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, always(list))
			i := newTestInformer[*corev1.ConfigMap](t, server.config(), widgets, Options{})
			events := i.recordEvents()

			i.start()
			advance(time.Minute)

			i.wantStatusError(want)
			events.Want()
			if i.HasSynced() {
				t.Error("the informer has synced, want it to wait")
			}
			lw, err := NewListerWatcher[*corev1.ConfigMap](server.config(), widgets, ListerWatcherOptions{})
			if err == nil {
				_, err = lw.ListWithContext(t.Context(), metav1.ListOptions{})
			}
			if !strings.Contains(fmt.Sprint(err), want) {
				t.Errorf("ListerWatcher: got the error %v, want %s", err, want)
			}
		})
	}
}
