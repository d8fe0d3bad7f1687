// Package logfilter keeps the log of a long outage readable. An operation that is retried logs its
// error when the error begins or changes, then at most once a minute, and once when it ends.
package logfilter

import (
	"errors"
	"maps"
	"regexp"
	"strconv"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
)

// interval is the shortest time between two log lines for the same error.
const interval = time.Minute

// gracePeriod is how long an operation can fail with routine errors before they are logged.
const gracePeriod = 10 * time.Second

// Filter decides which outcomes of one operation to log. The zero value is ready to use. It is safe
// for concurrent use.
type Filter struct {
	mu           sync.Mutex
	failingSince time.Time // zero if the latest attempt has succeeded
	isLogged     bool      // true if a failure was logged since failingSince
	// loggedAt holds the time of the latest log line for each cause. A success does not clear it,
	// so that an operation that keeps failing and recovering does not fill the log either.
	loggedAt map[string]time.Time
}

// Failure records a failed attempt, and reports whether to log err. That is the case unless an
// error with the same cause was logged in the last minute.
func (f *Filter) Failure(err error) (shouldLog bool) { return f.FailureUnlessRoutine(err, false) }

// FailureUnlessRoutine is like Failure. However, a routine error, which also occurs in a healthy
// cluster, is logged only once the operation has been failing for 10 seconds.
func (f *Filter) FailureUnlessRoutine(err error, isRoutine bool) (shouldLog bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.failingSince.IsZero() {
		f.failingSince = time.Now()
	}
	if isRoutine && time.Since(f.failingSince) < gracePeriod {
		return false
	}
	maps.DeleteFunc(f.loggedAt, func(_ string, at time.Time) bool { return time.Since(at) >= interval })
	cause := causeOf(err)
	if _, isRecent := f.loggedAt[cause]; isRecent {
		return false
	}
	if f.loggedAt == nil {
		f.loggedAt = map[string]time.Time{}
	}
	f.loggedAt[cause] = time.Now()
	f.isLogged = true
	return true
}

// Success records a successful attempt, and reports whether to log the recovery. That is the case
// if a failure was logged since the previous success. failedFor is the time since the first of
// those failures, in whole seconds.
func (f *Filter) Success() (failedFor time.Duration, shouldLog bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.isLogged {
		failedFor = time.Since(f.failingSince).Round(time.Second)
		shouldLog = true
	}
	f.failingSince = time.Time{}
	f.isLogged = false
	return failedFor, shouldLog
}

// numbers matches a number, or a duration such as 1m30s.
var numbers = regexp.MustCompile(`([0-9]+[.a-zµ]*)+`)

// causeOf returns the part of an error that stays the same between retries. That is the status code
// of a response. For other errors, it is the innermost message without its numbers, because URLs,
// ports and timeouts differ between retries.
func causeOf(err error) string {
	if status, ok := errors.AsType[*apierrors.StatusError](err); ok {
		return strconv.Itoa(int(status.Status().Code))
	}
	for errors.Unwrap(err) != nil {
		err = errors.Unwrap(err)
	}
	return numbers.ReplaceAllString(err.Error(), "")
}
