package child

import (
	"fmt"
	"net/http"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// A fight is another writer changing a field again and again, while Apply reverts it. That would never end, and each
// round may restart pods. So after a few reverts, Apply pauses and leaves the other writer's value in place.
//
// During a pause, the other writer has no reason to write. Whether it is still there shows only after the next revert.
// So Apply does not give up, but doubles the pause each time.
const (
	contestedAfter = 5                // reverts of one field
	quietPeriod    = 10 * time.Minute // a revert that lasts this long ends a fight
	firstPause     = time.Minute      // between the reverts of a contested field. It doubles with each.
	maxPause       = 30 * time.Minute
)

const reasonContested metav1.StatusReason = "FieldManagerConflict"

// IsContested reports whether err is Apply's error for a field that another writer keeps changing. The child exists, and
// is up to date but for such fields, so a controller can go on with children that depend on it.
func IsContested(err error) bool { return apierrors.ReasonForError(err) == reasonContested }

func (s *Set[T]) contestedError(child T, field, manager string) error {
	return &apierrors.StatusError{ErrStatus: metav1.Status{
		Code:   http.StatusUnprocessableEntity,
		Reason: reasonContested,
		Message: fmt.Sprintf("%v %q: %s keeps changing %s, so it is reverted less and less often. Let only one of the two set it. "+
			"This clears when a revert has lasted %.0f minutes, or when the spec of the %s changes.",
			s.cached, child.GetName(), describeWriter(manager), field, quietPeriod.Minutes(), s.ownerKind.Kind),
	}}
}

// fieldReverts has the recent reverts of one field.
type fieldReverts struct {
	reverts     int
	manager     string        // whose change was reverted last
	pause       time.Duration // 0 until the field is contested
	pausedUntil time.Time
	expires     time.Time // unless the field is changed again
}

// revertHistory has the fights over one child.
type revertHistory struct {
	desired desiredState
	byField map[string]fieldReverts
}

// desiredState is what a child should be. When it changes, a user may have settled a fight, so all of them start over.
type desiredState struct {
	hash, shard string
	generation  int64
}

// loadRevertHistory returns a copy of the fights over child that have not ended.
func (s *Set[T]) loadRevertHistory(owner, desired metav1.Object, child T) revertHistory {
	loaded := revertHistory{
		desired: desiredState{hash: hashOf(desired), shard: shardOf(owner), generation: owner.GetGeneration()},
		byField: map[string]fieldReverts{},
	}
	stored, found := s.revertHistories.Get(child.GetUID())
	if !found || stored.(revertHistory).desired != loaded.desired {
		return loaded
	}
	for field, f := range stored.(revertHistory).byField {
		if time.Now().Before(f.expires) {
			loaded.byField[field] = f
		}
	}
	return loaded
}

func (s *Set[T]) storeRevertHistory(child T, h revertHistory) {
	if len(h.byField) == 0 {
		s.revertHistories.Delete(child.GetUID())
		return
	}
	s.revertHistories.Set(child.GetUID(), h, maxPause+quietPeriod) // by then all have ended
}

func (f fieldReverts) isPaused() bool { return time.Now().Before(f.pausedUntil) }

// isRevertDue reports whether there is a drift whose field is not paused.
func (h revertHistory) isRevertDue(drifts []drift) bool {
	return slices.ContainsFunc(drifts, func(d drift) bool { return !h.byField[d.field].isPaused() })
}

// extendExpiry keeps the fight over a field that has drifted during its pause from ending before the next revert.
func (h revertHistory) extendExpiry(drifts []drift) {
	for _, d := range drifts {
		if f := h.byField[d.field]; f.isPaused() {
			f.expires = f.pausedUntil.Add(quietPeriod)
			h.byField[d.field] = f
		}
	}
}

// countRevert notes that drifts have been reverted, and starts a pause for the fields that are contested.
func (h revertHistory) countRevert(drifts []drift) {
	now := time.Now()
	for _, d := range drifts {
		f := h.byField[d.field]
		f.reverts++
		if f.reverts >= contestedAfter {
			f.pause = min(max(2*f.pause, firstPause), maxPause)
		}
		f.manager = d.manager
		f.pausedUntil = now.Add(f.pause)
		f.expires = now.Add(quietPeriod)
		h.byField[d.field] = f
	}
}

// contested returns the first contested field in alphabetical order, so that the error is the same each time.
func (h revertHistory) contested() (field, manager string, found bool) {
	for name, f := range h.byField {
		if f.reverts >= contestedAfter && (!found || name < field) {
			field, manager, found = name, f.manager, true
		}
	}
	return field, manager, found
}
