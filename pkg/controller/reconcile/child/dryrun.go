package child

import (
	"context"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/json"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

// dryRun asks the API server whether applying patch would be valid if the child had the
// managedFields of live. A dry run of an apply always uses the stored managedFields, so dryRun
// sends a strategic merge patch with the same effect.
func (s *Set[T]) dryRun(ctx context.Context, patch *unstructured.Unstructured, live T) error {
	theirEntries := slices.DeleteFunc(slices.Clone(live.GetManagedFields()), s.isOurs)
	theirs, err := s.allFields(patch, theirEntries)
	if err != nil {
		return err
	}
	ours, err := s.ourFields(patch, live)
	if err != nil {
		return err
	}
	owned := ownership{ours: ours, theirs: theirs}
	patch = patch.DeepCopy()
	structPair{configured: patch.Object, live: contentOf(live)}.walk(owned.addRemovals)
	data, _ := json.Marshal(patch.Object) // cannot fail: it was decoded from JSON
	options := metav1.PatchOptions{FieldManager: s.owner.fieldManager, DryRun: []string{metav1.DryRunAll}}
	_, err = s.client(patch.GetNamespace()).Patch(ctx, patch.GetName(), types.StrategicMergePatchType, data, options)
	return err
}

// ownership holds the fields of a child that the Set owns, and the fields that other writers own.
type ownership struct{ ours, theirs *fieldpath.Set }

// addRemovals adds directives to p.configured that remove what an apply would remove: the values
// that only the Set owns and that are not configured.
func (o ownership) addRemovals(p structPair) {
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
func (o ownership) addItemRemovals(p structPair, list string) {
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
