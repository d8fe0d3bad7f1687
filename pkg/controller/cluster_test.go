package controller

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
)

// requestTime is how long a write to a cluster takes.
const requestTime = 5 * time.Millisecond

// cluster has ConfigMaps in the namespace "n", and one watch of them, on a fake clock. It lets a test follow a loop for minutes.
// hack/system has loops on a real API server.
type cluster struct {
	mu       sync.Mutex
	version  int
	objects  map[string]*corev1.ConfigMap
	handlers []cache.ResourceEventHandler
	lag      time.Duration // of the watch
	events   chan watchEvent
}

type watchEvent struct {
	before, after *corev1.ConfigMap
	due           time.Time
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{objects: map[string]*corev1.ConfigMap{}, events: make(chan watchEvent, 100_000)}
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
	if d <= 0 { // with -race, Go 1.26 can crash when two goroutines of a bubble receive at once from timers that are already due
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

// get returns a value of a ConfigMap, or "".
func (c *cluster) get(name, field string) string {
	c.mu.Lock()
	defer c.mu.Unlock()
	if o := c.objects[name]; o != nil {
		return o.Data[field]
	}
	return ""
}

// set is the write of a user. It creates the ConfigMap if necessary. Like the API server, it drops a write that changes nothing.
func (c *cluster) set(name, field string, value any) (_ *corev1.ConfigMap, isCreated bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before := c.objects[name]
	if before != nil && before.Data[field] == fmt.Sprint(value) {
		return before, false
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
	return after, before == nil
}

func (c *cluster) delete(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if before := c.objects[name]; before != nil {
		delete(c.objects, name)
		c.events <- watchEvent{before: before, due: time.Now().Add(c.lag)}
	}
}

// write is set for a reconcile. The watch may deliver it before the response arrives.
func (c *cluster) write(ctx context.Context, name, field string, value any) {
	server := roundTripperFunc(func(*http.Request) (*http.Response, error) {
		time.Sleep(requestTime / 2)
		o, isCreated := c.set(name, field, value)
		time.Sleep(requestTime / 2)
		body, err := json.Marshal(o)
		response := &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(body))}
		response.Header = http.Header{"Content-Type": {"application/json"}}
		if isCreated {
			response.StatusCode = http.StatusCreated
		}
		return response, err
	})
	patch := fmt.Appendf(nil, `{"data": {%q: "%v"}}`, field, value)
	request, err := http.NewRequestWithContext(ctx, http.MethodPatch, "/api/v1/namespaces/n/configmaps/"+name, bytes.NewReader(patch))
	if err == nil {
		_, err = RecordWrites(server).RoundTrip(request)
	}
	if err != nil {
		panic(err)
	}
}

// ensure is write, unless the value is there already.
func (c *cluster) ensure(ctx context.Context, name, field string, value any) {
	if c.get(name, field) != fmt.Sprint(value) {
		c.write(ctx, name, field, value)
	}
}

type roundTripperFunc func(*http.Request) (*http.Response, error)

func (f roundTripperFunc) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
