package status

import (
	"cmp"
	"context"
	"errors"
	"net"
	"reflect"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	utilerrors "k8s.io/apimachinery/pkg/util/errors"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/internal/untrusted"
)

// The reasons with which FromError reports an error that a retry might fix.
const (
	reasonError   = "ReconcileError"
	reasonTimeout = "Timeout"
)

// stateError is an error that supplies its own State.
type stateError interface {
	error
	State() State
}

// FromError returns the State for an object whose reconcile failed with err. err must not be nil.
// The State is:
//
//   - Degraded if err is a terminal error, or if the API server rejected an object (Invalid,
//     AlreadyExists, BadRequest, or Forbidden by admission).
//   - Waiting if the controller lacks a permission, or if an API server that has just started
//     cannot decide on the request yet.
//   - The result of the error's own State method, if none of the above applies and the error has a
//     method "State() State". For example, package child returns such an error for a child that is
//     being deleted.
//   - Progressing for all other errors. The reason is Timeout or ReconcileError.
//
// If err joins several errors (see errors.Join), the most severe one determines the State: Degraded
// comes before Waiting, and Waiting before Progressing. The message lists all errors in that order.
//
// Only an Invalid error or an error with a State method can supply its own reason. All other errors
// map to fixed reasons, so that alerts can select them.
//
// If err consists only of failed checks, [Set] makes a Ready object Unknown at once, because
// FromError cannot know whether everything else is Ready. To keep it Ready, use [Combine].
func FromError(err error) State {
	state := fromErrors(err)
	state.check = failedCheckOf(err, state.message)
	return state
}

func fromErrors(err error) State {
	parts := joinedErrors(err)
	if len(parts) == 0 {
		return fromSingleError(err)
	}
	states := make([]State, len(parts))
	for i, part := range parts {
		states[i] = fromErrors(part)
	}
	slices.SortStableFunc(states, func(a, b State) int { return cmp.Compare(b.severity(), a.severity()) })
	messages := make([]string, len(states))
	for i, state := range states {
		messages[i] = state.message
	}

	state := states[0]
	if controller.IsTerminal(err) && state.condition != ConditionDegraded {
		state = Degraded("TerminalError", "")
	}
	if prefix, isList := listPrefix(err, parts); isList {
		state.message = oneLine(prefix) + strings.Join(messages, "; ")
	} else { // err has its own format, for example from fmt.Errorf with several %w
		state.message = messageOf(err)
	}
	return state
}

// The text of the first type is a list of its errors, and the other types add nothing to a text.
var (
	joinType     = reflect.TypeOf(errors.Join(context.Canceled))
	wrapperTypes = []reflect.Type{
		reflect.TypeOf(controller.TerminalError(context.Canceled)),
		reflect.TypeOf(controller.RetryAfter(context.Canceled, 0)),
		reflect.TypeFor[checkError](),
	}
)

// listPrefix reports whether the text of err ends with one line for each of its parts, and returns
// the text before those lines. It does not ask errors.Join for its text, which takes quadratic time
// if the errors were joined in a loop.
func listPrefix(err error, parts []error) (prefix string, isList bool) {
	for slices.Contains(wrapperTypes, reflect.TypeOf(err)) {
		err = errors.Unwrap(err)
	}
	if reflect.TypeOf(err) == joinType {
		return "", true
	}
	texts := make([]string, len(parts))
	for i, part := range parts {
		texts[i] = part.Error()
	}
	return strings.CutSuffix(err.Error(), strings.Join(texts, "\n"))
}

// joinedErrors returns the errors of the first joined error in the chain of err, or nil if there is
// none. It does not look inside an error that determines its State itself.
func joinedErrors(err error) []error {
	for ; err != nil; err = errors.Unwrap(err) {
		if parts, isLast := directParts(err); isLast {
			return appendFlattened(nil, parts, reflect.TypeOf(err))
		}
	}
	return nil
}

