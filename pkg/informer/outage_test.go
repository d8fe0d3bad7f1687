package informer

import (
	"context"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// outage is long enough for every backoff to reach its cap.
const outage = 10 * time.Minute

func TestMissingCRDIsNoticedSoonAfterItsInstallation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		const status = `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"NotFound","message":"no CRD","code":404}`
		server.intercept(respondWith(http.StatusNotFound, status, listRequest))
		i := startWidgetInformer(t, server.config(), Options{})

		advance(outage)
		wantGapsAtMost(t, maxRetryDelay, "lists", server.times(listRequest))
		if err := i.syncError(); !apierrors.IsNotFound(err) {
			t.Errorf("got the sync error %v, want NotFound", err)
		}

		server.intercept(nil)
		advance(maxRetryDelay)
		i.wantSynced()
	})
}

func TestListsContinueWhileNoWatchCanBeOpened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		server.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if kindOf(r) == watchRequest {
				panic(http.ErrAbortHandler) // resets the stream
			}
			return false
		})
		startWidgetInformer(t, server.config(), Options{})

		advance(outage)
		lists := server.times(listRequest)
		if got, want := len(lists), int(outage/time.Minute); got < want {
			t.Errorf("got %d lists in %v, want at least %d", got, outage, want)
		}
		// The watch is retried for up to 30 seconds. With unlucky jitter, the Reflector's backoff then adds almost a minute.
		wantGapsAtMost(t, maxRetryDelay+time.Minute, "lists", lists)
	})
}

// The relist is needed because etcd may have been restored from a backup during the outage.
func TestInformerRetriesAndRelistsAfterRefusedConnections(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		down := time.Now().Add(time.Minute)
		up := down.Add(outage)
		var mu sync.Mutex
		var refused []time.Time
		config := server.config()
		config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
			if now := time.Now(); now.Before(down) || now.After(up) {
				return server.network.dial(ctx, network, address)
			}
			mu.Lock()
			defer mu.Unlock()
			refused = append(refused, time.Now())
			return nil, errConnectionRefused
		}
		// Consistency checks connect too, and would fill the gaps between the retries.
		i := startWidgetInformer(t, config, Options{ConsistencyCheckInterval: 24 * time.Hour})
		i.wantSynced()

		advance(time.Until(down))
		server.server.CloseClientConnections()
		advance(time.Until(up))
		mu.Lock()
		attempts := refused
		mu.Unlock()
		wantGapsAtMost(t, maxRetryDelay, "attempts to connect", attempts)

		advance(maxRetryDelay)
		server.wantRequests(listRequest, 2)
		server.send(event("ADDED", widget("a", "u", 11, validSpec)))
		i.wantObject("a", "version 11")
	})
}

func TestRelistsAreSteadyAndReportedWhileWatchesFail(t *testing.T) {
	for name, failWatch := range map[string]interceptor{
		"ends at once": respondWith(http.StatusOK, "", watchRequest),
		"error event":  respondWith(http.StatusOK, expiredEvent, watchRequest),
		"ends after a second": func(_ http.ResponseWriter, r *http.Request) bool {
			if kindOf(r) == watchRequest {
				select {
				case <-r.Context().Done():
				case <-time.After(1200 * time.Millisecond):
				}
			}
			return kindOf(r) == watchRequest
		},
		"error page": respondWith(http.StatusOK, "<html>", watchRequest),
		"gone":       respondWith(http.StatusGone, "", watchRequest),
		"forbidden":  respondWith(http.StatusForbidden, "", watchRequest),
	} {
		runInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10)))
			server.intercept(failWatch)
			i := startWidgetInformer(t, server.config(), Options{})

			advance(outage)
			if got, limit := len(server.received(listRequest)), 2+int(outage/pollInterval); got > limit {
				t.Errorf("got %d lists, want at most %d", got, limit)
			}
			wantGapsAtMost(t, pollInterval, "lists", server.times(listRequest))
			if i.Status().Err == nil {
				t.Error("got no status error, want the cache reported as stale")
			}
		})
	}
}

