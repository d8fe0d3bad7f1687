package informer

import (
	"fmt"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
)

// writer is a running informer of Widgets, and a client whose writes it sees.
type writer struct {
	testInformer[*Widget]
	factory *Factory
	server  *fakeServer
	client  *http.Client
}

func newWriter(t *testing.T, server *fakeServer, o Options) *writer {
	f := NewFactory(server.config())
	shared := Namespaced[*Widget](f, widgets, o)
	client, err := rest.HTTPClientFor(f.ClientConfig())
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Start(logToTest(t.Context(), t)); err != nil {
		t.Fatal(err)
	}
	synctest.Wait()
	return &writer{testInformer: testInformer[*Widget]{shared.Informers()[0], t}, factory: f, server: server, client: client}
}

// write sends a request to a path below the Widgets of the namespace "n". What counts is its effect on the lister.
func (w *writer) write(method, path, body string) {
	url := w.server.config().Host + "/apis/example.com/v1/namespaces/n/widgets" + path
	r, err := http.NewRequestWithContext(w.t.Context(), method, url, strings.NewReader(body))
	if err != nil {
		w.t.Fatal(err)
	}
	r.Header.Set("Content-Type", "application/json")
	if response, err := w.client.Do(r); err == nil {
		response.Body.Close()
	}
}

func (w *writer) wantDeleted(name, version string) {
	w.t.Helper()
	if o := w.mustGet(name); o.ResourceVersion != version || o.DeletionTimestamp == nil {
		w.t.Fatalf("got version %s with the deletionTimestamp %v, want version %s with one", o.ResourceVersion, o.DeletionTimestamp, version)
	}
}

const success = `{"kind":"Status","status":"Success"}`

func TestChangeDuringOwnDeleteIsKept(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec))))
		w := newWriter(t, server, Options{})
		server.intercept(func(response http.ResponseWriter, _ *http.Request) bool {
			server.send(event("MODIFIED", widget("a", "u", 11, validSpec)))
			fmt.Fprint(response, success)
			return true
		})

		w.write(http.MethodDelete, "/a", "")
		w.wantDeleted("a", "11")
		server.send(event("MODIFIED", widget("a", "u", 12, validSpec)))
		w.wantDeleted("a", "12")
		server.send(event("DELETED", widget("a", "u", 13, validSpec)))
		w.wantObject("a", notFound)
	})
}

// Without it, the informer could not tell that the deletion has arrived.
func TestTransformCannotDropTheDeletionTimestamp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec))))
		w := newWriter(t, server, Options{Transform: func(o Object) {
			o.(*Widget).ObjectMeta = metav1.ObjectMeta{Namespace: o.GetNamespace(), Name: o.GetName(), UID: o.GetUID()}
		}})
		server.intercept(respondWith(http.StatusOK, success, writeRequest))

		w.write(http.MethodDelete, "/a", "")
		terminating := strings.Replace(widget("a", "u", 11, validSpec), `"uid"`, `"deletionTimestamp":"2024-01-01T00:00:00Z","uid"`, 1)
		server.send(event("MODIFIED", terminating))
		w.wantDeleted("a", "11")
		if got := w.mustGet("a").DeletionTimestamp.UTC().Year(); got != 2024 {
			t.Errorf("got a deletionTimestamp in %d, want the API server's, in 2024", got)
		}
	})
}
