package informer

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// cluster is an API server with a history, whose watches break in all ways.
type cluster struct {
	mu      sync.Mutex
	objects map[string]string // by name, as JSON
	uids    map[string]string
	history []string // the event of version n+1
	changed chan struct{}
	calm    bool
	expired int
}

func (c *cluster) change(name string, fit, remove bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	version := len(c.history) + 1
	spec := invalidSpec
	if fit {
		spec = validSpec
	}
	kind := "MODIFIED"
	if c.objects[name] == "" {
		if remove {
			return
		}
		kind = "ADDED"
		c.uids[name] = fmt.Sprint("u", version)
	}
	o := widget(name, c.uids[name], version, spec)
	if c.objects[name] = o; remove {
		kind = "DELETED"
		delete(c.objects, name)
	}
	c.history = append(c.history, event(kind, o))
	close(c.changed)
	c.changed = make(chan struct{})
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	c.mu.Lock()
	if r.URL.Query().Get("watch") == "" {
		list := widgetList(len(c.history), slices.Collect(maps.Values(c.objects))...)
		c.mu.Unlock()
		fmt.Fprint(w, list)
		return
	}
	c.mu.Unlock()
	at, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	for {
		c.mu.Lock()
		news, changed, calm := c.history[at:], c.changed, c.calm
		c.mu.Unlock()
		for _, e := range news {
			switch n := rand.IntN(200); {
			case calm || n > 8:
				fmt.Fprint(w, e)
				at++
			case n == 0 && c.expired < 4:
				c.expired++
				fmt.Fprint(w, event("ERROR", `{"kind":"Status","status":"Failure","reason":"Expired","code":410}`))
				return
			case n < 3:
				fmt.Fprint(w, e[:rand.IntN(len(e))])
				return
			case n < 5:
				w.(http.Flusher).Flush()
				panic(http.ErrAbortHandler)
			}
		}
		w.(http.Flusher).Flush()
		select {
		case <-changed:
		case <-r.Context().Done():
			return
		}
	}
}

// TestChaos has objects come, go, fit and not fit, over watches that break. Readers never see an object go back, and in
// the end Get, the store and the handlers all know what the API server has.
func TestChaos(t *testing.T) {
	c := &cluster{objects: map[string]string{}, uids: map[string]string{}, changed: make(chan struct{})}
	server := httptest.NewUnstartedServer(c)
	server.EnableHTTP2 = true
	server.StartTLS()
	defer server.Close()
	defer server.CloseClientConnections()
	c.change("w0", true, false)
	i := start[*Widget](t, &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}}, widgets, Options{})
	var mu sync.Mutex
	handled := map[string]bool{}
	_, _ = i.AddTypedEventHandler(cache.TypedResourceEventHandlerFuncs[*Widget]{
		AddFunc:    func(o *Widget) { mu.Lock(); handled[o.Name] = true; mu.Unlock() },
		DeleteFunc: func(o cache.DeletedObject[*Widget]) { mu.Lock(); delete(handled, o.GetName()); mu.Unlock() },
	})
	eventually(t, "sync", i.HasSynced)
	version := func(name string) (n int) {
		o, err := i.Get(key(name))
		var bad *UndecodableError
		switch {
		case errors.As(err, &bad):
			n, _ = strconv.Atoi(bad.ResourceVersion)
			return -n
		case apierrors.IsNotFound(err):
			return 0
		}
		n, _ = strconv.Atoi(o.ResourceVersion)
		return n
	}
	done := make(chan struct{})
	var readers sync.WaitGroup
	readers.Go(func() {
		last := map[string]int{}
		for {
			select {
			case <-done:
				return
			default:
			}
			for n := range 10 {
				name := fmt.Sprint("w", n)
				v := version(name)
				if v != 0 && max(v, -v) < max(last[name], -last[name]) {
					t.Errorf("%s went from %d back to %d", name, last[name], v)
				}
				if v != 0 {
					last[name] = v
				}
			}
		}
	})
	for began := time.Now(); time.Since(began) < 12*time.Second; time.Sleep(time.Duration(rand.IntN(6)) * time.Millisecond) {
		c.change(fmt.Sprint("w", rand.IntN(10)), rand.IntN(2) == 0, rand.IntN(4) == 0)
	}
	c.mu.Lock()
	c.calm = true
	c.mu.Unlock()
	c.change("last", true, false)
	for began := time.Now(); version("last") == 0; time.Sleep(10 * time.Millisecond) {
		if time.Since(began) > 2*time.Minute {
			t.Fatal("the last change has not arrived")
		}
	}
	close(done)
	readers.Wait()
	t.Log(len(c.history), "changes,", c.expired, "lists")
	for n := range 10 {
		name := fmt.Sprint("w", n)
		eventually(t, name+" to be what the API server has", func() bool {
			v, o := version(name), c.objects[name]
			_, cached, _ := i.GetStore().GetByKey("n/" + name)
			mu.Lock()
			defer mu.Unlock()
			if handled[name] != cached || v > 0 && !cached {
				return false
			}
			if o == "" {
				return v == 0 && !cached
			}
			return strings.Contains(o, fmt.Sprintf(`"resourceVersion":"%d"`, max(v, -v)))
		})
	}
}
