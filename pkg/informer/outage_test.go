package informer

import (
	"context"
	"net"
	"net/http"
	"sync"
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
		if err := i.SyncError(); !apierrors.IsNotFound(err) {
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
		"error page":   respondWith(http.StatusOK, "<html>", watchRequest),
		"gone":         respondWith(http.StatusGone, "", watchRequest),
		"forbidden":    respondWith(http.StatusForbidden, "", watchRequest),
	} {
		runInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10)))
			server.intercept(failWatch)
			i := startWidgetInformer(t, server.config(), Options{})

			advance(outage)
			server.wantRequests(listRequest, 1+int(outage/pollInterval))
			wantGapsAtMost(t, pollInterval, "lists", server.times(listRequest))
			if i.Status().Error == "" {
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
