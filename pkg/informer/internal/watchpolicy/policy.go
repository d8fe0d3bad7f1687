// Package watchpolicy decides when a watch is broken, and what the informer does then. It is a pure
// function of the previous watches: it has no clock and sends no request.
//
// A silent watch is ambiguous. The resource can be quiet, or the watch can be late or dead. The
// informer does not guess. It tries the cheapest remedy first, and waits twice as long after each
// failure, as TCP does before it retransmits:
//
//	failures   the next watch                    idle timeout          when it expires
//	0          regular, 30 to 60 minutes         65 s                  cancel the watch
//	1          a test, which the server ends     10 s                  close the connection
//	2          a test                            20 s                  close the connection
//	3 or more  relist and report, then a test    40, 80, then 160 s    close the connection
//
// A test is a watch with timeoutSeconds=3, so it proves that it works even if nothing changes. A
// watch that works resets the failures to 0. After a watch has ended late, the next watches get
// twice that delay as additional time for their first event.
//
// A watch fails if its idle timeout expires, if it is rejected, or if it ends early without an
// event.
//
// # Limits
//
//   - A watch that keeps delivering can fall behind by any amount, until the API server responds
//     with 410 Gone. A watch that suddenly becomes later than its idle timeout looks silent, and
//     costs a few relists until a test ends in time.
//   - A delay of more than about 155 seconds cannot be told from silence. The informer then relists
//     every 160 seconds.
//   - After a late watch, a silent watch is found later, by up to twice the delay, until a watch
//     ends on time. The cache is still reported as stale after 95 seconds.
//   - On a link that is too narrow for the changes, that report can stop for up to a minute after a
//     reconnect, because the probes on the new connection first have to measure the lag again.
package watchpolicy

import "time"

const (
	// DefaultIdleTimeout is the idle timeout of a regular watch. The API server sends a bookmark
	// every 60 seconds, so most quiet watches never reach it.
	DefaultIdleTimeout = 65 * time.Second
	// FirstTestTimeout is the idle timeout of the first test.
	FirstTestTimeout = 10 * time.Second
	// maxTestTimeout is the longest delay that the informer can tell from silence. It is also the
	// time between relists while all watches are silent.
	maxTestTimeout = 160 * time.Second

	// regularDuration is the API server's own default for the duration of a watch.
	regularDuration = 30 * time.Minute
	// testDuration is the shortest timeoutSeconds with which the API server sends a bookmark.
	testDuration = 3 * time.Second
	// tolerance allows for the difference between the server's and the client's measurements.
	tolerance = time.Second

	failuresBeforeRelist = 3
)

// History holds all that the policy remembers. The zero value describes a healthy informer.
type History struct {
	// Failures is the number of watches in a row that have failed.
	Failures int
	// Delay is how late the latest complete watch has ended. See Result.IsComplete.
	Delay time.Duration
}

// Plan says how to open a watch, and how long to wait for it.
type Plan struct {
	// IsTest is true if the watch is a test. The caller must then close the connection if a timeout
	// expires. Otherwise it only cancels the watch, and can lengthen Duration by up to 100% jitter.
	IsTest bool
	// Duration is the watch's timeoutSeconds, after which the API server ends it.
	Duration time.Duration
	// FirstEventTimeout is how long to wait for the first event or the end of the watch.
	// IdleTimeout applies from then on, because a steady delay does not widen the gaps between
	// events.
	FirstEventTimeout, IdleTimeout time.Duration
}

// Next returns the plan for the next watch. idleTimeout is the idle timeout of a regular watch.
func (h History) Next(idleTimeout time.Duration) Plan {
	if h.Failures == 0 {
		idleTimeout = max(idleTimeout, testDuration) // limits the rate of new watches
		allowance := min(2*h.Delay, maxTestTimeout)
		return Plan{Duration: regularDuration, FirstEventTimeout: idleTimeout + allowance, IdleTimeout: idleTimeout}
	}
	timeout := TestTimeout(h.Failures-1, h.Delay)
	return Plan{IsTest: true, Duration: testDuration, FirstEventTimeout: timeout, IdleTimeout: timeout}
}

// TestTimeout returns how long to wait for a response that a healthy server sends at once. The
// arguments are the number of such tests that have failed in a row, and the known delay.
func TestTimeout(failedTests int, delay time.Duration) time.Duration {
	doubled := FirstTestTimeout << min(failedTests, 16) // the limit prevents an overflow
	return min(doubled+2*delay, maxTestTimeout)
}

// NeedsRelist reports whether watches have failed so often that the informer must relist before the
// next watch, and report its cache as stale.
func (h History) NeedsRelist() bool { return h.Failures >= failuresBeforeRelist }

// End says what has ended a watch.
type End int

const (
	// Broken means that the request was rejected, or that the connection was lost.
	Broken End = iota
	// TimedOut means that the client has ended the watch, because a timeout of the Plan expired.
	TimedOut
	// Closed means that the response has ended without an error.
	Closed
	// ErrorEvent means that the server has sent an error, such as 410 Gone.
	ErrorEvent
)

// Result describes a watch that has ended.
type Result struct {
	End End
	// Planned is the timeoutSeconds of the watch, and Lasted is the time that it really took.
	Planned, Lasted time.Duration
	// HasDelivered is true if an event or a bookmark has arrived.
	HasDelivered bool
}

// IsComplete reports whether the watch has ended without an error, after its whole duration. Only
// the end of such a watch proves that it works, and shows how late it is.
func (r Result) IsComplete() bool { return r.End == Closed && r.Lasted >= r.Planned-tolerance }

// AfterEvent returns the history after a watch has delivered an event or a bookmark.
func (h History) AfterEvent() History { return History{Delay: h.Delay} }

// After returns the history after a watch has ended.
func (h History) After(r Result) History {
	switch {
	case r.IsComplete():
		return History{Delay: max(r.Lasted-r.Planned, 0).Truncate(tolerance)}
	case r.End != TimedOut && r.HasDelivered:
		return h.AfterEvent()
	case r.End == ErrorEvent && r.Lasted >= testDuration-tolerance:
		// An error is an event too. Only a watch that fails at once counts as a failure.
		return h.AfterEvent()
	}
	return History{Failures: h.Failures + 1, Delay: h.Delay}
}
