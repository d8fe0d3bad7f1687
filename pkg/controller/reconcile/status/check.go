package status

import (
	"errors"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

// CheckFailed wraps the error of a read from an external system, to say that the object might
// still be healthy. Pass the result to [Combine], and return it from Reconcile. If everything else
// is Ready, a Ready object then stays Ready until its checks have failed for the given limit. Do
// not wrap the error of a write. CheckFailed returns nil if err is nil.
//
// [Set] reports a failed check in the condition CheckFailing, which any other State removes. The
// first row that fits decides about Ready, so a failed check never makes an object Ready:
//
//	the State that was passed to Combine is not Ready    that State, with the error added
//
//	Ready is False or absent, or the object has been     the same as without CheckFailed
//	edited
//
//	Ready is True, Combine was passed a Ready State,     Ready stays True
//	and neither the limit has passed, nor does the
//	error's controller.RetryAfter end after it
//
//	otherwise                                            Ready is Unknown
//
// The wrapper has no effect if the object is being deleted or lacks a dependency, or if the error
// is terminal or joined with another error that is not a failed check.
//
// A new error replaces the stored message once that message is a minute old, and the outage has
// doubled in length since it was written. An outage of a day therefore costs at most 15 status
// writes, including the recovery, and at most 3 if the text of the error never changes.
//
// The limit starts at the lastTransitionTime of CheckFailing, so it holds across restarts. Ready
// changes in the first reconcile after the limit, which can be later by the queue's backoff. If
// several failed checks are joined, the shortest limit applies.
//
// Use [controller.EventHandler.IgnoreStatusUpdates] for the primary kind. Otherwise the write that
// reports a recovery causes another check at once, which a rate limit can refuse again.
func CheckFailed(err error, limit time.Duration) error {
	if err == nil {
		return nil
	}
	return checkError{err, limit}
}

// Combine returns the State for a whole reconcile. It takes the State of the children, such as a
// Deployment, and the error of the reconcile. Only Combine lets a failed check keep an object
// Ready. The result is:
//
//	err is nil                                   state
//	err is a failed check, and state is Ready    a State that keeps Ready. See [CheckFailed].
//	err is a failed check, and state is not      state, with the text of err added
//	err is any other error, or state is zero     FromError(err)
func Combine(state State, err error) State {
	if err == nil {
		return state
	}
	failure := FromError(err)
	if !failure.check.hasFailed || state == (State{}) {
		return failure
	}
	if state.IsReady() {
		failure.check.isRestReady = true
		return failure
	}
	state.message += "; " + statusfield.CheckFailedMessage + failure.message
	state.check = failure.check
	return state
}

type checkError struct {
	error
	limit time.Duration
}

func (e checkError) Unwrap() error { return e.error }

// failedCheck describes an error that consists only of failed checks. It is the zero value for any
// other error.
type failedCheck struct {
	hasFailed         bool
	isRestReady       bool   // Combine was passed a Ready State
	cause             string // the text of the error, with which the message of the State ends
	limit, retryDelay time.Duration
}

func failedCheckOf(err error, cause string) failedCheck {
	limit, isCheck := checkLimit(err)
	if !isCheck || anyPart(err, controller.IsTerminal) {
		return failedCheck{}
	}
	return failedCheck{hasFailed: true, cause: cause, limit: limit, retryDelay: controller.RetryDelay(err)}
}

// keepsReady reports whether a Ready object stays Ready, if its checks have failed since start.
func (c failedCheck) keepsReady(start time.Time) bool {
	// Abs keeps a start time in the future, set by a wrong clock, from extending the limit.
	remaining := c.limit - time.Since(start).Abs()
	return c.isRestReady && remaining > 0 && c.retryDelay <= remaining
}

// checkLimit reports whether all parts of err are failed checks, and returns their shortest limit.
func checkLimit(err error) (limit time.Duration, isCheck bool) {
	for link := err; link != nil; link = errors.Unwrap(link) {
		switch link := link.(type) { //nolint:errorlint // errors.As would accept one part of a joined error
		case checkError:
			// The wrapper does not cover a joined error with its own State, such as a child's.
			return link.limit, !slices.ContainsFunc(joinedErrors(link), hasOwnState)
		case stateError:
			return 0, false
		}
	}
	var limits []time.Duration
	for _, part := range joinedErrors(err) {
		if limit, isCheck = checkLimit(part); !isCheck {
			return 0, false
		}
		limits = append(limits, limit)
	}
	if len(limits) == 0 {
		return 0, false
	}
	return slices.Min(limits), true
}

func hasOwnState(err error) bool {
	_, found := errors.AsType[stateError](err)
	return found
}

// anyPart reports whether matches returns true for err or for one of the errors that it joins.
func anyPart(err error, matches func(error) bool) bool {
	return matches(err) || slices.ContainsFunc(joinedErrors(err), func(part error) bool { return anyPart(part, matches) })
}

// hasOwnCheckFailing reports whether the controller sets a CheckFailing condition of its own. The
// start of the limit then cannot be stored.
func hasOwnCheckFailing(conditions []metav1.Condition) bool {
	return meta.FindStatusCondition(conditions, ConditionCheckFailing) != nil && statusfield.FailingCheck(conditions) == nil
}

// setFailedCheck applies the table of CheckFailed. It returns s with the text of the stored error.
func setFailedCheck(conditions *[]metav1.Condition, generation int64, s State) State {
	var ready metav1.Condition // has no status if it describes another generation
	if stored := meta.FindStatusCondition(*conditions, ConditionReady); stored != nil && stored.ObservedGeneration == generation {
		ready = *stored
	}
	check := metav1.Condition{Type: ConditionCheckFailing, Status: metav1.ConditionTrue, LastTransitionTime: metav1.Now(),
		Reason: statusfield.CheckFailedReason, Message: Sanitize(statusfield.CheckFailedMessage + s.check.cause)}
	stored := statusfield.FailingCheck(*conditions)
	wasFailing := stored != nil
	if wasFailing {
		check = *stored
	}
	wasReady := ready.Status == metav1.ConditionTrue
	keepsReady := wasReady && s.check.keepsReady(check.LastTransitionTime.Time)

	// If the status is written anyway, the latest error costs nothing.
	if ready.Status == "" || (wasReady && !keepsReady) || isMessageDue(check) {
		check.Message = nextMessage(check, s.check.cause)
	}
	check.ObservedGeneration = generation
	meta.SetStatusCondition(conditions, check)

	rest := strings.TrimSuffix(s.message, s.check.cause)
	s.message = rest + causeOf(check)
	switch {
	case rest != "", ready.Status == "", !wasReady && !wasFailing:
		setReadiness(conditions, generation, s, State{})
	case ready.Status == metav1.ConditionFalse:
		// The reason changes only together with the message. Otherwise errors that alternate
		// between two reasons would each cause a write.
		if ready.Message != s.message {
			setReadiness(conditions, generation, s, State{})
		}
	case !keepsReady:
		meta.SetStatusCondition(conditions, metav1.Condition{Type: ConditionReady, Status: metav1.ConditionUnknown,
			ObservedGeneration: generation, Reason: check.Reason, Message: check.Message})
	}
	return s
}

// causeOf returns the text of the error that a CheckFailing condition holds.
func causeOf(check metav1.Condition) string {
	return strings.TrimPrefix(check.Message, statusfield.CheckFailedMessage)
}

// asOf precedes the time at the end of a message that has replaced the first message of an outage.
const asOf = " (as of "

// isMessageDue reports whether a new error may replace the message of a CheckFailing condition.
func isMessageDue(check metav1.Condition) bool {
	start := check.LastTransitionTime.Time
	_, suffix, _ := strings.CutLast(check.Message, asOf)
	written, err := time.Parse(time.RFC3339+")", suffix)
	if err != nil || written.After(time.Now()) {
		written = start
	}
	return time.Since(written).Abs() >= max(time.Minute, written.Sub(start).Abs())
}

// nextMessage returns the message of a CheckFailing condition if it already reports cause, and
// otherwise a new message that ends with the current time.
func nextMessage(check metav1.Condition, cause string) string {
	text := statusfield.CheckFailedMessage + cause
	_, suffix, _ := strings.CutLast(check.Message, asOf)
	if check.Message == Sanitize(text) || check.Message == Sanitize(text+asOf+suffix) {
		return check.Message
	}
	return Sanitize(text + asOf + time.Now().UTC().Format(time.RFC3339) + ")")
}