func TestFailingWatchesAreReportedEvenIfListsAreSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		server.intercept(func(_ http.ResponseWriter, r *http.Request) bool {
			if kindOf(r) == watchRequest {
				return true // it ends at once
			}
			select {
			case <-r.Context().Done():
			case <-time.After(pollInterval + time.Second):
			}
			return false
		})
		i := startWidgetInformer(t, server.config(), Options{})

		advance(3 * time.Minute)
		i.wantStatusError(missesEvents)
	})
}

// An API server whose watch cache cannot start rejects each watch with a 429, and still serves lists.
func TestRelistsTakeThePlaceOfThrottledWatches(t *testing.T) {
	throttledEvent := event("ERROR", `{"kind":"Status","status":"Failure","reason":"TooManyRequests","code":429}`)
	for name, c := range map[string]struct {
		throttle interceptor
		minGap   time.Duration
	}{
		"as the response": {respondWith(http.StatusTooManyRequests, "", watchRequest), 45 * time.Second},
		"as an event":     {respondWith(http.StatusOK, throttledEvent, watchRequest), pollInterval},
	} {
		runInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10)))
			server.intercept(c.throttle)
			i := startWidgetInformer(t, server.config(), Options{})

			advance(time.Hour)
			lists := server.times(listRequest)
			wantGapsAtMost(t, 2*time.Minute, "lists", lists)
			if got, limit := len(lists), 1+int(time.Hour/c.minGap); got > limit {
				t.Errorf("got %d lists, want at most %d", got, limit)
			}
			if i.Status().Err == nil {
				t.Error("got no status error, want the cache reported as stale")
			}
		})
	}
}

func TestBrieflyThrottledWatchesCauseNoRelist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		server.intercept(respondWith(http.StatusTooManyRequests, "", watchRequest))
		i := startWidgetInformer(t, server.config(), Options{})

		advance(29 * time.Second)
		server.intercept(nil)
		advance(outage)

		server.wantRequests(listRequest, 1)
		i.wantStatusError("")
	})
}

func TestResourceWithoutWatchesIsPolledAndNotReported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		server.intercept(respondWith(http.StatusMethodNotAllowed, "", watchRequest))
		i := startWidgetInformer(t, server.config(), Options{})

		for range outage / time.Second {
			advance(time.Second)
			i.wantStatusError("")
		}
		wantGapsAtMost(t, time.Minute, "lists", server.times(listRequest))
	})
}

func TestFailedPollForAMissingCRDStopsNothing(t *testing.T) {
	for name, fail := range map[string]func(http.ResponseWriter){
		"429":          func(w http.ResponseWriter) { w.WriteHeader(http.StatusTooManyRequests) },
		"401":          func(w http.ResponseWriter) { w.WriteHeader(http.StatusUnauthorized) },
		"500":          func(w http.ResponseWriter) { w.WriteHeader(http.StatusInternalServerError) },
		"stream reset": func(http.ResponseWriter) { panic(http.ErrAbortHandler) },
	} {
		runInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, nil)
			var failures atomic.Int32 // the number of lists that will still fail
			server.intercept(func(w http.ResponseWriter, r *http.Request) bool {
				if kindOf(r) == listRequest && failures.Add(-1) >= 0 {
					fail(w)
				} else {
					w.WriteHeader(http.StatusNotFound)
				}
				return true
			})
			i := startWidgetInformer(t, server.config(), Options{Optional: true})
			advance(outage)

			failures.Store(1)
			for range 120 {
				advance(time.Second)
				i.wantConfirmed(true)
				i.wantStatusError("")
			}

			// The CRD may have been installed by now, so this is reported.
			failures.Store(1000)
			advance(outage)
			i.wantConfirmed(true)
			if i.Status().Err == nil {
				t.Error("got no status error after 10 minutes of failed polls, want one")
			}
		})
	}
}