// directParts returns the errors that err itself joins. isLast reports whether the search for
// joined errors ends at err.
func directParts(err error) (parts []error, isLast bool) {
	switch err := err.(type) { //nolint:errorlint // the callers unwrap
	case stateError, apierrors.APIStatus:
		return nil, true
	case interface{ Unwrap() []error }:
		return err.Unwrap(), true
	case utilerrors.Aggregate:
		return err.Errors(), true
	}
	return nil, false
}

// appendFlattened appends parts to flat, and replaces each part of the type nested with its own
// parts. A loop such as err = errors.Join(err, next) nests its errors in this way.
func appendFlattened(flat, parts []error, nested reflect.Type) []error {
	for _, part := range parts {
		if inner, _ := directParts(part); len(inner) > 0 && reflect.TypeOf(part) == nested {
			flat = appendFlattened(flat, inner, nested)
		} else if part != nil {
			flat = append(flat, part)
		}
	}
	return flat
}

// severity ranks the States of joined errors. The higher the result, the more a user has to do.
func (s State) severity() int {
	switch {
	case s.condition == ConditionDegraded:
		return 4
	case s.condition == "": // Waiting
		return 3
	case s.IsReady():
		return 0
	case s.reason == reasonError: // any other reason says more
		return 1
	}
	return 2
}

func fromSingleError(err error) State {
	reason := string(apierrors.ReasonForError(err))
	message := messageOf(err)
	switch {
	case apierrors.IsInvalid(err) && validReason.MatchString(reason):
		return Degraded(reason, message)
	case apierrors.IsInvalid(err):
		return Degraded("Invalid", message)
	case apierrors.IsAlreadyExists(err):
		return Degraded("AlreadyExists", message)
	case apierrors.IsBadRequest(err):
		// BadRequest is the default code when an admission webhook denies a request.
		return Degraded("BadRequest", message)
	case controller.IsTerminal(err):
		return Degraded("TerminalError", message)
	case apierrors.IsForbidden(err) && missingPermission.MatchString(err.Error()):
		return Waiting("PermissionDenied", message)
	case apierrors.IsForbidden(err) && laggingAdmission.MatchString(err.Error()):
		return Progressing(reasonError, message)
	case apierrors.IsForbidden(err): // an admission plugin or webhook rejected the object
		return Degraded("Forbidden", message)
	}
	if own, ok := errors.AsType[stateError](err); ok {
		return own.State()
	}
	netErr, isNetErr := errors.AsType[net.Error](err)
	isNetTimeout := isNetErr && netErr.Timeout()
	if isNetTimeout || errors.Is(err, context.DeadlineExceeded) {
		return Progressing(reasonTimeout, message)
	}
	return Progressing(reasonError, message)
}

// notReady is what an admission plugin responds until its caches have synced.
const notReady = "not yet ready to handle request"

// These patterns classify a Forbidden error. They match text, because a missing permission and a
// rejection by admission have the same status code and reason.
var (
	// missingPermission matches a request that the controller is not allowed to send yet. The
	// release that contains the object might still be creating the controller's roles.
	missingPermission = regexp.MustCompile(strings.Join([]string{
		`is forbidden: User "`,
		`is attempting to grant RBAC permissions not currently held`,     // bind or escalate
		`must have cluster-admin privileges to use the aggregationRule`,  // escalate
		`cannot set blockOwnerDeletion if an ownerReference refers to a`, // update of finalizers
		`cannot set an ownerRef on a resource you can't delete`,
		notReady,
	}, "|"))
	// laggingAdmission matches a request that depends on a ResourceQuota or a CRD that is too new
	// for an admission plugin.
	laggingAdmission = regexp.MustCompile(`status unknown for quota|cannot find RESTMapping`)
)

// messageOf returns the text of err as one line that starts with the cause.
func messageOf(err error) string {
	return untrusted.CauseFirst(oneLine(strings.TrimRight(err.Error(), "\n")))
}

// oneLine replaces the line breaks in the text of an error, which Sanitize would escape.
var oneLine = strings.NewReplacer(":\n", ": ", "\n", "; ").Replace
