package child

import (
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/controller/internal/pause"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// drift is a field of a child that is not as Apply wants it.
type drift struct {
	field   string
	manager string // who owns it now, or "": the API server does not record who has removed a field
	foreign bool   // another writer has caused it, so reverting it is worth an Event
}

// findDrift returns the drift of a child whose configuration has not changed. owned is what this Set has applied.
func (s *Set[T]) findDrift(owner metav1.Object, desired *unstructured.Unstructured, current T, owned *fieldpath.Set) []drift {
	lost := s.missingFields(owned, desired, current)
	if len(lost) > 1 { // kubectl rollout undo also restores the hash, which would mean nothing in a message to its user
		lost = slices.DeleteFunc(lost, func(field fieldpath.Path) bool { return isOnlyTheHash(field, desired) })
	}
	var outdated []fieldpath.Path // these follow the owner, so they can differ without any other writer
	if shardOf(current) != shardOf(owner) {
		outdated = append(outdated, shardPath)
	}
	if s.refersToOtherOwnerVersion(current) {
		outdated = append(outdated, pathOf("metadata", "ownerReferences"))
	}

	// A child that was never applied is being taken over. The controller may also write to it by other means than Apply.
	mayBeForeign := func(manager string) bool { return !owned.Empty() && manager != s.fieldManager }
	var drifts []drift
	for i, manager := range s.otherManagers(current, lost) {
		drifts = append(drifts, drift{field: lost[i].String(), manager: manager, foreign: mayBeForeign(manager)})
	}
	for i, manager := range s.otherManagers(current, outdated) {
		drifts = append(drifts, drift{field: outdated[i].String(), manager: manager, foreign: manager != "" && mayBeForeign(manager)})
	}
	return drifts
}

// isOnlyTheHash reports whether desired has nothing but the hashAnnotation at field.
func isOnlyTheHash(field fieldpath.Path, desired metav1.Object) bool {
	if field.Equals(pathOf("metadata", "annotations")) {
		return len(desired.GetAnnotations()) == 1
	}
	return field.Equals(hashPath)
}

// otherManagers returns for each field the manager that owns it or a part of it, or "". It ignores this Set's applies.
func (s *Set[T]) otherManagers(child T, fields []fieldpath.Path) []string {
	if len(fields) == 0 {
		return nil
	}
	managers := make([]string, len(fields))
	for _, entry := range child.GetManagedFields() {
		if s.isOurs(entry) {
			continue
		}
		theirs := s.fieldsOf(entry)
		for i, field := range fields {
			if managers[i] == "" && hasPartOf(theirs, field) {
				managers[i] = entry.Manager
			}
		}
	}
	return managers
}

// recordRevert tells the owner's users by an Event whose change did not last.
func (s *Set[T]) recordRevert(owner metav1.Object, child T, drifts []drift) {
	object, isObject := owner.(runtime.Object)
	changes := describeForeignChanges(drifts)
	if s.Events == nil || !isObject || changes == "" {
		return
	}
	s.Events.Event(object, corev1.EventTypeWarning, "Reverted", status.Sanitize(fmt.Sprintf(
		"%v %q: reverted %s. Change the %s instead, or pause it with the annotation %s=REASON. Fields that were added are still there.",
		s.cached, child.GetName(), changes, s.ownerKind.Kind, pause.Annotation)))
}

// describeForeignChanges lists a few of the foreign drifts, and prefers those whose writer is known. It returns "" if
// there are none.
func describeForeignChanges(drifts []drift) string {
	const maxListed = 3
	var changed, removed []string
	for _, d := range drifts {
		if !d.foreign {
			continue
		}
		if d.manager == "" {
			removed = append(removed, d.field+", removed by another writer")
		} else {
			changed = append(changed, d.field+", changed by "+describeWriter(d.manager))
		}
	}
	changes := slices.Concat(changed, removed)
	if len(changes) > maxListed {
		changes = append(changes[:maxListed], fmt.Sprintf("and %d more", len(changes)-maxListed))
	}
	return strings.Join(changes, "; ")
}

func describeWriter(manager string) string {
	if manager == "" {
		return "another writer"
	}
	return fmt.Sprintf("field manager %q", manager)
}
