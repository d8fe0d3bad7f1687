package compare

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// UpgradeSnapshot holds the objects of a run around the time at which another version of the controller
// takes over.
type UpgradeSnapshot struct {
	// Before and After hold the objects at rest. Between holds every version that was stored
	// meanwhile, because a template that is changed and changed back still restarts the pods.
	Before, Between, After []*unstructured.Unstructured
	// WritesStatus is as in a Snapshot.
	WritesStatus map[string]bool
}

// CompareUpgrade returns what a takeover has changed. The findings are the changes that disturb a
// workload: a rollout, a deleted or recreated object, and a new value for a key of a Secret. All
// other changes are returned separately, apart from new timestamps.
func CompareUpgrade(s UpgradeSnapshot, n *Normalizer) (findings, otherChanges []Finding) {
	created := slices.DeleteFunc(slices.Clone(s.After), func(o *unstructured.Unstructured) bool { return withUIDOf(o, s.Before) != nil })
	for _, before := range s.Before {
		name, after := n.NameOf(before), withUIDOf(before, s.After)
		if after == nil || after.GetDeletionTimestamp() != nil && before.GetDeletionTimestamp() == nil {
			deletion := Finding{Kind: DeletedByUpgrade, Field: Field{name, Deletions}}
			after = nil
			if i := slices.IndexFunc(created, func(o *unstructured.Unstructured) bool { return n.NameOf(o) == name }); i >= 0 {
				deletion.Kind, after = RecreatedByUpgrade, created[i]
				created = slices.Delete(created, i, i+1)
			}
			findings = append(findings, deletion)
		}

		for _, version := range s.Between {
			if version.GetUID() == before.GetUID() {
				findings = AppendNew(findings, disruptiveChanges(name, before, version, n))
			}
		}
		if after != nil {
			findings = AppendNew(findings, disruptiveChanges(name, before, after, n))
			otherChanges = AppendNew(otherChanges, normalizedChanges(before, after, s.WritesStatus, n))
		}
	}
	otherChanges = slices.DeleteFunc(otherChanges, func(f Finding) bool { return hasField(findings, f.Field) })
	for _, o := range created {
		otherChanges = append(otherChanges, Finding{Kind: ChangedByUpgrade, Field: Field{Object: n.NameOf(o)}})
	}

	byField := func(a, b Finding) int { return a.Field.Compare(b.Field) }
	slices.SortStableFunc(findings, byField)
	slices.SortStableFunc(otherChanges, byField)
	return findings, otherChanges
}

// disruptiveChanges returns the changes to a pod template, and to the existing keys of a Secret. It
// compares the values as they are, because a new timestamp in a template also restarts the pods.
func disruptiveChanges(name string, before, after *unstructured.Unstructured, n *Normalizer) (findings []Finding) {
	want, got := rawState(before), rawState(after)
	for _, f := range differingFields(want, got) {
		finding := Finding{Field: Field{name, n.Text(f.Path)}, Got: got[f], Want: want[f]}
		switch {
		case isBelow(f.Path, podTemplatePath):
			finding.Kind = RolledOutByUpgrade
		case isSecret(before) && isBelow(f.Path, ".data") && len(want[f]) > 0:
			finding.Kind = ChangedByUpgrade
		default:
			continue
		}
		findings = append(findings, finding)
	}
	return findings
}

// normalizedChanges returns the fields whose normalized values differ between two objects.
func normalizedChanges(before, after *unstructured.Unstructured, writesStatus map[string]bool, n *Normalizer) (changes []Finding) {
	stateOf := func(o *unstructured.Unstructured) State {
		return NewState(Snapshot{Objects: []*unstructured.Unstructured{o}, WritesStatus: writesStatus}, n, nil)
	}
	want, got := stateOf(before), stateOf(after)
	for _, f := range differingFields(want, got) {
		changes = append(changes, Finding{Kind: ChangedByUpgrade, Field: f, Got: got[f], Want: want[f]})
	}
	return changes
}

// AppendNew appends the findings for which the first list has no finding about the same field yet.
func AppendNew(findings, more []Finding) []Finding {
	for _, f := range more {
		if !hasField(findings, f.Field) {
			findings = append(findings, f)
		}
	}
	return findings
}

func hasField(findings []Finding, field Field) bool {
	return slices.ContainsFunc(findings, func(f Finding) bool { return f.Field == field })
}

// withUIDOf returns the object in a list that has the same UID as o, or nil.
func withUIDOf(o *unstructured.Unstructured, objects []*unstructured.Unstructured) *unstructured.Unstructured {
	for _, other := range objects {
		if other.GetUID() == o.GetUID() {
			return other
		}
	}
	return nil
}
