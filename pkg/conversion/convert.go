package conversion

import "slices"

// convert undoes the moves of the version from, and then performs the moves of the version to.
func (v versionMoves) convert(object *value, from, to string) {
	for _, m := range slices.Backward(v[from]) {
		m.reversed().apply(object, 0)
	}
	for _, m := range v[to] {
		m.apply(object, 0)
	}
}

// apply performs the move inside v, which is the value at the first depth names of both paths.
func (m move) apply(v *value, depth int) {
	switch name := m.From.Path[depth]; {
	case name == wildcard:
		for _, item := range v.asList() {
			m.apply(item, depth+1)
		}
		for _, item := range v.asObject() {
			m.apply(item, depth+1)
		}
	case depth < m.sharedParents():
		m.apply(v.asObject()[name], depth+1)
	default:
		if taken, found := m.From.take(v.asObject(), depth); found {
			m.To.put(v.asObject(), depth, taken)
		}
	}
}

// take removes the field from object, and each empty parent that the other version lacks. object
// holds the name at the given depth of the path.
func (f field) take(object map[string]*value, depth int) (taken *value, found bool) {
	name := f.Path[depth]
	child, found := object[name]
	switch {
	case depth == len(f.Path)-1:
		delete(object, name)
		return child, found
	case child == nil:
		return nil, false
	case child.asObject() == nil && depth < f.Kept:
		return nil, false // the value keeps its place
	case child.asObject() == nil:
		// The value also stays for the moves of the other fields, until the API server prunes it.
		return misfit{parent: f.upTo(depth), stored: child}.encode(), true
	}
	taken, found = f.take(child.members, depth+1)
	if m, ok := misfitAt(f, depth, taken); ok && m.moved != nil {
		if child.isEmpty() { // otherwise a write has replaced the stored value
			object[name] = m.stored
		}
		return m.moved, true
	}
	if depth >= f.Kept && len(child.members) == 0 {
		delete(object, name)
	}
	return taken, found
}

// put sets the field in object, and creates its parents. object holds the name at the given depth
// of the path.
func (f field) put(object map[string]*value, depth int, v *value) {
	name := f.Path[depth]
	if depth == len(f.Path)-1 {
		object[name] = v
		return
	}
	child := object[name]
	if m, ok := misfitAt(f, depth, v); ok && m.moved == nil {
		if child.asObject() == nil { // otherwise a write has replaced the stored value
			object[name] = m.stored
		}
		return
	}
	if child.asObject() == nil {
		if child != nil && !child.isRestored {
			v = misfit{parent: f.upTo(depth), stored: child, moved: v}.encode()
		}
		child = &value{members: map[string]*value{}}
		object[name] = child
	}
	f.put(child.members, depth+1, v)
}
