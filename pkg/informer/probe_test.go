package informer

import (
	"fmt"
	"math"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// A quiet cache whose bookmarks advance sends no probes. The tests in this file assert that probes
// are still sent when they are needed.

// startWithSlowProbe returns a quiet informer whose latest probe has just taken the given time.
// Later requests are fast.
func startWithSlowProbe(t *testing.T, took time.Duration) (*simulatedServer, testInformer[*Widget]) {
	server := newSimulatedServer(t, true)
	go server.notifyProgress()
	i := startWidgetInformer(t, server.config(), Options{})
	advance(time.Second)

	start := time.Now()
	server.setFault(lastingFault{readDelay: took})
	server.write() // causes probes, which time out until their timeout has grown
	for time.Since(start) < 10*time.Minute {
		advance(time.Second)
		if _, isSeenByProbe := i.source.client.Connection.MadeBy("1", start); isSeenByProbe {
			server.setFault(lastingFault{})
			return server, i
		}
	}
	t.Fatal("got no response to a probe within 10 minutes, want one")
	return nil, i
}

func TestReportOfASlowProbeEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, i := startWithSlowProbe(t, 35*time.Second)
		i.wantStatusError("a small read took 35s, so the watch can be that far behind")

		advance(61 * time.Second)
		i.wantStatusError("")

		probes := len(server.received(probeRequest))
		advance(time.Hour)
		server.wantRequests(probeRequest, probes)
	})
}

func TestSlowServerGetsAtMostOneProbeAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, _ := startWithSlowProbe(t, 3*time.Second)
		server.setFault(lastingFault{readDelay: 3 * time.Second})
		before := len(server.received(probeRequest))

		advance(time.Hour)

		if got := len(server.received(probeRequest)) - before; got > 60 {
			t.Errorf("got %d probes in a quiet hour, want at most 60", got)
		}
	})
}

// The timeout of a probe grows with the duration of the previous probe.
func TestEarlierSlowProbeDoesNotDelayLeavingAServerWithoutEtcd(t *testing.T) {
	for phase := time.Duration(0); phase < time.Minute; phase += 10 * time.Second {
		testapi.RunInBubble(t, fmt.Sprint("phase ", phase), func(t *testing.T) {
			server, _ := startWithSlowProbe(t, 25*time.Second)
			advance(10*time.Minute + phase)
			connections := server.network.lastPort.Load()

			server.loseEtcd()
			advance(150 * time.Second)

			if server.network.lastPort.Load() == connections {
				t.Error("got no new connection after 150 seconds, want one")
			}
		})
	}
}

// wantReportWithin fails the test unless the informer reports its cache as stale within the given
// time.
func wantReportWithin(t *testing.T, i *Informer, limit time.Duration) {
	t.Helper()
	for start := time.Now(); i.Status().Err == nil; advance(time.Second) {
		if time.Since(start) >= limit {
			t.Fatalf("got no status error within %v, want the cache reported as stale", limit)
		}
	}
}

// After a GOAWAY, the watches of two namespaces can be on different API servers. If both lose etcd,
// their bookmarks stop at different resourceVersions.
func TestAlternatingBookmarksDoNotReplaceProbes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		i := startWidgetInformer(t, server.config(), Options{})
		loseEtcd(server, true)

		go func() {
			for n := 0; sleepUnlessDone(t.Context(), 20*time.Second); n++ {
				select {
				case server.frames <- bookmark(11 + n%2):
				default: // no watch is open
				}
			}
		}()

		wantReportWithin(t, i.Informer, 40*time.Second+195*time.Second) // the second bookmark is the last that advances
	})
}

func TestBookmarksReplaceProbesAgainAfterARestore(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newSimulatedServer(t, true)
		server.locked(func() { server.etcdRevision = 1_000_000 })
		go server.notifyProgress()
		startWidgetInformer(t, server.config(), Options{})
		advance(3 * time.Minute)

		server.locked(func() { server.etcdRevision, server.cacheRevision = 1, 1 })
		advance(15 * time.Minute)

		probes := len(server.received(probeRequest))
		advance(time.Hour)
		server.wantRequests(probeRequest, probes)
	})
}

// The API server can respond with 403 without etcd. A 403 in one namespace must therefore not reset
// the count of failed probes, which all namespaces of a connection share.
func TestForbiddenNamespaceDoesNotHideALostEtcd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newSimulatedServer(t, true)
		go server.notifyProgress()
		server.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if strings.Contains(r.URL.Path, "/namespaces/restricted/") {
				w.WriteHeader(http.StatusForbidden)
				return true
			}
			return server.serve(w, r)
		})
		informers, err := NewForNamespaces(server.config(), &Widget{}, widgets, []string{"n", "restricted"}, Options{})
		if err != nil {
			t.Fatal(err)
		}
		permitted, forbidden := testInformer[*Widget]{informers[0], t}, informers[1]
		forbidden.Start(withoutLog(t.Context()))
		advance(7 * time.Second)
		permitted.start()
		advance(10 * time.Minute)
		permitted.wantStatusError("")

		// All API servers lose etcd, so a new connection does not help.
		server.locked(func() {
			server.lastPortWithoutEtcd = math.MaxInt
			server.revisionWithoutEtcd = server.cacheRevision
		})

		wantReportWithin(t, permitted.Informer, 195*time.Second)
		if err := permitted.Status().Err; !strings.Contains(err.Error(), "cannot serve consistent reads") {
			t.Errorf("got the status error %q, want the error of the probes", err)
		}
	})
}

// Deleting a CRD deletes its objects. Each deletion causes a probe, and that probe gets a 404.
func TestProbesSlowDownAfterTheCRDIsDeleted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u", 10, "{}"))))
		startWidgetInformer(t, server.config(), Options{Optional: true})
		server.intercept(respondWith(http.StatusNotFound, "", allRequests...))
		server.send(event("DELETED", widget("a", "u", 11, "{}")), endOfWatch)
		advance(time.Minute)
		before := len(server.received(probeRequest))

		advance(10 * time.Minute)

		server.wantRequests(probeRequest, before+10)
	})
}
