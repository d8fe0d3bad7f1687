package conversion

import (
	"errors"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// CheckUpgrade returns an error if replacing the installed CRD with next would rename a field of a
// version in which objects are stored. No conversion runs within a version, so those objects would
// lose the field. Adding or removing a field together with its move is no error. installed must
// come from the API server, because only its status lists the stored versions.
func CheckUpgrade(installed, next *unstructured.Unstructured) error {
	schemasBefore, schemasAfter := schemasOf(installed), schemasOf(next)
	before, beforeErr := declaredMoves(installed.GetAnnotations(), schemasBefore)
	after, afterErr := declaredMoves(next.GetAnnotations(), schemasAfter)
	errs := []error{beforeErr, afterErr}
	stored, _, _ := unstructured.NestedStringSlice(installed.Object, "status", "storedVersions")
	for _, version := range stored {
		added := renamingMoves(after[version], before[version], parseSchema(schemasBefore[version], ""))
		removed := renamingMoves(before[version], after[version], parseSchema(schemasAfter[version], ""))
		if changed := append(added, removed...); len(changed) > 0 {
			errs = append(errs, fmt.Errorf("objects of %s are stored in %s, and would lose a field if the moves %v changed: "+
				"keep the field names of %[2]s, and rename the field in a new version", next.GetName(), version, changed))
		}
	}
	return errors.Join(errs...)
}

// renamingMoves returns the moves of one release for whose field another release has another name.
// otherMoves and otherSchema describe the same version in that other release.
func renamingMoves(moves, otherMoves []move, otherSchema *schema) []move {
	return slices.DeleteFunc(slices.Clone(moves), func(m move) bool {
		isSame := func(other move) bool { return other.String() == m.String() }
		hasSameSource := func(other move) bool { return other.From.String() == m.From.String() }
		isInOther := otherSchema.has(m.From.Path) || slices.ContainsFunc(otherMoves, hasSameSource)
		return !isInOther || slices.ContainsFunc(otherMoves, isSame)
	})
}

// has reports whether s has a field at the given path.
func (s *schema) has(path []string) bool {
	for _, name := range path {
		if s = s.children[name]; s == nil {
			return false
		}
	}
	return true
}
