package controller

import (
	"errors"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"
)

// TerminalError marks an error that no retry can fix, such as an invalid spec. The key counts as failing, but only
// the next event enqueues it. TerminalError(nil) is nil.
func TerminalError(err error) error {
	if err == nil {
		return nil
	}
	return terminalError{err}
}

type terminalError struct{ error }

func (e terminalError) Unwrap() error { return e.error }

// IsTerminal reports whether err is or wraps a TerminalError. Joined errors are terminal only if all of them are,
// because one of them, such as a failed status update, may need a retry.
func IsTerminal(err error) bool {
	return allErrorsMatch(err, func(err error) bool {
		_, ok := err.(terminalError) //nolint:errorlint // allErrorsMatch unwraps
		return ok
	})
}

// allErrorsMatch reports whether err matches or wraps an error that does. Of joined errors, every one must. matches must look
// only at the error that it is given: errors.As would be satisfied by any one of several joined errors.
func allErrorsMatch(err error, matches func(error) bool) bool {
	if matches(err) {
		return true
	}
	switch err := err.(type) { //nolint:errorlint // this function unwraps by itself
	case interface{ Unwrap() error }:
		return allErrorsMatch(err.Unwrap(), matches)
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			if !allErrorsMatch(inner, matches) {
				return false
			}
		}
		return true
	}
	return false
}

// RetryAfter marks an error that must not be retried for some time, such as an HTTP response with Retry-After. The key
// counts as failing, and is requeued after delay or its backoff, whichever is longer. The rate limiter's cap does not
// apply to delay. Of joined errors the longest delay applies. RetryAfter(nil, delay) is nil.
//
// An event still enqueues the key at once. A retry or RequeueAfter that was scheduled before that event stays, even
// if it is earlier than the new delay, because client-go's workqueue cannot postpone one.
//
// An error of the API server that suggests a delay, such as 429 Too Many Requests, needs no marking.
func RetryAfter(err error, delay time.Duration) error {
	if err == nil {
		return nil
	}
	return retryAfterError{err, delay}
}

type retryAfterError struct {
	error
	delay time.Duration
}

func (e retryAfterError) Unwrap() error { return e.error }

// retryDelay returns the longest delay that err, or any error within it, asks for. errors.As would find only the first.
func retryDelay(err error) (delay time.Duration) {
	switch err := err.(type) { //nolint:errorlint // this function unwraps by itself
	case retryAfterError:
		return max(err.delay, retryDelay(err.error))
	case *apierrors.StatusError:
		seconds, _ := apierrors.SuggestsClientDelay(err)
		return max(time.Duration(seconds)*time.Second, 0)
	case interface{ Unwrap() error }:
		return retryDelay(err.Unwrap())
	case interface{ Unwrap() []error }:
		for _, inner := range err.Unwrap() {
			delay = max(delay, retryDelay(inner))
		}
	case utilerrors.Aggregate:
		return retryDelay(errors.Join(err.Errors()...))
	}
	return delay
}

// classify returns the ResultType of an error that a reconcile has returned in time.
func classify(err error) ResultType {
	switch {
	case IsTerminal(err):
		return ResultTerminal
	case apierrors.IsConflict(err):
		return ResultConflict
	case allErrorsMatch(err, isBlocked):
		return ResultBlocked
	}
	return ResultError
}

func isBlocked(err error) bool {
	_, isStatus := err.(apierrors.APIStatus) //nolint:errorlint // allErrorsMatch unwraps
	return isStatus && (apierrors.IsInvalid(err) || apierrors.IsAlreadyExists(err))
}
