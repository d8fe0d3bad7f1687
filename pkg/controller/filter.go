package controller

import (
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// IgnoreStatusUpdates returns an event handler that is like h, but drops the updates that change
// only the status. Use it only for objects whose status this controller writes.
//
// If an update removes the Ready condition, the handler still enqueues the key after 1 to 30
// seconds, so that the controller writes its conditions again. The handler cannot tell who removed
// the condition, so a reconcile must never remove it, not even between two of its own writes.
//
// The handler recognizes a status update only if the object has a generation and the cache contains
// the changed part of the status. With a metadata-only informer, or with Fields or a Transform that
// drop the status, it passes every update.
func (h EventHandler) IgnoreStatusUpdates() EventHandler {
	h.ignoresStatus = true
	return h
}

// Filter returns an event handler that is like h, but drops the updates and resyncs for which
// predicate returns false. Creations and deletions always pass, also if a relist reports them as
// one update. predicate must not block. For example, Filter(GenerationChanged) passes only the
// updates that change the spec.
func (h EventHandler) Filter(predicate func(before, after metav1.Object) bool) EventHandler {
	h.filters = append(slices.Clip(h.filters), predicate)
	return h
}

func (h EventHandler) passesFilters(before, after metav1.Object) bool {
	if before.GetUID() != after.GetUID() {
		return true
	}
	for _, predicate := range h.filters {
		if !predicate(before, after) {
			return false
		}
	}
	return true
}

// GenerationChanged is a predicate for [EventHandler.Filter]. It reports whether an update has
// changed metadata.generation, which the API server increments for a new spec and at the start of a
// deletion. It is always false for kinds that have no generation, such as ConfigMaps and Services.
func GenerationChanged(before, after metav1.Object) bool {
	return before.GetGeneration() != after.GetGeneration()
}
