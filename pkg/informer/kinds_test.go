package informer

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestBuiltInKindPrefersProtobufAndAcceptsJSON(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const item = `{"metadata":{"name":"a","namespace":"n","resourceVersion":"9"},"data":{"k":"v"}}`
		server := newFakeServer(t, always(listOf("v1", "ConfigMapList", 10, item)))
		i := newTestInformer[*corev1.ConfigMap](t, server.config(), configMaps, Options{})
		i.start()

		server.wantRequests(listRequest, 1)
		server.wantRequests(watchRequest, 1)
		for _, r := range server.received(listRequest, watchRequest) {
			if got := r.Header.Get("Accept"); !strings.HasPrefix(got, "application/vnd.kubernetes.protobuf") {
				t.Errorf("got a %s that accepts %q, want protobuf first", kindOf(r.Request), got)
			}
		}
		if got := i.mustGet("a").Data["k"]; got != "v" {
			t.Errorf("got %q in the ConfigMap, want v", got)
		}
	})
}

// A slim type inherits the protobuf methods of its ObjectMeta, which would decode a whole ConfigMap as metadata.
func TestSlimTypeForABuiltInKindRequestsOnlyJSON(t *testing.T) {
	type slimConfigMap struct {
		metav1.PartialObjectMetadata
		Data map[string]string `json:"data"`
	}
	synctest.Test(t, func(t *testing.T) {
		const item = `{"metadata":{"name":"a","namespace":"n","resourceVersion":"9"},"data":{"k":"v"}}`
		server := newFakeServer(t, always(listOf("v1", "ConfigMapList", 10, item)))
		i := newTestInformer[*slimConfigMap](t, server.config(), configMaps, Options{})
		i.start()

		server.wantRequests(listRequest, 1)
		server.wantRequests(watchRequest, 1)
		for _, r := range server.received(listRequest, watchRequest) {
			if got := r.Header.Get("Accept"); strings.Contains(got, "protobuf") {
				t.Errorf("got a %s that accepts %q, want only JSON", kindOf(r.Request), got)
			}
		}
		if got := i.mustGet("a").Data["k"]; got != "v" {
			t.Errorf("got %q in the ConfigMap, want v", got)
		}
	})
}

func TestMetadataInformerRequestsOnlyMetadata(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		item := func(name string, version int) string {
			metadata := fmt.Sprintf(`{"name":%q,"namespace":"n","resourceVersion":"%d"}`, name, version)
			return `{"kind":"PartialObjectMetadata","apiVersion":"meta.k8s.io/v1","metadata":` + metadata + `}`
		}
		server := newFakeServer(t, always(listOf("meta.k8s.io/v1", "PartialObjectMetadataList", 10, item("a", 9))))
		secrets := corev1.SchemeGroupVersion.WithResource("secrets")
		i := newTestInformer[*metav1.PartialObjectMetadata](t, server.config(), secrets, Options{Namespace: "n", LabelSelector: "a=b"})
		i.start()

		i.wantObject("a", "version 9")
		server.send(event("ADDED", item("b", 11)), event("DELETED", item("a", 12)))
		i.wantObject("a", notFound)
		i.wantObject("b", "version 11")

		for _, r := range server.received(listRequest, metadataListRequest, watchRequest) {
			if got := r.Header.Get("Accept"); !strings.Contains(got, "as=PartialObjectMetadata") {
				t.Errorf("got a %s that accepts %q, want PartialObjectMetadata", kindOf(r.Request), got)
			}
			if r.URL.Path != "/api/v1/namespaces/n/secrets" || r.URL.Query().Get("labelSelector") != "a=b" {
				t.Errorf("got a request for %s, want the secrets in n with the label a=b", r.URL)
			}
		}
	})
}

func TestUnstructuredObjectsHaveTheirKindAndIntegers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		// Items in the list of a built-in kind do not name their kind.
		const listed = `{"metadata":{"name":"listed","namespace":"n","resourceVersion":"9"},"spec":{"replicas":3}}`
		const watched = `{"kind":"Deployment","apiVersion":"apps/v1",` +
			`"metadata":{"name":"watched","namespace":"n","resourceVersion":"11"},"spec":{"replicas":3}}`
		server := newFakeServer(t, always(listOf("apps/v1", "DeploymentList", 10, listed)))
		deployments := appsv1.SchemeGroupVersion.WithResource("deployments")
		i := newTestInformer[*unstructured.Unstructured](t, server.config(), deployments, Options{})
		i.start()
		server.send(event("ADDED", watched))

		for _, name := range []string{"listed", "watched"} {
			o := i.mustGet(name)
			if got, want := o.GroupVersionKind(), appsv1.SchemeGroupVersion.WithKind("Deployment"); got != want {
				t.Errorf("%s: got the kind %v, want %v", name, got, want)
			}
			if got, _, err := unstructured.NestedInt64(o.Object, "spec", "replicas"); got != 3 || err != nil {
				t.Errorf("%s: got %d replicas and the error %v, want 3", name, got, err)
			}
		}
	})
}
