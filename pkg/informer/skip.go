package informer

import (
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
)

// The functions in this file replace UndecodableErrors with objects of the caller's type. They
// copy a last good version before they deliver it again, because the original is in the store, and
// client-go lets a transform modify each delivered object.

// skipItems replaces each UndecodableError in the items of a list with the last good version of the
// object. It omits the object if there is no such version.
func skipItems(items []runtime.Object) []runtime.Object {
	decoded := make([]runtime.Object, 0, len(items))
	for _, item := range items {
		if u, isUndecodable := item.(*UndecodableError); !isUndecodable {
			decoded = append(decoded, item)
		} else if u.lastGood != nil {
			decoded = append(decoded, u.lastGood.DeepCopyObject())
		}
	}
	return decoded
}

// skipEvent returns the watch event to deliver instead of an event for the undecodable object u.
// previous is the item that was recorded under the same key before the event, or nil.
//
// The result is a deletion if the object in the store no longer exists. Otherwise the result is a
// bookmark, which leaves the store as it is. Both carry the resourceVersion of u, so that the next
// watch starts after the event.
func (d *decoder) skipEvent(eventType watch.EventType, u *UndecodableError, previous Object) (watch.EventType, Object) {
	stored, isStored := lastGood(previous).(Object)
	if isStored && (eventType == watch.Deleted || stored.GetUID() != u.UID) {
		deleted := stored.DeepCopyObject().(Object)
		deleted.SetResourceVersion(u.ResourceVersion)
		return watch.Deleted, deleted
	}
	bookmark := d.newObject()
	// A Reflector for unstructured objects drops an event that does not have the expected kind.
	bookmark.GetObjectKind().SetGroupVersionKind(u.GroupVersionKind())
	bookmark.SetResourceVersion(u.ResourceVersion)
	return watch.Bookmark, bookmark
}
