package fielddiff

import "reflect"

// compareUnstructured compares two decoded JSON values and records the paths of their differences.
// a or b is nil if the field is missing from that version of the object.
func (w *walker) compareUnstructured(a, b any) {
	textA, isTextA := a.(string)
	mapA, isMapA := a.(map[string]any)
	mapB, isMapB := b.(map[string]any)
	listA, isListA := a.([]any)
	listB, isListB := b.([]any)
	switch {
	case isTextA:
		w.reportIf(textA != b)
	case len(w.path) == maxDepth:
		w.reportIf(!reflect.DeepEqual(a, b))
	case isMapA && isMapB, len(mapA) > 0 && b == nil, len(mapB) > 0 && a == nil:
		// Treat a missing map as empty. For example, adding the first label is then reported as
		// .metadata.labels.app instead of .metadata.labels.
		compareMaps(w, mapA, mapB, func(a, b any, _ bool) { w.compareUnstructured(a, b) })
	case isListA && isListB && len(listA) == len(listB):
		for n := range listA {
			if w.enter(pathElement{index: n, isIndex: true}) {
				w.compareUnstructured(listA[n], listB[n])
				w.leave()
			}
		}
	default:
		w.reportIf(!reflect.DeepEqual(a, b))
	}
}
