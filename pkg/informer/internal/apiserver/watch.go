package apiserver

import (
	"context"
	"errors"
	"io"
	"net"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// minWatchDuration is how long a watch without events must stay open to count as working.
const minWatchDuration = 2 * time.Second

var (
	// ErrNoResponse is returned by Client.Watch if the response headers do not arrive within the
	// idle timeout.
	ErrNoResponse = errors.New("no response to a watch")
	// ErrCannotOpen is returned by Client.Watch if all retries fail.
	ErrCannotOpen = errors.New("cannot open a watch")
)

// Watch is an open watch request. Next must be called from only one goroutine. The other methods
// are safe for concurrent use.
type Watch struct {
	body      io.Closer
	events    *wire.EventReader
	timeouts  watchTimeouts
	start     time.Time
	delivered atomic.Bool
	changes   atomic.Int64 // counts the events other than bookmarks and errors

	connection        *Connection
	idle              *idleTimer
	silentConnAtStart *net.Conn // the value of connection.silentConn when the watch started
}

// Watch opens a watch. If the watch stops working, it is ended within idleTimeout. previous is the
// result of the caller's previous watch, and determines the timeouts (see timeouts.go).
//
// Watch calls onError for every failed request, except if the resource does not support watches. It
// retries connection errors for 15 to 30 seconds. It retries 429 responses for 45 to 90 seconds,
// and for longer if the API server rejects lists too. It does not retry other errors.
func (c Client) Watch(ctx context.Context, o metav1.ListOptions, idleTimeout time.Duration, previous Result,
	onError func(error)) (*Watch, error) {
	timeouts := timeoutsAfter(previous, idleTimeout)
	delay := baseRetryDelay
	for attempt := 1; ; attempt++ {
		w := &Watch{start: time.Now(), timeouts: timeouts, connection: c.Connection, silentConnAtStart: c.Connection.silentConn.Load()}
		err := c.open(ctx, w, o)
		if err == nil {
			if attempt > 1 {
				// etcd might have been restored during the outage. A probe reveals a restore only
				// until new writes have reached the old resourceVersion.
				c.Connection.requestSample()
			}
			return w, nil
		}
		if apierrors.IsMethodNotSupported(err) {
			return nil, err
		}
		onError(err)
		if w.wasSilent() {
			return nil, ErrNoResponse
		}
		givesUp := attempt >= maxAttempts(err) && !c.isOverloaded(ctx, err)
		if maxAttempts(err) == 1 || !sleep(ctx, wait.Jitter(delay, 1)) {
			return nil, err
		}
		if givesUp {
			return nil, ErrCannotOpen
		}
		delay = min(2*delay, maxRetryDelay)
	}
}

// open sends the request of w.
func (c Client) open(ctx context.Context, w *Watch, o metav1.ListOptions) error {
	var isOpen atomic.Bool
	ctx, w.idle = startIdleTimer(ctx, w.timeouts.idle+w.timeouts.extra, func(expired *idleTimer) {
		if isPaused := isOpen.Load() && w.timeouts.isLong(); !isPaused {
			c.Connection.closeSilent(expired)
		}
	})
	o.Watch, o.TimeoutSeconds = true, new(int64(w.timeouts.server/time.Second))
	body, err := w.idle.wrapResponse(c.get(ctx, o))
	if err != nil {
		return err
	}
	isOpen.Store(true)
	w.body, w.events = body, wire.NewEventReader(roundtrip.EOFOnError(body))
	c.Connection.openWatches.Add(1)
	return nil
}

// isOverloaded reports whether both a watch and a small list get a 429. A relist would then only
// add load. In contrast, a server whose watch cache cannot start rejects every watch with a 429 and
// still serves lists. That happens, for example, when a conversion webhook is down.
func (c Client) isOverloaded(ctx context.Context, watchErr error) bool {
	if !apierrors.IsTooManyRequests(watchErr) {
		return false
	}
	request, err := c.probe(ctx, firstProbeTimeout)
	return apierrors.IsTooManyRequests(err) || request.expired.Load()
}

// maxAttempts returns the maximum number of attempts to open a watch that fails with err.
func maxAttempts(err error) int {
	switch {
	case apierrors.IsTooManyRequests(err):
		// Retry for longer, because giving up causes a relist, which adds load.
		return 6
	case isAPIError(err):
		return 1
	}
	return 4
}

// Next blocks until the next event arrives and returns it. It returns io.EOF when the watch ends
// for any reason, including a broken connection. Any other error means that the response is not a
// valid watch stream. The event's data is valid only until the next call.
func (w *Watch) Next() (watch.EventType, wire.Raw, error) {
	eventType, raw, err := w.events.Next()
	if err == nil && eventType != watch.Error {
		w.delivered.Store(true)
		w.idle.timeout = w.timeouts.idle
		if eventType != watch.Bookmark {
			w.changes.Add(1)
		}
	}
	return eventType, raw, err
}

// Close ends the watch and returns its result. Close must be called exactly once.
func (w *Watch) Close() Result {
	w.body.Close()
	w.connection.openWatches.Add(-1)
	duration := time.Since(w.start)
	switch {
	case w.timeouts.isLong() && w.idle.expired.Load():
		return Result{Outcome: Paused, LateBy: w.timeouts.extra}
	case w.wasSilent():
		return Result{Outcome: Silent}
	case !w.delivered.Load() && duration < minWatchDuration:
		return Result{Outcome: Failed}
	}
	return Result{
		Outcome: Worked,
		wasBusy: w.changes.Load() >= max(minBusyChanges, int64(duration/busyInterval)),
		LateBy:  min(max(duration-w.timeouts.server, 0), maxLateness).Truncate(time.Second),
	}
}

// wasSilent reports whether the watch was ended by an idle timeout. That includes the idle timeout
// of another watch on the same TCP connection, because the timeout closes the whole connection.
func (w *Watch) wasSilent() bool {
	if w.idle.expired.Load() {
		return true
	}
	own, silent := w.idle.conn.Load(), w.connection.silentConn.Load()
	if own == nil || silent == nil {
		return false
	}
	// Ignore a connection that was closed before this watch started. Go's transport can still
	// assign a closed connection to new requests until it notices the closure.
	return *own == *silent && silent != w.silentConnAtStart
}

// closeSilent closes the TCP connection of a watch that reached its idle timeout. Canceling only
// the request is not enough. A proxy can keep responding to HTTP/2 pings after it loses its
// backend, and Go would then reuse the broken connection forever.
func (c *Connection) closeSilent(watch *idleTimer) {
	c.silentConn.Store(watch.conn.Load())
	watch.closeConn()
}
