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
	// minWatchDuration is how long a watch without events must stay open to count as working.
	minWatchDuration = 2 * time.Second
	// minIdleTimeout is the shortest idle timeout that allows a watch to last minWatchDuration. It
	// adds a full second, because the API server accepts timeouts only in whole seconds.
	minIdleTimeout = minWatchDuration + time.Second
)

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
	reader    *bufio.Reader
	start     time.Time
	delivered atomic.Bool

	connection        *Connection
	idle              *idleTimer
	silentConnAtStart *net.Conn // the value of connection.silentConn when the watch started
}

// Watch opens a watch. If the watch receives no data for idleTimeout, its connection is closed.
// Watch asks the API server to end the watch shortly before that timeout, so a healthy watch never
// reaches it, even if no object changes.
//
// Watch calls onError for every failed request, except if the resource does not support watches. It
// retries connection errors for 15 to 30 seconds, and 429 responses for 45 to 90 seconds. It does
// not retry other errors.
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

// maxAttempts returns the maximum number of attempts to open a watch that fails with err.
func maxAttempts(err error) int {
	switch {
	case apierrors.IsTooManyRequests(err):
		// Retry for longer, because giving up causes a relist, which adds load to an overloaded
		// server. But do give up eventually. A server whose watch cache cannot start rejects every
		// watch with a 429 and still serves lists. That happens, for example, when a conversion
		// webhook is down.
		return 6
	case isAPIError(err):
		return 1
	}
	return 4
}

// timeoutSeconds returns the server-side timeout for a watch, which is slightly shorter than
// idleTimeout. For example, it returns 27 or 28 for an idle timeout of 30 seconds. The result is
// randomized so that informers do not all renew their watches at the same time.
func timeoutSeconds(idleTimeout time.Duration) int64 {
	margin, jitter := idleTimeout/15, idleTimeout/30
	longest, mostJitter := int64((idleTimeout-margin)/time.Second), int64(jitter/time.Second)
	return longest - rand.N(mostJitter+1)
}

// Next blocks until the next event arrives and returns it. It returns io.EOF when the watch ends
// for any reason, including a broken connection. Any other error means that the response is not a
// valid watch stream.
func (w *Watch) Next() (watch.EventType, wire.Raw, error) {
	eventType, raw, err := wire.ReadEvent(w.reader)
	if err == nil && eventType != watch.Error {
		w.delivered.Store(true)
	}
	return eventType, raw, err
}

// Close ends the watch and reports whether the watch worked. A watch worked if it delivered an
// event or stayed open for at least minWatchDuration, and was not ended by an idle timeout. Close
// must be called exactly once.
func (w *Watch) Close() (worked bool) {
	w.body.Close()
	w.connection.openWatches.Add(-1)
	return !w.WasSilent() && (w.delivered.Load() || time.Since(w.start) >= minWatchDuration)
}

// WasSilent reports whether the watch was ended by an idle timeout. That includes the idle timeout
// of another watch on the same TCP connection, because the timeout closes the whole connection.
func (w *Watch) WasSilent() bool {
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
