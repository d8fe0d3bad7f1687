package fielddiff

import "reflect"

// compareUnstructured compares two values of decoded JSON at the current path. A value is nil if its
// object lacks the path.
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
		// A missing map counts as empty, so that the first label has the same path as a later one.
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
