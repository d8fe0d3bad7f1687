package apiserver

import (
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

// This file chooses the timeouts of a watch, from the result of the previous watch. With an idle
// timeout of 30 seconds, they are:
//
//	previous watch   the server ends the watch after   the client gives up after a silence of
//	quiet            27 or 28 s                        30 s
//	quiet and late   that much sooner                  30 s
//	busy             30 to 60 min                      25 s, and the watch counts as paused
//	paused           3 s                               5 s
//	silent           3 s                               20 s
//	failed           18 s                              20 s
//
// A quiet watch proves that it works by ending on time, and a busy watch proves it by delivering
// changes. If a busy watch pauses, either it is broken or the changes have ended. A brief watch
// finds out which, within the rest of the idle timeout. If watches are known to be late, the client
// also allows for that delay. See also delay.go.

const (
	// minIdleTimeout is the shortest idle timeout that allows a watch to last minWatchDuration. It
	// adds a full second, because the API server accepts timeouts only in whole seconds.
	minIdleTimeout = minWatchDuration + time.Second
	// idleTimeoutAfterFailure is short, because the informer relists only after a second watch has
	// failed.
	idleTimeoutAfterFailure = 20 * time.Second

	// briefWatchTimeout is the shortest timeout with which the API server sends a bookmark.
	briefWatchTimeout     = 3 * time.Second
	idleTimeoutAfterPause = 5 * time.Second

	// maxLateness is the longest delay of a watch that the client adapts to.
	maxLateness = 2 * time.Minute

	// busyWatchTimeout is the API server's own default for a watch. Jitter can double it.
	busyWatchTimeout = 30 * time.Minute
	// A watch is busy if it delivers at least minBusyChanges changes, and on average at least one
	// change in each busyInterval.
	minBusyChanges = 10
	busyInterval   = 2 * time.Second
)

// Outcome says how a watch has ended.
type Outcome int

const (
	// Worked means that the watch delivered an event, or stayed open for at least 2 seconds.
	Worked Outcome = iota
	// Failed means that the watch was rejected, or ended immediately.
	Failed
	// Silent means that the watch neither delivered nor ended in time, so that its connection was
	// closed. It applies to all watches on that connection.
	Silent
	// Paused means that a busy watch stopped delivering, and was canceled. Its connection is kept.
	Paused
)

// Result describes a watch that has ended. The zero value describes a quiet watch that worked.
type Result struct {
	Outcome Outcome
	// LateBy is how long after its server-side timeout a watch last ended, in whole seconds. It is
	// 0 after a silent watch, unless the caller sets it from Connection.DelayMeasuredAfter.
	LateBy time.Duration

	wasBusy bool
}

// watchTimeouts holds the server-side timeout of a watch, and the client's idle timeout.
type watchTimeouts struct {
	server, idle time.Duration
	// extra extends the idle timeout until the first event arrives.
	extra time.Duration
}

// isLong reports whether a healthy watch can reach its idle timeout.
func (t watchTimeouts) isLong() bool { return t.server > t.idle }

// timeoutsAfter returns the timeouts of the next watch. idleTimeout is the informer's option.
func timeoutsAfter(previous Result, idleTimeout time.Duration) watchTimeouts {
	idleTimeout = max(idleTimeout, minIdleTimeout)
	if previous.Outcome == Failed || previous.Outcome == Silent {
		idleTimeout = min(idleTimeout, idleTimeoutAfterFailure)
	}
	regular := regularTimeout(idleTimeout)
	brief, lateBy := min(briefWatchTimeout, regular), previous.LateBy
	// A delay varies, and a watch that is expected to end leaves only 2 seconds to spare.
	allowance := (lateBy * 3 / 2).Truncate(time.Second)
	switch {
	case previous.Outcome == Paused:
		return watchTimeouts{server: brief, idle: idleTimeoutAfterPause + allowance}
	case previous.Outcome == Silent:
		// The watch might only have been late. A brief watch can be much later and still end in
		// time.
		return watchTimeouts{server: brief, idle: idleTimeout + lateBy}
	case previous.wasBusy && idleTimeout >= 2*idleTimeoutAfterPause:
		long := max(wait.Jitter(busyWatchTimeout, 1), regular)
		return watchTimeouts{server: long, idle: idleTimeout - idleTimeoutAfterPause, extra: lateBy}
	}
	// End a late watch sooner. If that is not enough, wait longer for its end.
	sooner := min(allowance, regular-brief)
	return watchTimeouts{server: regular - sooner, idle: idleTimeout + allowance - sooner}
}

// regularTimeout returns a server-side timeout in whole seconds that is slightly shorter than
// idleTimeout. The result is randomized so that informers do not all renew their watches at the
// same time.
func regularTimeout(idleTimeout time.Duration) time.Duration {
	longest, mostJitter := (idleTimeout-idleTimeout/15)/time.Second, idleTimeout/30/time.Second
	return (longest - rand.N(mostJitter+1)) * time.Second
}

// responseTimeout is how long a list can go without receiving data. It is longer than both the API
// server's timeout for a list and its interval between bookmarks, which are one minute each.
const responseTimeout = 90 * time.Second

// idleTimer cancels a request that receives no data for a given time. The timer runs only while the
// caller is waiting for the server, so a slow caller does not trigger it.
type idleTimer struct {
	timeout time.Duration
	timer   *time.Timer
	cancel  context.CancelFunc
	expired atomic.Bool
	conn    atomic.Pointer[net.Conn] // the request's connection, or nil until it has one
}

// startIdleTimer starts an idleTimer, and returns it along with the context to use for the request.
// When the timer expires, it calls onExpiry and then cancels that context.
func startIdleTimer(ctx context.Context, timeout time.Duration, onExpiry func(*idleTimer)) (context.Context, *idleTimer) {
	t := &idleTimer{timeout: timeout}
	ctx, t.cancel = context.WithCancel(ctx)
	t.timer = time.AfterFunc(timeout, func() {
		t.expired.Store(true)
		onExpiry(t)
		t.cancel()
	})
	return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { t.conn.Store(&info.Conn) },
	}), t
}

// closeConn closes the request's TCP connection, so that later requests open a new one.
func (t *idleTimer) closeConn() {
	if conn := t.conn.Load(); conn != nil {
		(*conn).Close()
	}
}

// wrapResponse wraps a response body so that the idle timeout applies to each Read. It must be
// called with the body and the error that the request returned. It returns an error if the request
// failed or the timer already expired.
func (t *idleTimer) wrapResponse(body io.ReadCloser, err error) (io.ReadCloser, error) {
	if !t.timer.Stop() {
		if err == nil {
			body.Close()
		}
		err = fmt.Errorf("no response within %v", t.timeout)
	}
	if err != nil {
		t.cancel()
		return nil, err
	}
	return idleBody{body, t}, nil
}

// idleBody wraps a response body, and runs the idle timer during each Read.
type idleBody struct {
	io.ReadCloser
	idle *idleTimer
}

func (b idleBody) Read(p []byte) (int, error) {
	b.idle.timer.Reset(b.idle.timeout)
	defer b.idle.timer.Stop()
	return b.ReadCloser.Read(p)
}

func (b idleBody) Close() error {
	defer b.idle.cancel()
	return b.ReadCloser.Close()
}
