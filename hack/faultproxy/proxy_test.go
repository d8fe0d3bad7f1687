package faultproxy_test

import (
	"context"
	"errors"
	"os"
	"syscall"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/hack/faultproxy"
)

var plane controlplane.Shared

func TestMain(m *testing.M) { os.Exit(plane.Main(m)) }

// world is a test with ConfigMaps behind a proxy.
type world struct {
	*testing.T
	*faultproxy.Proxy
	typedcorev1.ConfigMapInterface
}

func newWorld(t *testing.T) *world {
	t.Parallel()
	control := plane.ForTest(t)
	proxy, err := faultproxy.Start(control.Config())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Close)
	return &world{t, proxy, kubernetes.NewForConfigOrDie(proxy.Config()).CoreV1().ConfigMaps(control.Namespace(t))}
}

func (w *world) create(name string) {
	w.Helper()
	_, err := w.Create(w.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) open() <-chan watch.Event {
	w.Helper()
	events, err := w.Watch(w.Context(), metav1.ListOptions{})
	if err != nil {
		w.Fatal(err)
	}
	w.Cleanup(events.Stop)
	return events.ResultChan()
}

// expect waits for a new object of that name, for "silence", or for "", the end.
func (w *world) expect(events <-chan watch.Event, want string) {
	w.Helper()
	patience := 30 * time.Second
	if want == "silence" {
		patience = 300 * time.Millisecond
	}
	got := "silence"
	select {
	case event := <-events:
		got = ""
		if event.Object != nil {
			got = event.Object.(metav1.Object).GetName()
		}
	case <-time.After(patience):
	}
	if got != want {
		w.Fatalf("got %q, want %q", got, want)
	}
}

func TestFreeze(t *testing.T) {
	w := newWorld(t)
	open := w.open()
	w.create("a")
	w.expect(open, "a")
	w.Add(faultproxy.Rule{URL: "/configmaps?", Open: true, Freeze: true})
	w.create("b")
	w.expect(open, "silence")
	later := w.open()
	w.expect(later, "a")
	w.expect(later, "b")
	w.Add(faultproxy.Rule{URL: "watch=true", Freeze: true})
	w.create("c")
	w.expect(later, "silence")
	w.expect(w.open(), "silence")
}

func TestFreezeConnection(t *testing.T) {
	w := newWorld(t)
	events := w.open()
	w.Add(faultproxy.Rule{URL: "/configmaps?", Open: true, Freeze: true, Connection: true})
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := w.Get(ctx, "a", metav1.GetOptions{}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("another request over the same connection: %v, want no answer", err)
	}
	w.Close()
	w.expect(events, "")
	if _, err := w.List(t.Context(), metav1.ListOptions{}); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("got %v, want a refused connection", err)
	}
	if err := w.Up(); err != nil {
		t.Fatal(err)
	}
	w.create("a")
}

func TestStatus(t *testing.T) {
	w := newWorld(t)
	open := w.open()
	w.Add(faultproxy.Rule{URL: "timeoutSeconds=5", Status: 200})
	w.Add(faultproxy.Rule{URL: "watch=true", Status: 410})
	w.expect(open, "")
	if _, err := w.Watch(t.Context(), metav1.ListOptions{}); !apierrors.IsGone(err) {
		t.Errorf("got %v, want Gone", err)
	}
	ended, err := w.Watch(t.Context(), metav1.ListOptions{TimeoutSeconds: new(int64(5))})
	if err != nil {
		t.Fatal(err)
	}
	w.expect(ended.ResultChan(), "")
	w.create("a")
}
