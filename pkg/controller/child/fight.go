package child

import (
	"fmt"
	"maps"
	"net/http"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Two writers that revert each other never stop, and each round may restart pods. So Apply gives way. A writer that has
// its way is silent, just like one that is gone, and only another revert tells them apart. Those get rarer and rarer.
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

// fight has the recent reverts of one field.
type fight struct {
	reverts     int
	manager     string // whose change was reverted last
	pause       time.Duration
	pausedUntil time.Time
	ends        time.Time // unless the field is changed again
}

// fights has the fights over one child.
type fights struct {
	intent  intent
	byField map[string]fight
}

// intent is what a child should be. When it changes, a user may have settled a fight, so all of them start over.
type intent struct {
	hash, shard string
	generation  int64
}

// loadFights returns a copy of the fights over child that have not ended.
func (s *Set[T]) loadFights(owner, desired metav1.Object, child T) fights {
	loaded := fights{
		intent:  intent{desired.GetAnnotations()[hashAnnotation], shardOf(owner), owner.GetGeneration()},
		byField: map[string]fight{},
	}
	if stored, found := s.fights.Get(child.GetUID()); found && stored.(fights).intent == loaded.intent {
		maps.Copy(loaded.byField, stored.(fights).byField)
		maps.DeleteFunc(loaded.byField, func(_ string, f fight) bool { return !time.Now().Before(f.ends) })
	}
	return loaded
}

func (s *Set[T]) storeFights(child T, f fights) {
	if len(f.byField) == 0 {
		s.fights.Delete(child.GetUID())
		return
	}
	s.fights.Set(child.GetUID(), f, maxPause+quietPeriod) // by then all have ended
}

// allowRevert reports whether one of drifts is not paused. It keeps the fights over the others from ending.
func (all fights) allowRevert(drifts []drift) (allowed bool) {
	for _, d := range drifts {
		if f := all.byField[d.field]; time.Now().Before(f.pausedUntil) {
			f.ends = f.pausedUntil.Add(quietPeriod)
			all.byField[d.field] = f
		} else {
			allowed = true
		}
	}
	return allowed
}

func (all fights) countRevert(drifts []drift) {
	now := time.Now()
	for _, d := range drifts {
		f := all.byField[d.field]
		f.reverts++
		if f.reverts >= contestedAfter {
			f.pause = min(max(2*f.pause, firstPause), maxPause)
		}
		f.manager, f.pausedUntil, f.ends = d.manager, now.Add(f.pause), now.Add(quietPeriod)
		all.byField[d.field] = f
	}
}

// contested returns the first contested field in alphabetical order.
func (all fights) contested() (field, manager string, found bool) {
	for name, f := range all.byField {
		if f.reverts >= contestedAfter && (!found || name < field) {
			field, manager, found = name, f.manager, true
		}
	}
	return field, manager, found
}
