//go:build long

package informer

import (
	"context"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// A CRD that is installed is noticed within half a minute, however long it was missing.
func TestNotFound(t *testing.T) {
	t.Parallel()
	a := newAPI(t, func(int) string { return widgetList(10) })
	tries := make(chan time.Time, 1000)
	a.status = func(r *http.Request) (int, string) {
		tries <- time.Now()
		return 404, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound","message":"no CRD","code":404}`
	}
	i := start[*Widget](t, a.config(), widgets, Options{})
	for last, began := <-tries, time.Now(); time.Since(began) < 4*time.Minute; {
		next := <-tries
		t.Log(next.Sub(last))
		if next.Sub(last) > 31*time.Second {
			t.Error("too late")
		}
		last = next
	}
	if !apierrors.IsNotFound(i.requestErr()) {
		t.Error(i.requestErr())
	}
}

// While no watch can be opened, lists keep the cache up to date.
func TestWatchesReset(t *testing.T) {
	t.Parallel()
	lists := make(chan time.Time, 1000)
	a := newAPI(t, func(int) string { lists <- time.Now(); return widgetList(10) })
	a.status = func(r *http.Request) (int, string) {
		if r.URL.Query().Get("watch") != "" {
			panic(http.ErrAbortHandler)
		}
		return 0, ""
	}
	start[*Widget](t, a.config(), widgets, Options{})
	for last, began := <-lists, time.Now(); time.Since(began) < 4*time.Minute; {
		next := <-lists
		t.Log(next.Sub(last))
		if next.Sub(last) > time.Minute {
			t.Error("too late")
		}
		last = next
	}
}

// While nothing listens an informer that has synced tries again within half a minute. Then it lists, because etcd may have
// been restored.
func TestRefused(t *testing.T) {
	t.Parallel()
	a := newAPI(t, func(int) string { return widgetList(10) })
	c := a.config()
	var mu sync.Mutex
	var tries []time.Time
	down := false
	c.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		mu.Lock()
		defer mu.Unlock()
		if down {
			tries = append(tries, time.Now())
			address = "127.0.0.1:1" // nobody is there
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	i := start[*Widget](t, c, widgets, Options{})
	eventually(t, "sync", i.HasSynced)
	time.Sleep(2 * time.Second)
	mu.Lock()
	down = true
	mu.Unlock()
	a.CloseClientConnections()
	time.Sleep(4 * time.Minute)
	mu.Lock()
	down = false
	for n := range tries[1:] {
		gap := tries[n+1].Sub(tries[n]).Round(time.Second / 10)
		t.Log(gap)
		if gap > 31*time.Second {
			t.Error("too late")
		}
	}
	mu.Unlock()
	go func() { a.frames <- event("ADDED", widget("a", "u", 11, validSpec)) }()
	began := time.Now()
	for ; time.Since(began) < time.Minute; time.Sleep(10 * time.Millisecond) {
		if _, err := i.Get(key("a")); err == nil {
			break
		}
	}
	t.Log("back after", time.Since(began))
	if a.count(false) < 2 {
		t.Error("it has not listed again")
	}
}

// The connections of an informer that has ended are closed after a while.
func TestConnectionsClose(t *testing.T) {
	t.Parallel()
	a := newAPI(t, func(int) string { return widgetList(10) })
	i, err := New[*Widget](a.config(), widgets, Options{})
	if err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	go i.RunWithContext(ctx)
	eventually(t, "sync", i.HasSynced)
	cancel()
	if a.open.Load() == 0 {
		t.Error("none was open")
	}
	time.Sleep(100 * time.Second)
	if n := a.open.Load(); n != 0 {
		t.Error(n, "are open")
	}
}
