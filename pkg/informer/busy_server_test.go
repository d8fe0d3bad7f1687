package informer

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"
)

// busyServer is a fakeServer that keeps a history of Widgets, and replays it to its watches. Unlike a simulatedServer, it
// has no watch cache: it sends no bookmarks, and a watch can start at any resourceVersion.
type busyServer struct {
	*fakeServer
	// sendEvent writes the event of a resourceVersion to a watch. If it returns false, the watch ends.
	sendEvent func(w http.ResponseWriter, version int, frame string) bool

	mu      sync.Mutex
	history []change // the resourceVersion of a change is its index plus 1
	faults  busyFaults
}

type change struct {
	name, uid, spec              string // the default UID is the name, and the default spec is empty
	isCreated, isDeleted, isLost bool
	at                           time.Time
}

// widget returns the changed Widget as JSON.
func (c change) widget(version int) string {
	return widget(c.name, cmp.Or(c.uid, c.name), version, cmp.Or(c.spec, "{}"))
}

func (c change) eventType() string {
	switch {
	case c.isCreated:
		return "ADDED"
	case c.isDeleted:
		return "DELETED"
	}
	return "MODIFIED"
}

type busyFaults struct {
	isQuiet      bool          // no Widget changes
	rejects      bool          // new requests get a 429
	watchDelay   time.Duration // applies to the events of a watch, and to its end
	listDuration time.Duration // of a metadata list
	frozenAt     time.Time     // the watches that were opened earlier are silent
	expiredAt    time.Time     // the watches that were opened earlier end with 410 Gone
	deadAddress  string        // the connection of this client address responds only to pings
}

// changeInterval is the time between two changes, and the resolution of the watches.
const changeInterval = 250 * time.Millisecond

// newQuietServer starts without Widgets, and makes no changes of its own.
func newQuietServer(t *testing.T) *busyServer {
	s := &busyServer{fakeServer: newFakeServer(t, nil)}
	s.sendEvent = func(w http.ResponseWriter, _ int, frame string) bool {
		fmt.Fprint(w, frame)
		return true
	}
	s.intercept(s.serve)
	return s
}

// newBusyServer starts with the given number of Widgets that never change. It then keeps creating,
// updating and deleting other Widgets.
func newBusyServer(t *testing.T, objects int) *busyServer {
	s := newQuietServer(t)
	for n := range objects {
		s.write(change{name: fmt.Sprint("still-", n)})
	}
	go func() {
		for n := 0; sleepUnlessDone(t.Context(), changeInterval); n++ {
			if _, faults := s.state(); !faults.isQuiet {
				s.write(change{name: fmt.Sprint("busy-", n/4), isDeleted: n%4 == 3})
			}
		}
	}()
	return s
}

func sleepUnlessDone(ctx context.Context, d time.Duration) bool {
	if d <= 0 {
		return ctx.Err() == nil // see "Simulations" in test/README.md
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func (s *busyServer) state() ([]change, busyFaults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.history, s.faults
}

func (s *busyServer) inject(faults busyFaults) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.faults = faults
}

// write makes a change, and returns what testInformer.describe says once the change is cached.
func (s *busyServer) write(c change) string {
	s.mu.Lock()
	defer s.mu.Unlock()
	c.at = time.Now()
	s.history = append(s.history, c)
	return fmt.Sprint("version ", len(s.history))
}

// restore undoes the given number of changes, as a restore of etcd does.
func (s *busyServer) restore(changes int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.history = slices.Clone(s.history[:len(s.history)-changes])
}

func (s *busyServer) serve(w http.ResponseWriter, r *http.Request) bool {
	history, faults := s.state()
	switch {
	case r.RemoteAddr == faults.deadAddress:
		<-r.Context().Done()
	case faults.rejects:
		w.WriteHeader(http.StatusTooManyRequests)
	case kindOf(r) == watchRequest:
		s.replay(w, r)
	case kindOf(r) == probeRequest:
		fmt.Fprint(w, widgetList(len(history)))
	default:
		for start := time.Now(); time.Since(start) < faults.listDuration && sleepUnlessDone(r.Context(), time.Second); {
			fmt.Fprint(w, " ")
			w.(http.Flusher).Flush()
		}
		items := map[string]string{}
		for n, c := range history {
			if items[c.name] = c.widget(n + 1); c.isDeleted {
				delete(items, c.name)
			}
		}
		fmt.Fprint(w, widgetList(len(history), slices.Sorted(maps.Values(items))...))
	}
	return true
}

func (s *busyServer) replay(w http.ResponseWriter, r *http.Request) {
	version, _ := strconv.Atoi(r.URL.Query().Get("resourceVersion"))
	timeout, _ := time.ParseDuration(r.URL.Query().Get("timeoutSeconds") + "s")
	w.(http.Flusher).Flush()
	for opened := time.Now(); sleepUnlessDone(r.Context(), changeInterval); w.(http.Flusher).Flush() {
		history, faults := s.state()
		if opened.Before(faults.expiredAt) {
			fmt.Fprint(w, event("ERROR", `{"apiVersion":"v1","kind":"Status","status":"Failure","reason":"Expired","code":410}`))
			return
		}
		sent := time.Now().Add(-faults.watchDelay) // what the server sent at that time arrives now
		if opened.Before(faults.frozenAt) || r.RemoteAddr == faults.deadAddress || sent.Before(opened) {
			continue
		}
		for ; version < len(history) && !history[version].at.After(sent); version++ {
			c := history[version]
			if !c.isLost && !s.sendEvent(w, version+1, event(c.eventType(), c.widget(version+1))) {
				return
			}
		}
		if sent.Sub(opened) >= timeout {
			return
		}
	}
}

// connections returns the client addresses of the watches so far, without repetitions.
func (s *busyServer) connections() (addresses []string) {
	for _, r := range s.received(watchRequest) {
		addresses = append(addresses, r.RemoteAddr)
	}
	return slices.Compact(addresses)
}
