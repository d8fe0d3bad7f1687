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

// fixture is a test with ConfigMaps behind a proxy.
type fixture struct {
	*testing.T
	*faultproxy.Proxy
	typedcorev1.ConfigMapInterface
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	control := plane.ForTest(t)
	proxy, err := faultproxy.Start(control.Config())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(proxy.Close)
	return &fixture{t, proxy, kubernetes.NewForConfigOrDie(proxy.Config()).CoreV1().ConfigMaps(control.Namespace(t))}
}

func (f *fixture) create(name string) {
	f.Helper()
	_, err := f.Create(f.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
	if err != nil {
		f.Fatal(err)
	}
}

func (f *fixture) open() <-chan watch.Event {
	f.Helper()
	events, err := f.Watch(f.Context(), metav1.ListOptions{})
	if err != nil {
		f.Fatal(err)
	}
	f.Cleanup(events.Stop)
	return events.ResultChan()
}

// expect waits for a new object of that name, for "silence", or for "", the end.
func (f *fixture) expect(events <-chan watch.Event, want string) {
	f.Helper()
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
		f.Fatalf("got %q, want %q", got, want)
	}
}

func TestFreeze(t *testing.T) {
	f := newFixture(t)
	open := f.open()
	f.create("a")
	f.expect(open, "a")
	f.Add(faultproxy.Rule{URL: "/configmaps?", Open: true, Freeze: true})
	f.create("b")
	f.expect(open, "silence")
	later := f.open()
	f.expect(later, "a")
	f.expect(later, "b")
	f.Add(faultproxy.Rule{URL: "watch=true", Freeze: true})
	f.create("c")
	f.expect(later, "silence")
	f.expect(f.open(), "silence")
}

func TestFreezeConnection(t *testing.T) {
	f := newFixture(t)
	events := f.open()
	f.Add(faultproxy.Rule{URL: "/configmaps?", Open: true, Freeze: true, Connection: true})
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if _, err := f.Get(ctx, "a", metav1.GetOptions{}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("another request over the same connection: got %v, want no response", err)
	}
	f.Close()
	f.expect(events, "")
	if _, err := f.List(t.Context(), metav1.ListOptions{}); !errors.Is(err, syscall.ECONNREFUSED) {
		t.Errorf("got %v, want a refused connection", err)
	}
	if err := f.Up(); err != nil {
		t.Fatal(err)
	}
	f.create("a")
}

func TestStatus(t *testing.T) {
	f := newFixture(t)
	open := f.open()
	f.Add(faultproxy.Rule{URL: "timeoutSeconds=5", Status: 200})
	f.Add(faultproxy.Rule{URL: "watch=true", Status: 410})
	f.expect(open, "")
	if _, err := f.Watch(t.Context(), metav1.ListOptions{}); !apierrors.IsGone(err) {
		t.Errorf("got %v, want Gone", err)
	}
	ended, err := f.Watch(t.Context(), metav1.ListOptions{TimeoutSeconds: new(int64(5))})
	if err != nil {
		t.Fatal(err)
	}
	f.expect(ended.ResultChan(), "")
	f.create("a")
}
