package exclusive

import (
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// MergePatch returns a strategic merge patch that has the same effect on live as a server-side
// apply of configured. ours holds the fields that the applying field manager owns, and theirs holds
// the fields that other writers own.
func MergePatch(configured, live map[string]any, ours, theirs *fieldpath.Set) map[string]any {
	patch := runtime.DeepCopyJSON(configured)
	owned := ownedFields{ours: ours, theirs: theirs}
	structPair{configured: patch, live: live}.walk(owned.addRemovals)
	return patch
}

// ownedFields holds the two sets of fields that were passed to MergePatch.
type ownedFields struct{ ours, theirs *fieldpath.Set }

// addRemovals adds directives to p.configured that remove what an apply would remove: the values
// that are ours alone and that are not configured.
func (o ownedFields) addRemovals(p structPair) {
	for field, liveValue := range p.live {
		path := p.pathTo(field)
		isDropped := p.configured[field] == nil && hasPartOf(o.ours, path)
		switch {
		case isDropped && !hasPartOf(o.theirs, path):
			p.configured[field] = nil
		case isDropped && asStruct(liveValue) != nil:
			p.configured[field] = map[string]any{} // the walk continues with the struct's fields
		case isDropped || p.configured[field] != nil:
			o.addItemRemovals(p, field)
		}
	}
}

// addItemRemovals is like addRemovals for the items of a list. It ignores other types of fields.
func (o ownedFields) addItemRemovals(p structPair, list string) {
	items, _ := p.configured[list].([]any)
	// A strategic merge patch confuses ports that differ only in protocol, so replace all ports.
	isReplaced := list == "ports"
	if isReplaced {
		items = append(items, map[string]any{"$patch": "replace"})
	}
	for _, item := range p.unconfiguredItems(list) {
		path := p.pathToItem(list, item)
		switch isRemoved := o.ours.Has(path) && !o.theirs.Has(path); {
		case isReplaced && !isRemoved:
			items = append(items, item)
		case !isReplaced && isRemoved:
			items = append(items, map[string]any{"$patch": "delete", "name": item["name"], "mountPath": item["mountPath"]})
		}
	}
	if items != nil {
		p.configured[list] = items
	}
}

// hasPartOf reports whether fields contains path, or any path below it.
func hasPartOf(fields *fieldpath.Set, path fieldpath.Path) bool {
	if fields.Has(path) {
		return true
	}
	for _, element := range path {
		var found bool
		if fields, found = fields.Children.Get(element); !found {
			return false
		}
	}
	return true
}
