package compare

import (
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// UpgradeSnapshot holds the objects before, during and after an upgrade of the controller.
type UpgradeSnapshot struct {
	// Before and After hold the objects while the cluster is idle before and after the upgrade.
	// Between holds every version that was stored during the upgrade. These versions matter because
	// a pod template that is changed and then reverted still restarts the pods.
	Before, Between, After []*unstructured.Unstructured
	// WritesStatus holds the normalized names of the objects whose status the controller writes.
	WritesStatus map[string]bool
}

// CompareUpgrade returns the changes that an upgrade of the controller made. findings holds the
// changes that disrupt a workload: rollouts, deleted or recreated objects, and new values for
// existing keys of a Secret. otherChanges holds all other changes, except for updated timestamps.
func CompareUpgrade(s UpgradeSnapshot, n *Normalizer) (findings, otherChanges []Finding) {
	created := slices.DeleteFunc(slices.Clone(s.After), func(o *unstructured.Unstructured) bool { return withUIDOf(o, s.Before) != nil })
	for _, before := range s.Before {
		name := n.NameOf(before)
		after := withUIDOf(before, s.After)
		if after == nil || (after.GetDeletionTimestamp() != nil && before.GetDeletionTimestamp() == nil) {
			deletion := Finding{Kind: Failed, Field: Field{name, Deletions}, Message: "the upgrade deleted the object"}
			after = nil
			if i := slices.IndexFunc(created, func(o *unstructured.Unstructured) bool { return n.NameOf(o) == name }); i >= 0 {
				deletion.Message += " and created it again"
				after = created[i]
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

// disruptiveChanges compares two versions of an object, and returns a finding for each change to
// its pod template or to an existing key of a Secret. It does not normalize the values, because
// even a new timestamp in a template restarts the pods.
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

// normalizedChanges returns a finding for each field whose normalized value differs between before
// and after.
func normalizedChanges(before, after *unstructured.Unstructured, writesStatus map[string]bool, n *Normalizer) (changes []Finding) {
	stateOf := func(o *unstructured.Unstructured) FieldValues {
		return NewFieldValues(Snapshot{Objects: []*unstructured.Unstructured{o}, WritesStatus: writesStatus}, n, nil)
	}
	want, got := stateOf(before), stateOf(after)
	for _, f := range differingFields(want, got) {
		changes = append(changes, Finding{Kind: ChangedByUpgrade, Field: f, Got: got[f], Want: want[f]})
	}
	return changes
}

// AppendNew appends the elements of more to findings. It skips an element if findings already
// contains a finding for the same field.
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

// withUIDOf returns the element of objects that has the same UID as o, or nil if there is none.
func withUIDOf(o *unstructured.Unstructured, objects []*unstructured.Unstructured) *unstructured.Unstructured {
	for _, other := range objects {
		if other.GetUID() == o.GetUID() {
			return other
		}
	}
	return nil
}
