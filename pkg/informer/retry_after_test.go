package informer

import (
	"fmt"
	"net/http"
	"slices"
	"testing"
	"testing/synctest"
	"time"
)

// throttle responds as API Priority and Fairness does, which asks for a delay of 1 to 32 seconds.
func throttle(w http.ResponseWriter, seconds int) {
	w.Header().Set("Retry-After", fmt.Sprint(seconds))
	http.Error(w, "Too many requests", http.StatusTooManyRequests)
}

func TestRetryAfterIsHonored(t *testing.T) {
	for kind, want := range map[requestKind]time.Duration{
		listRequest: 32 * time.Second, watchRequest: 32 * time.Second, probeRequest: 32 * time.Second,
		metadataListRequest: checkInterval * 5 / 6, // a check gives up until its next turn
	} {
		runInBubble(t, string(kind), func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10)))
			server.intercept(func(w http.ResponseWriter, r *http.Request) bool {
				if kindOf(r) == kind {
					throttle(w, 32)
				}
				return kindOf(r) == kind
			})
			startWidgetInformer(t, server.config(), Options{})

			advance(20 * time.Minute)

			times := server.times(kind)
			if len(times) < 3 {
				t.Errorf("got %d requests, want at least 3", len(times))
			}
			for n := 1; n < len(times); n++ {
				if gap := times[n].Sub(times[n-1]); gap < want {
					t.Fatalf("got a gap of %v before request %d, want at least %v", gap, n, want)
				}
			}
		})
	}
}

// After some rejected watches, the informer sends a small list to learn whether a relist would work.
func TestListBetweenThrottledWatchesHonorsRetryAfter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		server.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			if kindOf(r) != listRequest {
				throttle(w, 7)
			}
			return kindOf(r) != listRequest
		})
		startWidgetInformer(t, server.config(), Options{})

		advance(59 * time.Second) // the regular probes start after a minute

		times := slices.SortedFunc(slices.Values(slices.Concat(server.times(watchRequest), server.times(probeRequest))), time.Time.Compare)
		if len(server.times(probeRequest)) == 0 {
			t.Error("got no small list, want at least one")
		}
		for n := 1; n < len(times); n++ {
			if gap := times[n].Sub(times[n-1]); gap < 7*time.Second {
				t.Errorf("got a gap of %v before request %d, want at least 7s", gap, n)
			}
		}
	})
}

func TestRetryAfterOfAServerErrorIsHonoredAndNoMore(t *testing.T) {
	for _, test := range []struct {
		failing, counted requestKind
		retryAfter       string
		want             int // within 100 seconds
	}{
		{watchRequest, listRequest, "60", 2},
		{probeRequest, probeRequest, "1", 3}, // after 60, 75 and 90 seconds
		{probeRequest, probeRequest, "60", 1},
	} {
		runInBubble(t, fmt.Sprint(test.failing, " ", test.retryAfter), func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10)))
			server.intercept(func(w http.ResponseWriter, r *http.Request) bool {
				if kindOf(r) == test.failing {
					w.Header().Set("Retry-After", test.retryAfter)
					w.WriteHeader(http.StatusServiceUnavailable)
				}
				return kindOf(r) == test.failing
			})
			startWidgetInformer(t, server.config(), Options{})

			advance(100 * time.Second)

			server.wantRequests(test.counted, test.want)
		})
	}
}

func TestOverloadGetsAtMostTwiceTheRequestsOfClientGo(t *testing.T) {
	for _, retryAfter := range []int{1, 8, 32} {
		for when, start := range map[string]time.Duration{"from the start": 0, "after the first sync": 2 * time.Minute} {
			requestsOf := func(library string) (count int) {
				synctest.Test(t, func(t *testing.T) {
					server := newSimulatedServer(t, true)
					go server.notifyProgress()
					server.retryAfter = retryAfter
					server.setFault(lastingFault{isOverloaded: start == 0})
					for range 20 {
						go newInformerOf(t, library, server.config()).RunWithContext(withoutLog(t.Context()))
					}
					time.Sleep(start)
					server.setFault(lastingFault{isOverloaded: true})
					earlier := len(server.received(allRequests...))
					advance(10 * time.Minute)
					count = len(server.received(allRequests...)) - earlier
				})
				return count
			}

			got, peer := requestsOf(ours), requestsOf(clientGo)

			t.Logf("Retry-After: %d, %s: %d requests, and %d with client-go", retryAfter, when, got, peer)
			if got > 2*peer {
				t.Errorf("Retry-After: %d, %s: got %d requests, want at most twice client-go's %d", retryAfter, when, got, peer)
			}
		}
	}
}
