package compare

import (
	"cmp"
	"encoding/base64"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// Field identifies a field of an object, such as ".spec.replicas" of "Deployment/web". A Field with
// an empty Path stands for the object itself.
type Field struct{ Object, Path string }

func (f Field) String() string { return strings.TrimSpace(f.Object + " " + f.Path) }

// Compare orders fields by their object, and then by their path.
func (f Field) Compare(other Field) int {
	return cmp.Or(strings.Compare(f.Object, other.Object), strings.Compare(f.Path, other.Path))
}

// These paths do not name a part of an object, but count what has happened to the object.
const (
	Creations = "(creations)"
	Deletions = "(deletions)"
	Rollouts  = "(rollouts)"
)

// State holds the normalized values of all fields of a run's objects. Objects with generated names
// share one name, so each field has a sorted list with one value from each such object. The Field
// for an object itself has one empty value for each object of that name.
type State map[Field][]string

func (s State) add(f Field, value string) {
	position, _ := slices.BinarySearch(s[f], value)
	s[f] = slices.Insert(s[f], position, value)
}

// Snapshot holds the objects of a run after a step.
type Snapshot struct {
	Objects []*unstructured.Unstructured
	// BeforeStep holds the objects as they were before the step, to detect rollouts.
	BeforeStep []*unstructured.Unstructured
	// WritesStatus holds the normalized names of the objects whose status the controller writes.
	// The status of any other object is the work of another controller, and is left out.
	WritesStatus map[string]bool
}

// NewState returns the normalized state of a snapshot.
func NewState(snapshot Snapshot, n *Normalizer, ignore IgnoreList) State {
	state := State{}
	for _, o := range snapshot.Objects {
		name := n.NameOf(o)
		state.add(Field{Object: name}, "")
		for _, l := range flatten("", o.Object) {
			if !IsStatus(l.path) || snapshot.WritesStatus[name] {
				state.add(Field{name, n.Text(l.path)}, format(comparableValue(o, l), n.Text))
			}
		}

		// The template itself may show a rollout only in a time or in a hash that is not compared.
		if podTemplate(o) != nil {
			isRolledOutSince := func(before *unstructured.Unstructured) bool {
				return before.GetUID() == o.GetUID() && IsRollout(before, o, n, ignore)
			}
			if slices.ContainsFunc(snapshot.BeforeStep, isRolledOutSince) {
				state.add(Field{name, Rollouts}, "a rollout in this step")
			} else {
				state.add(Field{name, Rollouts}, "no rollout in this step")
			}
		}
	}
	return state
}

// comparableValue returns the value of a leaf in a form that can be the same in all runs.
func comparableValue(o *unstructured.Unstructured, l leaf) any {
	text, isText := l.value.(string)
	switch {
	case IsStatus(l.path) && strings.HasSuffix(l.path, ".observedGeneration"):
		if l.value == o.GetGeneration() {
			return unquoted("<current>")
		}
		return unquoted("<outdated>")
	case isText && (isSecret(o) && isBelow(l.path, ".data") || o.GetKind() == "ConfigMap" && isBelow(l.path, ".binaryData")):
		// The namespace in a connection string could not be recognized in base64.
		if decoded, err := base64.StdEncoding.DecodeString(text); err == nil {
			return string(decoded)
		}
	}
	return l.value
}

func isSecret(o *unstructured.Unstructured) bool {
	return o.GetKind() == "Secret" && o.GetAPIVersion() == "v1"
}

const podTemplatePath = ".spec.template"

// podTemplate returns the pod template of a workload, or nil for any other object.
func podTemplate(o *unstructured.Unstructured) any {
	template, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "template")
	return template
}

// IsRollout reports whether the pod template differs between two versions of an object, in a field
// that is not ignored.
func IsRollout(before, after *unstructured.Unstructured, n *Normalizer, ignore IgnoreList) bool {
	return slices.ContainsFunc(ChangedPaths(before, after), func(path string) bool {
		return isBelow(path, podTemplatePath) && !ignore.Matches(Field{n.NameOf(after), n.Text(path)})
	})
}

// ChangedPaths returns the sorted paths of the fields that differ between two versions of an object.
// Neither the values nor the paths are normalized, so a new timestamp is a change.
func ChangedPaths(before, after *unstructured.Unstructured) (paths []string) {
	for _, f := range differingFields(rawState(before), rawState(after)) {
		paths = append(paths, f.Path)
	}
	return paths
}

// rawState returns the fields of one object as they are. Their Object is empty.
func rawState(o *unstructured.Unstructured) State {
	state := State{}
	for _, l := range flatten("", o.Object) {
		state.add(Field{Path: l.path}, format(l.value, func(text string) string { return text }))
	}
	return state
}

// differingFields returns the sorted fields in which two states differ. It leaves out a difference
// that only follows from another, such as the fields of an object that is missing.
func differingFields(a, b State) (fields []Field) {
	all := State{}
	maps.Copy(all, a)
	maps.Copy(all, b)
	for f := range all {
		object := Field{Object: f.Object}
		switch {
		case slices.Equal(a[f], b[f]):
		case f != object && !slices.Equal(a[object], b[object]):
		case strings.HasSuffix(f.Path, orderSuffix) && !isReordered(a[f], b[f]):
		case hasGainedContent(f, a, b), hasGainedContent(f, b, a):
		default:
			fields = append(fields, f)
		}
	}
	slices.SortFunc(fields, Field.Compare)
	return fields
}

// isReordered reports whether the items that two versions of a list have in common are in another
// order. Its arguments are the values of a field whose path ends with orderSuffix.
func isReordered(a, b []string) bool {
	onlyCommon := func(order, other string) []string {
		others := strings.Split(other, ", ")
		return slices.DeleteFunc(strings.Split(order, ", "), func(name string) bool { return !slices.Contains(others, name) })
	}
	for i := range min(len(a), len(b)) {
		if !slices.Equal(onlyCommon(a[i], b[i]), onlyCommon(b[i], a[i])) {
			return true
		}
	}
	return false
}

// hasGainedContent reports whether a map or a list is empty in one state, and has fields in the other.
func hasGainedContent(f Field, before, after State) bool {
	if len(after[f]) > 0 || !slices.Contains(before[f], emptyMap) && !slices.Contains(before[f], emptyList) {
		return false
	}
	if len(after[Field{Object: f.Object}]) > 1 { // The content may belong to another object of that name.
		return false
	}
	for other := range after {
		if other.Object == f.Object && isBelow(other.Path, f.Path) {
			return true
		}
	}
	return false
}
