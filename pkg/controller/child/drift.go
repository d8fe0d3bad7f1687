package child

import (
	"context"
	"fmt"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// drift is a field of a child that is not as Apply wants it.
type drift struct {
	field    string
	manager  string // who has it now. The API server does not record who has removed a field.
	expected bool   // it does not come from another writer, or nothing shows that
}

// findDrift returns the drift of a child whose configuration has not changed. owned is what this Set has applied.
func (s *Set[T]) findDrift(owner metav1.Object, desired *unstructured.Unstructured, current T, owned *fieldpath.Set) []drift {
	fields := s.missingFields(owned, desired, current)
	if len(fields) > 1 { // kubectl rollout undo also restores the hash, which means nothing to its user
		fields = slices.DeleteFunc(fields, func(field fieldpath.Path) bool {
			return field.Equals(hashPath) || field.Equals(pathOf("metadata", "annotations")) && len(desired.GetAnnotations()) == 1
		})
	}
	configured := len(fields)
	if shardOf(current) != shardOf(owner) {
		fields = append(fields, shardPath)
	}
	if s.namesOtherVersion(current) {
		fields = append(fields, pathOf("metadata", "ownerReferences"))
	}

	drifts := make([]drift, len(fields))
	for i, manager := range s.otherManagers(current, fields) {
		// A child that is taken over was never applied. The shard and the API version change with the owner, too.
		expected := owned.Empty() || manager == s.fieldManager || i >= configured && manager == ""
		drifts[i] = drift{field: fields[i].String(), manager: manager, expected: expected}
	}
	return drifts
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

// hasPartOf reports whether fields has path, or something below it.
func hasPartOf(fields *fieldpath.Set, path fieldpath.Path) bool {
	if fields.Has(path) {
		return true
	}
	for _, element := range path {
		below, found := fields.Children.Get(element)
		if !found {
			return false
		}
		fields = below
	}
	return true
}

func describeWriter(manager string) string {
	if manager == "" {
		return "another writer"
	}
	return fmt.Sprintf("field manager %q", manager)
}

// revert overwrites the drift of a child, if it has any, unless all of it is in fights that are paused. It returns an
// error for as long as a field is contested, whoever has it at the moment, so that the status of the owner is steady.
func (s *Set[T]) revert(ctx context.Context, owner metav1.Object, desired *unstructured.Unstructured,
	current T, drifts []drift) (none T, _ error) {
	child, fights := current, s.loadFights(owner, desired, current)
	if fights.allowRevert(drifts) {
		var err error
		if child, err = s.overwrite(ctx, owner, desired, current); err != nil {
			return none, err
		}
		if child.GetResourceVersion() != current.GetResourceVersion() {
			fights.countRevert(drifts)
			s.recordRevert(owner, child, drifts)
		}
	}
	s.storeFights(current, fights)
	if field, manager, found := fights.contested(); found {
		return none, s.contestedError(current, field, manager)
	}
	return child, nil
}

// recordRevert tells the owner's users whose change did not last.
func (s *Set[T]) recordRevert(owner metav1.Object, child T, drifts []drift) {
	const maxNamed = 3
	object, isObject := owner.(runtime.Object)
	var named, anonymous []string
	for _, d := range drifts {
		switch {
		case d.expected:
		case d.manager == "":
			anonymous = append(anonymous, d.field+", removed by another writer")
		default:
			named = append(named, d.field+", changed by "+describeWriter(d.manager))
		}
	}
	changes := slices.Concat(named, anonymous)
	if s.Events == nil || !isObject || len(changes) == 0 {
		return
	}
	if len(changes) > maxNamed {
		changes = append(changes[:maxNamed], fmt.Sprintf("and %d more", len(changes)-maxNamed))
	}
	s.Events.Event(object, corev1.EventTypeWarning, "Reverted", status.Sanitize(fmt.Sprintf(
		"%v %q: reverted %s. Change the %s instead. Fields that were added are still there.",
		s.cached, child.GetName(), strings.Join(changes, "; "), s.ownerKind.Kind)))
}
