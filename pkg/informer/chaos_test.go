package informer

import (
	"cmp"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"
)

var chaosNames = []string{"w0", "w1", "w2", "w3", "w4", "w5", "w6", "w7", "w8", "w9"}

// TestChaos creates, deletes, breaks and fixes objects while watches fail. A reader must never see
// an older version of an object after a newer version. Whenever the informer has caught up, the
// lister, the store and an event handler must agree with the API server.
//
// The seed determines the changes and the faults, but neither client-go's jitter nor the order of goroutines.
func TestChaos(t *testing.T) {
	random := rand.New(rand.NewPCG(newSeed(t), 0))

	synctest.Test(t, func(t *testing.T) {
		server := newQuietServer(t)
		c := newChaos(server)
		c.change(chaosNames[0], validSpec, nil)

		// A consistency check would repair the faults that this test looks for.
		i := newTestInformer[*Widget](t, server.config(), widgets, Options{ConsistencyCheckInterval: 24 * time.Hour})
		var handled sync.Map // the names of the objects that exist, according to the handler
		i.addHandler(cache.TypedResourceEventHandlerFuncs[*Widget]{
			AddFunc:    func(o *Widget) { handled.Store(o.Name, true) },
			DeleteFunc: func(o cache.DeletedObject[*Widget]) { handled.Delete(o.GetName()) },
		})
		i.start()

		var reader sync.WaitGroup
		t.Cleanup(reader.Wait)
		reader.Go(func() { readDuringDeliveries(t, i, c.delivering) })

		for range ifShort(200, 1000) {
			name := chaosNames[random.IntN(len(chaosNames))]
			c.change(name, randomSpec(random), randomFault(random))
			if random.IntN(2) == 0 {
				continue // a burst of changes
			}
			advance(time.Duration(random.IntN(4000)) * time.Millisecond)
			if i.LastSyncResourceVersion() == strconv.Itoa(c.version) {
				wantSameAsServer(t, i, &handled, c)
			}
		}

		c.faults.Clear()
		advance(time.Minute + pollInterval) // the Reflector's longest backoff, and a relist that waits
		i.wantResourceVersion(strconv.Itoa(c.version))
		wantSameAsServer(t, i, &handled, c)
		t.Logf("%d lists, %d watches", len(server.received(listRequest)), len(server.received(watchRequest)))
	})
}

// readDuringDeliveries reads all objects a few times whenever the server sends something, and so races with the
// informer. A reader that never paused would stop the fake clock.
func readDuringDeliveries(t *testing.T, i testInformer[*Widget], delivering <-chan struct{}) {
	newest := map[string]int{}
	for {
		select {
		case <-t.Context().Done():
			return
		case <-delivering:
		}
		for _, name := range slices.Repeat(chaosNames, 10) {
			version, err := cachedVersion(i, name)
			switch {
			case apierrors.IsNotFound(err):
			case err != nil:
				t.Errorf("Get(%q): got the error %q, want a version or NotFound", name, err)
			case version < newest[name]:
				t.Errorf("Get(%q): got version %d, want %d or newer, which it has returned before",
					name, version, newest[name])
			default:
				newest[name] = version
			}
			runtime.Gosched()
		}
	}
}

// cachedVersion returns the resourceVersion that a lister reports, whether the object decodes or not.
func cachedVersion(i testInformer[*Widget], name string) (int, error) {
	o, err := i.get(name)
	if undecodable, ok := errors.AsType[*UndecodableError](err); ok {
		return strconv.Atoi(undecodable.ResourceVersion)
	}
	if err != nil {
		return 0, err
	}
	return strconv.Atoi(o.ResourceVersion)
}

func wantSameAsServer(t *testing.T, i testInformer[*Widget], handled *sync.Map, c *chaos) {
	t.Helper()
	for _, name := range chaosNames {
		i.wantObject(name, cmp.Or(c.objects[name].description, notFound))
		// An undecodable object counts as in the store if it has a last good version.
		_, inStore, _ := i.GetStore().GetByKey(key(name).String())
		if _, inHandler := handled.Load(name); inHandler != inStore {
			t.Fatalf("%s exists according to the handler: got %t, want %t as in the store", name, inHandler, inStore)
		}
	}
}

func randomSpec(random *rand.Rand) string {
	switch percent := random.IntN(100); {
	case percent < 25:
		return deleted
	case percent < 60:
		return invalidSpec
	}
	return validSpec
}

// fault replaces an event in the first watch that reaches the event. That watch then ends, and the
// event is delivered later.
type fault func(w http.ResponseWriter, frame string)

// randomFault usually returns nil, which means no fault.
func randomFault(random *rand.Rand) fault {
	switch percent := random.IntN(100); {
	case percent < 1:
		return func(w http.ResponseWriter, _ string) { fmt.Fprint(w, expiredEvent) }
	case percent < 3:
		cut := random.Int()
		return func(w http.ResponseWriter, frame string) { fmt.Fprint(w, frame[:cut%len(frame)]) }
	case percent < 5:
		return func(http.ResponseWriter, string) { panic(http.ErrAbortHandler) } // resets the HTTP/2 stream
	}
	return nil
}

// chaos changes the Widgets of a server, and injects faults into the server's watches.
type chaos struct {
	server     *busyServer
	delivering chan struct{} // signals that a list or an event is on its way
	faults     sync.Map      // the faults that no watch has reached yet, by resourceVersion

	// Only the test's goroutine uses these fields.
	objects map[string]chaosObject
	version int
}

type chaosObject struct {
	uid, spec   string
	description string // what testInformer.describe must return
}

func newChaos(server *busyServer) *chaos {
	c := &chaos{server: server, delivering: make(chan struct{}, 1), objects: map[string]chaosObject{}}
	server.sendEvent = c.sendEvent
	server.intercept(func(w http.ResponseWriter, r *http.Request) bool {
		server.serve(w, r)
		c.flush(w)
		return true
	})
	return c
}

// deleted is a special spec. Passing it to change deletes the object.
const deleted = ""

func (c *chaos) change(name, spec string, f fault) {
	o, exists := c.objects[name]
	if spec == deleted && !exists {
		return
	}
	c.version++
	if f != nil {
		c.faults.Store(c.version, f)
	}
	if spec == deleted {
		c.server.write(change{name: name, uid: o.uid, spec: o.spec, isDeleted: true})
		delete(c.objects, name)
		return
	}
	uid := cmp.Or(o.uid, fmt.Sprint("u", c.version))
	description := c.server.write(change{name: name, uid: uid, spec: spec, isCreated: !exists})
	if spec == invalidSpec {
		description = "undecodable " + description
	}
	c.objects[name] = chaosObject{uid: uid, spec: spec, description: description}
}

func (c *chaos) sendEvent(w http.ResponseWriter, version int, frame string) bool {
	if f, hasFault := c.faults.LoadAndDelete(version); hasFault {
		f.(fault)(w, frame)
		return false
	}
	fmt.Fprint(w, frame)
	c.flush(w)
	return true
}

// flush sends what was written to a response, and wakes the reader.
func (c *chaos) flush(w http.ResponseWriter) {
	w.(http.Flusher).Flush()
	select {
	case c.delivering <- struct{}{}:
	default: // a signal is pending
	}
}
