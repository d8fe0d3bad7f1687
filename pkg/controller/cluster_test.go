package controller

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// requestTime is how long a write to a cluster takes.
const requestTime = 5 * time.Millisecond

// cluster simulates the ConfigMaps in the namespace "n" and one watch on them. It runs on a fake
// clock, so that a test can follow a loop for minutes. test/e2e/controller tests loops on a real
// API server.
type cluster struct {
	mu       sync.Mutex
	version  int
	objects  map[string]*corev1.ConfigMap
	cache    map[string]*corev1.ConfigMap // The objects as the watch has delivered them.
	handlers []cache.ResourceEventHandler
	lag      time.Duration // how late the watch delivers events
	events   chan watchEvent
}

type watchEvent struct {
	before, after *corev1.ConfigMap
	due           time.Time
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{
		objects: map[string]*corev1.ConfigMap{},
		cache:   map[string]*corev1.ConfigMap{},
		events:  make(chan watchEvent, 100_000),
	}
	go func() {
		for {
			select {
			case <-t.Context().Done():
				return
			case e := <-c.events:
				if sleep(t.Context(), time.Until(e.due)) {
					c.deliver(e)
				}
			}
		}
	}()
	return c
}

func sleep(ctx context.Context, d time.Duration) bool {
	// Do not start a timer that is already due. With -race, Go 1.26 can crash when two goroutines
	// of a synctest bubble receive from such timers at the same time.
	if d <= 0 {
		return ctx.Err() == nil
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func (c *cluster) deliver(e watchEvent) {
	c.mu.Lock()
	c.cache[cmp.Or(e.after, e.before).Name] = e.after
	handlers := slices.Clone(c.handlers)
	c.mu.Unlock()
	for _, h := range handlers {
		switch {
		case e.before == nil:
			h.OnAdd(e.after, false)
		case e.after == nil:
			h.OnDelete(e.before)
		default:
			h.OnUpdate(e.before, e.after)
		}
	}
}

func (c *cluster) watch(h cache.ResourceEventHandler) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.handlers = append(c.handlers, h)
}

func (c *cluster) setLag(lag time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lag = lag
}

// get returns a value of a ConfigMap as a live read would, or "" if there is no such value.
func (c *cluster) get(name, field string) string { return c.lookUp(c.objects, name, field) }

// getCached returns a value of a ConfigMap as a lister would, or "" if there is no such value.
func (c *cluster) getCached(name, field string) string { return c.lookUp(c.cache, name, field) }

func (c *cluster) lookUp(objects map[string]*corev1.ConfigMap, name, field string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if o := objects[name]; o != nil {
		return o.Data[field]
	}
	return ""
}

// set simulates a user's write to a ConfigMap, and creates the ConfigMap if necessary. Like the API
// server, it ignores a write that changes nothing.
func (c *cluster) set(name, field string, value any) *corev1.ConfigMap {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.objects[name]
	if before != nil && before.Data[field] == fmt.Sprint(value) {
		return before
	}
	c.version++
	after := &corev1.ConfigMap{Data: map[string]string{}}
	after.ObjectMeta = metav1.ObjectMeta{Namespace: "n", Name: name, UID: types.UID(fmt.Sprint("uid-", c.version))}
	if before != nil {
		after.UID = before.UID
		maps.Copy(after.Data, before.Data)
	}
	after.Data[field], after.ResourceVersion = fmt.Sprint(value), strconv.Itoa(c.version)
	c.objects[name] = after
	c.events <- watchEvent{before, after, time.Now().Add(c.lag)}
	return after
}

func (c *cluster) delete(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if before := c.objects[name]; before != nil {
		delete(c.objects, name)
		c.events <- watchEvent{before: before, due: time.Now().Add(c.lag)}
	}
}

// write is like set, but sends the change as a request of the reconcile.
func (c *cluster) write(ctx context.Context, name, field string, value any) {
	send(ctx, http.MethodPatch, name, fmt.Sprintf(`{"data": {%q: "%v"}}`, field, value), func() any { return c.set(name, field, value) })
}

// remove is like delete, but sends the deletion as a request of the reconcile.
func (c *cluster) remove(ctx context.Context, name string) {
	send(ctx, http.MethodDelete, name, "", func() any {
		c.delete(name)
		return metav1.Status{}
	})
}

// send passes a request through RecordWrites. serve runs halfway through requestTime and returns
// the response, so the watch may deliver the change before the response arrives.
func send(ctx context.Context, method, name, body string, serve func() any) {
	server := roundtrip.Func(func(*http.Request) (*http.Response, error) {
		time.Sleep(requestTime / 2)
		result, err := json.Marshal(serve())
		time.Sleep(requestTime / 2)
		header := http.Header{"Content-Type": {"application/json"}}
		return &http.Response{StatusCode: http.StatusOK, Header: header, Body: io.NopCloser(bytes.NewReader(result))}, err
	})
	request, err := http.NewRequestWithContext(ctx, method, "/api/v1/namespaces/n/configmaps/"+name, strings.NewReader(body))
	if err == nil {
		_, err = RecordWrites(server).RoundTrip(request)
	}
	if err != nil {
		panic(err)
	}
}

// ensure calls write, unless the ConfigMap already contains the value.
func (c *cluster) ensure(ctx context.Context, name, field string, value any) {
	if c.get(name, field) != fmt.Sprint(value) {
		c.write(ctx, name, field, value)
	}
}
