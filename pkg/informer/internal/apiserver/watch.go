package apiserver

import (
	"bufio"
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"net"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

const (
	// minWatchDuration is how long a watch without events must last to show that watches work.
	minWatchDuration = 2 * time.Second
	// minIdleTimeout leaves room for a watch of minWatchDuration. The API server counts in whole seconds.
	minIdleTimeout = minWatchDuration + time.Second
)

var (
	// ErrNoResponse means that not even the response headers of a watch have arrived within the idle timeout.
	ErrNoResponse = errors.New("no response to a watch")
	// ErrCannotOpen means that Client.Watch has run out of retries.
	ErrCannotOpen = errors.New("cannot open a watch")
)

// Watch is an open watch. Next is for one goroutine; the other methods are safe for concurrent use.
type Watch struct {
	body      io.Closer
	reader    *bufio.Reader
	start     time.Time
	delivered atomic.Bool

	connection        *Connection
	idle              *idleTimer
	silentConnAtStart *net.Conn // what connection.silentConn was then
}

// Watch opens a watch, which the API server is asked to end just before the idle timeout. So even the watch of a quiet
// resource shows within that time whether it works.
//
// Watch calls onError for every failed request, unless the resource does not support watches. It retries after a
// connection error for 15 to 30 seconds, and after a 429 for 45 to 90.
func (c Client) Watch(ctx context.Context, o metav1.ListOptions, idleTimeout time.Duration, onError func(error)) (*Watch, error) {
	idleTimeout = max(idleTimeout, minIdleTimeout)
	o.Watch, o.TimeoutSeconds = true, new(timeoutSeconds(idleTimeout))
	delay := baseRetryDelay
	for attempt := 1; ; attempt++ {
		requestCtx, idle := startIdleTimer(ctx, idleTimeout, c.Connection.closeSilent)
		w := &Watch{start: time.Now(), connection: c.Connection, idle: idle, silentConnAtStart: c.Connection.silentConn.Load()}
		body, err := idle.wrapResponse(c.get(requestCtx, o))
		if err == nil {
			w.body, w.reader = body, bufio.NewReader(watchBody{body})
			c.Connection.openWatches.Add(1)
			return w, nil
		}
		if apierrors.IsMethodNotSupported(err) {
			return nil, err
		}
		onError(err)
		if w.WasSilent() {
			return nil, ErrNoResponse
		}
		if maxAttempts(err) == 1 || !sleep(ctx, wait.Jitter(delay, 1)) {
			return nil, err
		}
		if attempt >= maxAttempts(err) {
			return nil, ErrCannotOpen
		}
		delay = min(2*delay, maxRetryDelay)
	}
}

// maxAttempts returns how often a watch that fails with err is requested.
func maxAttempts(err error) int {
	switch {
	case apierrors.IsTooManyRequests(err):
		// The relist that follows adds to the load of a server that is overloaded, so it comes late. But it must come: a server
		// whose watch cache cannot start, as with a dead conversion webhook, rejects each watch with a 429 and still serves lists.
		return 6
	case isAPIError(err):
		return 1
	}
	return 4
}

// timeoutSeconds is 27 or 28 for an idle timeout of 30 seconds. It varies, so that informers do not stay in step.
func timeoutSeconds(idleTimeout time.Duration) int64 {
	margin, jitter := idleTimeout/15, idleTimeout/30
	longest, mostJitter := int64((idleTimeout-margin)/time.Second), int64(jitter/time.Second)
	return longest - rand.N(mostJitter+1)
}

// Next returns the next event, or io.EOF however the watch has ended. Any other error means that the response is no watch.
func (w *Watch) Next() (watch.EventType, wire.Raw, error) {
	eventType, raw, err := wire.ReadEvent(w.reader)
	if err == nil && eventType != watch.Error {
		w.delivered.Store(true)
	}
	return eventType, raw, err
}

// Close must be called once. It ends the watch, and reports whether it has worked: it has not gone silent, and it has either
// delivered something or stayed open for a while.
func (w *Watch) Close() (worked bool) {
	w.body.Close()
	w.connection.openWatches.Add(-1)
	return !w.WasSilent() && (w.delivered.Load() || time.Since(w.start) >= minWatchDuration)
}

// WasSilent reports whether an idle timeout has ended the watch: its own, or that of another watch on the same TCP connection.
func (w *Watch) WasSilent() bool {
	if w.idle.expired.Load() {
		return true
	}
	own, silent := w.idle.conn.Load(), w.connection.silentConn.Load()
	if own == nil || silent == nil {
		return false
	}
	// A connection that was closed before this watch began says nothing about it. Go hands one out until it has noticed that.
	return *own == *silent && silent != w.silentConnAtStart
}
