package shared

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// withoutBeta is an API server that does not serve v1beta1, and counts the requests for it.
type withoutBeta struct {
	*testapi.Server
	requests atomic.Int32
}

func (s *withoutBeta) RoundTrip(r *http.Request) (*http.Response, error) {
	if !strings.Contains(r.URL.Path, "/v1beta1/") {
		return s.Server.RoundTrip(r)
	}
	s.requests.Add(1)
	time.Sleep(time.Millisecond)
	return testapi.Failure(http.StatusNotFound, metav1.StatusReasonNotFound)
}

// A controller can watch two versions of a kind, of which a cluster serves only one.
func TestWriteLeavesTheInformerOfAVersionThatIsNotServedAlone(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, kind := &withoutBeta{Server: testapi.NewServer()}, schema.GroupResource{Group: "example.com", Resource: "widgets"}
		factory := NewFactory(testapi.Config(server), FactoryOptions{})
		beta := Namespaced[*unstructured.Unstructured](factory.NewScope(t.Context()), kind.WithVersion("v1beta1"), Options{Optional: true})
		factory.Start(t.Context())
		testapi.Advance(100 * time.Millisecond)
		server.requests.Store(0)
		widget := &unstructured.Unstructured{}
		widget.SetGroupVersionKind(schema.GroupVersionKind{Group: kind.Group, Version: "v1", Kind: "Widget"})
		widget.SetName("a")

		client := dynamic.NewForConfigOrDie(factory.ClientConfig()).Resource(kind.WithVersion("v1")).Namespace("n")
		_, err := client.Create(t.Context(), widget, metav1.CreateOptions{})

		testapi.CheckError(t, "Create", err, "")
		if _, err := beta.Get(cache.NewObjectName("n", "a")); !apierrors.IsNotFound(err) {
			t.Errorf("got the error %v from Get, want NotFound", err)
		}
		if got := server.requests.Load(); got != 0 {
			t.Errorf("got %d requests for v1beta1, want none", got)
		}
		testapi.Advance(10 * time.Millisecond)
	})
}
