package controller

import (
	"errors"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/untrusted"
	"github.com/steadwatch/steadwatch/pkg/internal/writeerror"
)

// routineCause names a cause for which reconciles also fail in a healthy cluster. It affects only
// the log. The key is retried, and counts as failing, as after any other error.
type routineCause int

const (
	notRoutine routineCause = iota
	// staleRead means that an object was changed or deleted after the reconcile had read it. That
	// is logged as an error if it happens more than maxRoutineStaleReads times in a row, and at
	// once if the error is wrapped in TerminalError or RetryAfter.
	staleRead
	// namespaceTerminating means that the reconcile tried to create an object in a namespace that
	// is being deleted. That is logged as an error only if the error is wrapped in TerminalError or
	// RetryAfter.
	namespaceTerminating
)

const maxRoutineStaleReads = 3

// routineCauseOf classifies the error of a reconcile of key. A joined error is routine only if all
// of its errors are routine.
func routineCauseOf(err error, key cache.ObjectName) routineCause {
	isRoutine := func(err error) bool { return isStaleRead(err, key) || isNamespaceTerminating(err) }
	switch {
	case IsTerminal(err) || RetryDelay(err) > 0:
		return notRoutine // no retry follows soon
	case !allErrorsMatch(err, isRoutine):
		return notRoutine
	case allErrorsMatch(err, isNamespaceTerminating):
		return namespaceTerminating
	default:
		return staleRead
	}
}

// isStaleRead reports whether err is a Conflict, a stale owner, or a NotFound for the name of key.
func isStaleRead(err error, key cache.ObjectName) bool {
	status, isStatus := err.(apierrors.APIStatus) //nolint:errorlint // allErrorsMatch unwraps
	if !isStatus {
		return err == writeerror.ErrOwnerStale //nolint:errorlint // allErrorsMatch unwraps
	}
	details := status.Status().Details
	wasDeleted := apierrors.IsNotFound(err) && details != nil && details.Name == key.Name
	return wasDeleted || apierrors.IsConflict(err)
}

func isNamespaceTerminating(err error) bool {
	_, isStatus := err.(apierrors.APIStatus) //nolint:errorlint // allErrorsMatch unwraps
	return isStatus && apierrors.HasStatusCause(err, corev1.NamespaceTerminatingCause)
}

// logOutcome logs a finished reconcile. staleReads is the number of reconciles of the key in a row,
// including this reconcile, whose cause was staleRead.
func logOutcome(logger klog.Logger, o Outcome, cause routineCause, staleReads int) {
	if verbose := logger.V(4); verbose.Enabled() {
		logger = klog.LoggerWithValues(logger, "triggers", o.DescribeTriggers())
	}
	if o.ConsecutiveFailures == 0 {
		logger.V(4).Info("Reconciled", "result", o.Label(), "duration", o.Duration, "reason", o.Reason)
		return
	}
	// klog does not escape a value of several lines.
	escaped := errors.New(untrusted.EscapeLines(o.Reason))
	switch {
	case cause != notRoutine && staleReads <= maxRoutineStaleReads && o.Loop == nil:
		logger.V(2).Info("Reconcile will be retried", "result", o.Label(), "duration", o.Duration, "reason", escaped)
	case o.hasError():
		logger.Error(escaped, "Reconcile failed", "result", o.Label(), "duration", o.Duration)
	default:
		logger.Error(escaped, "Reconcile keeps being triggered by its own writes, delaying it", "result", o.Label(), "duration", o.Duration)
	}
}
