package informer

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"time"
)

// poison has each request over the first connection wait for ever, as behind a load balancer that has lost its backend:
// HTTP/2 pings are answered.
func (a *api) poison(from func(r *http.Request) bool) {
	var mu sync.Mutex
	dead := map[string]bool{}
	a.status = func(r *http.Request) (int, string) {
		mu.Lock()
		if len(dead) == 0 && from(r) {
			dead[r.RemoteAddr] = true
		}
		hangs := dead[r.RemoteAddr]
		mu.Unlock()
		if hangs {
			<-r.Context().Done()
			return 500, ""
		}
		return 0, ""
	}
}

func TestConnectionDead(t *testing.T) {
	for name, from := range map[string]func(*http.Request) bool{
		"at the first list":  func(r *http.Request) bool { return true },
		"at the first watch": func(r *http.Request) bool { return r.URL.Query().Get("watch") != "" },
	} {
		t.Run(name, func(t *testing.T) {
			a := newAPI(t, func(int) string { return widgetList(10) })
			a.poison(from)
			began := time.Now()
			i := start[*Widget](t, a.config(), widgets, Options{IdleTimeout: 2 * time.Second})
			eventually(t, "sync", i.HasSynced)
			go func() { a.frames <- event("ADDED", widget("a", "u", 11, validSpec)) }()
			eventually(t, "event", func() bool { _, err := i.Get(key("a")); return err == nil })
			t.Log(time.Since(began), a.count(false), "lists", a.count(true), "watches")
		})
	}
}

// A watch that delivers nothing, not even bookmarks, is opened again from where it had got to, and nothing is listed.
func TestSilentWatch(t *testing.T) {
	a := newAPI(t, func(int) string { return widgetList(10) })
	i := start[*Widget](t, a.config(), widgets, Options{IdleTimeout: 2 * time.Second})
	eventually(t, "sync", i.HasSynced)
	eventually(t, "the third watch", func() bool { return a.count(true) == 3 })
	a.frames <- event("ADDED", widget("a", "u", 11, validSpec))
	eventually(t, "event", func() bool { _, err := i.Get(key("a")); return err == nil })
	if n := a.relists(); n != 1 {
		t.Error(n, "lists")
	}
	if err := i.requestErr(); err != nil {
		t.Error(err)
	}
}

// relists counts the lists that are not consistency checks.
func (a *api) relists() (n int) {
	a.mu.Lock()
	defer a.mu.Unlock()
	for _, r := range a.requests {
		if !r.URL.Query().Has("watch") && !strings.Contains(r.Header.Get("Accept"), "as=") {
			n++
		}
	}
	return n
}
