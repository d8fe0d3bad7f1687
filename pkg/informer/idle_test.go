package informer

import (
	"testing"
	"time"
)

// The connection responds to pings, but the watch delivers nothing, not even bookmarks.
func TestSilentWatchIsReopenedWithoutARelist(t *testing.T) {
	for name, c := range map[string]struct {
		options Options
		timeout time.Duration
	}{
		"after 90 seconds by default": {Options{}, 90 * time.Second},
		"after the IdleTimeout":       {Options{IdleTimeout: 20 * time.Second}, 20 * time.Second},
	} {
		runInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec))))
			i := startWidgetInformer(t, server.config(), c.options)
			advance(c.timeout / 2)
			server.send(bookmark(11)) // restarts the timeout

			advance(c.timeout - time.Millisecond)
			server.wantRequests(watchRequest, 1)
			advance(time.Millisecond + firstBackoff) // the first attempt may still pick the closed connection
			server.wantRequests(watchRequest, 2)
			advance(c.timeout + firstBackoff)
			server.wantRequests(watchRequest, 3)
			for _, r := range server.received(watchRequest)[1:] {
				if got := r.URL.Query().Get("resourceVersion"); got != "11" {
					t.Errorf("got a watch from resourceVersion %q, want it to resume at 11", got)
				}
			}

			server.send(event("ADDED", widget("b", "v", 12, validSpec)))
			i.wantObject("b", "version 12")
			i.wantStatusError("")
			server.wantRequests(listRequest, 1)
		})
	}
}
