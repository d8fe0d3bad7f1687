// Package reverts answers one question: may another writer's changes to an object be reverted now?
//
// A field is contested if another writer keeps changing it and we keep reverting it. Without a
// limit this would never end, and every change can restart pods. After a few reverts, a [Limiter]
// therefore backs off and leaves the other writer's value in place.
//
// During a backoff, the other writer has no reason to write, so only the next revert shows whether
// that writer is still active. For this reason, a Limiter never stops the reverts. It doubles the
// backoff after each revert instead.
package reverts

import (
	"time"

	"golang.org/x/time/rate"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
)

const (
	// contestedAfter is the number of reverts after which a field is contested.
	contestedAfter = 5
	// QuietPeriod is how long a revert must last before the earlier reverts of the field are
	// forgotten.
	QuietPeriod = 10 * time.Minute
	// initialBackoff is the initial backoff between the reverts of a contested field. The backoff
	// doubles after each revert, up to maxBackoff.
	initialBackoff = time.Minute
	maxBackoff     = 30 * time.Minute
)

// Change describes a field that differs from the desired state.
type Change struct {
	Field string
	// Manager is the other field manager that owns the field now, if there is one. It is empty for
	// a removed field, because the API server does not record who removed a field.
	Manager string
}

// DesiredState identifies what an object is reverted to. A Limiter only compares the values. When
// any of them changes, the counts start over, because a user might have fixed the cause.
type DesiredState struct {
	Hash, Shard string
	Generation  int64
}

// Limiter counts the reverts of each field of many objects. It is safe for concurrent use, but
// concurrent reverts of one object can count as a single revert.
type Limiter struct {
	resource  string
	histories store
	dropLog   rate.Sometimes
}

// NewLimiter returns a Limiter whose counts take about maxBytes of memory at most. Beyond that, the
// Limiter forgets the object whose counts take the most memory. It then logs a message, at most
// once a minute. resource names the objects in that message.
func NewLimiter(resource string, maxBytes int) *Limiter {
	return &Limiter{
		resource:  resource,
		histories: store{maxBytes: maxBytes, byObject: map[types.UID]storedHistory{}},
		dropLog:   rate.Sometimes{Interval: time.Minute},
	}
}

// Do calls revert, unless changes is empty or all of its fields are in backoff. revert must undo
// all changes, and report whether that has modified the object. Do counts a revert only if the
// object was modified. If revert fails, Do records nothing and returns the error.
//
// If a field of the object is contested, Do returns that field and the manager who last changed it.
// Otherwise it returns nil. A field stays contested until a revert has lasted for QuietPeriod. If a
// field in changes is in backoff, Do keeps its count until QuietPeriod after the backoff has ended.
func (l *Limiter) Do(logger klog.Logger, object types.UID, desired DesiredState, changes []Change,
	revert func() (isModified bool, _ error)) (contested *Change, _ error) {
	h := l.histories.get(object).currentFor(desired)
	h.extendExpiry(changes)
	if h.isRevertDue(changes) {
		isModified, err := revert()
		if err != nil {
			return nil, err
		}
		if isModified {
			h.countRevert(changes)
		}
	}
	if len(h.byField) == 0 {
		l.Forget(object)
		return nil, nil
	}
	if hasDropped := l.histories.set(object, h); hasDropped {
		l.dropLog.Do(func() {
			logger.Info("Too many recent reverts to count, so contested fields can be reverted without a backoff",
				"resource", l.resource, "limitBytes", l.histories.maxBytes)
		})
	}
	return h.contested(), nil
}

// Forget resets the counts of an object, and ends the backoff of its fields.
func (l *Limiter) Forget(object types.UID) { l.histories.drop(object) }
