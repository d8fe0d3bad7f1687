package staleness

import (
	"context"
	"time"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/revision"
	"github.com/steadwatch/steadwatch/pkg/internal/await"
)

// listSequence records which lists have started and completed, and whether a relist is due.
type listSequence struct {
	// Lists are numbered from 1. The numbers ensure that a list does not count as the requested
	// relist if it started before the request.
	started, completed, required int
	startedAt, completedAt       time.Time
	// notBefore is the earliest time at which the next list can start while watches keep failing.
	notBefore time.Time
	// version is the resourceVersion of the latest complete list.
	version string
	// confirmedVersion is the resourceVersion of the latest consistent read that confirmed the
	// cache without a relist. Each list resets it.
	confirmedVersion string
	forcedRelists    int
}

func (l *listSequence) requireRelist()    { l.required = l.started + 1 }
func (l *listSequence) isRelistDue() bool { return l.completed < l.required }
func (l *listSequence) isPending() bool   { return l.completed < max(l.started, l.required) }

// StartList records the start of a list, and returns the context to use for it. The context is
// canceled if a relist is requested in the meantime.
//
// While watches keep failing, StartList throttles lists. It blocks until 30 seconds have passed
// since the previous list.
func (t *Tracker) StartList(ctx context.Context) context.Context {
	t.mu.Lock()
	t.stopRequest() // releases the context of the previous request
	ctx, t.stopRequest = context.WithCancel(ctx)
	t.lists.started++
	t.lists.startedAt = time.Now()
	isThrottled := t.watches.history.NeedsRelist()
	due := t.lists.notBefore
	t.mu.Unlock()

	if remaining := time.Until(due); isThrottled && remaining > 0 {
		await.Delay(ctx, remaining)
	}
	return ctx
}

// RecordList records that the current list completed with the given resourceVersion.
func (t *Tracker) RecordList(resourceVersion string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.clearError()
	if t.lists.completed > 0 && t.lists.isRelistDue() {
		t.lists.forcedRelists++
	}
	t.lists.completed = t.lists.started
	t.lists.version = resourceVersion
	t.lists.confirmedVersion = ""
	t.lists.completedAt = time.Now()
	t.lists.notBefore = time.Now().Add(relistInterval)
}

// recordConfirmation records that the cache was found to be up to date with a list from the API
// server. resourceVersion is the version of that list.
func (t *Tracker) recordConfirmation(resourceVersion string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lists.confirmedVersion = resourceVersion
}

// PredatesConfirmation reports whether resourceVersion is at or before the latest confirmation (a
// check that found the cache up to date with the API server). It returns false if there was no
// confirmation since the last relist.
//
// A delayed watch can still deliver events from before a confirmation, for objects that were
// created and then deleted. The caller uses this method to recognize such events.
func (t *Tracker) PredatesConfirmation(resourceVersion string) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	confirmed := t.lists.confirmedVersion
	return confirmed != "" && (resourceVersion == confirmed || revision.IsOlder(resourceVersion, confirmed))
}

// RequestRelist forces a relist by canceling the current list or watch, including any backoff. It
// returns the sequence number that the new list will have.
func (t *Tracker) RequestRelist() int {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.lists.requireRelist()
	t.lists.notBefore = time.Time{}
	t.stopRequest()
	return t.lists.required
}
