package informer

import (
	"context"
	"errors"
	"net/http"
	"reflect"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/apiserver"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/revision"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/staleness"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/watchpolicy"
	"github.com/steadwatch/steadwatch/pkg/internal/wire"
)

// minWatchDuration is client-go's limit for a "very short watch". A Reflector relists if a watch
// ends sooner and has delivered no event.
const minWatchDuration = time.Second

// WatchWithContext opens a watch that delivers every event as it is.
func (s *source) WatchWithContext(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	return s.watch(ctx, o, func(eventType watch.EventType, object, _ Object) (watch.EventType, Object) { return eventType, object })
}

// eventFilter returns the event to deliver in place of an event for o. previous is the item that
// was recorded under the same key before the event, or nil.
type eventFilter func(eventType watch.EventType, o, previous Object) (watch.EventType, Object)

// watch opens a watch for the changes after o.ResourceVersion, with the timeouts that package
// watchpolicy chooses. If a timeout expires, the Reflector sees a normal end of the watch, and
// opens the next watch.
func (s *source) watch(ctx context.Context, o metav1.ListOptions, filter eventFilter) (watch.Interface, error) {
	ctx, err := s.tracker.StartWatch(ctx)
	if err != nil {
		return nil, err
	}
	previous := s.tracker.Snapshot()
	earliestEnd := time.Now().Add(minWatchDuration)
	w, err := s.client.Watch(ctx, o, previous.Watches.Next(s.idleTimeout), func(err error) { s.tracker.RecordError(ctx, err) })
	if err != nil {
		return s.handleWatchError(ctx, err)
	}
	if followsOutage := s.tracker.RecordOpenWatch(ctx); followsOutage {
		s.afterOutage()
	}
	events := &eventDecoder{
		ctx: ctx, source: s, watch: w, filter: filter, closed: make(chan struct{}),
		startVersion: o.ResourceVersion, earliestEnd: earliestEnd, previousTimedOutAt: previous.TimedOutAt,
	}
	reporter := apierrors.NewClientErrorReporter(http.StatusInternalServerError, http.MethodGet, "ClientWatchDecoding")
	return watch.NewStreamWatcherWithLogger(klog.FromContext(ctx), events, reporter), nil
}

// handleWatchError handles a watch request that failed with err, and returns the result for the
// Reflector. An empty watch makes the Reflector open another watch. An error, such as
// staleness.ErrNeedsRelist, makes the Reflector relist.
func (s *source) handleWatchError(ctx context.Context, err error) (watch.Interface, error) {
	switch {
	case ctx.Err() != nil:
		// The tracker canceled the request because a relist is needed.
		return nil, staleness.ErrNeedsRelist
	case apierrors.IsMethodNotSupported(err):
		// The resource does not support watches. This is not a failure, because the Reflector polls
		// such a resource by relisting.
		s.tracker.RecordUnwatchable(ctx)
		return nil, staleness.ErrNeedsRelist
	case errors.Is(err, apiserver.ErrNoResponse):
		// The response headers did not arrive within the idle timeout. Treat this like any other
		// silent watch.
		s.tracker.RecordWatch(ctx, watchpolicy.Result{End: watchpolicy.TimedOut})
		return watch.NewEmptyWatch(), nil
	}
	s.tracker.RecordWatch(ctx, watchpolicy.Result{End: watchpolicy.Broken})
	// If the client has given up on the watch, lists might still work.
	if errors.Is(err, apiserver.ErrCannotOpen) {
		return nil, staleness.ErrNeedsRelist
	}
	return nil, err
}

// eventDecoder implements watch.Decoder for one watch. It decodes and transforms the object in each
// event, and reports the outcome of the watch to the staleness.Tracker.
type eventDecoder struct {
	ctx    context.Context
	source *source
	watch  *apiserver.Watch
	filter eventFilter
	closed chan struct{} // closed by Close
	// startVersion is the resourceVersion at which the watch began.
	startVersion string
	// earliestEnd is minWatchDuration after the request, or zero once an event has arrived.
	earliestEnd time.Time
	// previousTimedOutAt is when the previous watch reached its idle timeout, or zero. It is reset
	// by the first change. If a probe saw that change before this time, the previous watch was
	// silent.
	previousTimedOutAt time.Time
}

// Decode returns the next event for the Reflector.
func (d *eventDecoder) Decode() (watch.EventType, runtime.Object, error) {
	s := d.source
	for {
		eventType, raw, err := d.watch.Next()
		if err != nil {
			// If the stream ends in the middle of an event, the next watch delivers that event
			// again.
			d.waitForEarliestEnd()
			return "", nil, err
		}
		d.earliestEnd = time.Time{}
		if eventType == watch.Error {
			status, err := d.decodeStatus(raw)
			return watch.Error, status, err
		}
		o := s.decoder.decode(raw)
		if eventType != watch.Added || !d.isRepeated(o, raw) {
			eventType, o = d.deliver(eventType, o, raw)
			return eventType, o, nil
		}
		s.tracker.RecordEvent(d.ctx, "") // the watch works, but has not advanced
	}
}

// decodeStatus decodes and records the object of an error event.
func (d *eventDecoder) decodeStatus(raw wire.Raw) (*metav1.Status, error) {
	status := &metav1.Status{}
	err := raw.Unmarshal(status)
	// 410 Gone is the API server's normal way to request a relist, so do not record it as an error.
	if status.Code != http.StatusGone {
		d.source.tracker.RecordErrorEvent(d.ctx, apierrors.FromObject(status))
	}
	return status, err
}

// isRepeated reports whether an added object o, which was decoded from raw, is one that the
// Reflector already had when the watch began. Some aggregated APIs start each watch by repeating
// their objects. Such events would cause updates, and would move the Reflector's resourceVersion
// backward. isRepeated compares the content too, because not every server changes the
// resourceVersion.
func (d *eventDecoder) isRepeated(o Object, raw wire.Raw) bool {
	if d.startVersion == "" || d.startVersion == "0" {
		return false // the caller has asked for the existing objects
	}
	s := d.source
	previous := s.delivered.get(cache.MetaObjectToName(o))
	return previous != nil && !revision.IsOlder(d.startVersion, o.GetResourceVersion()) &&
		reflect.DeepEqual(previous, s.transform(s.decoder.decode(raw), raw))
}

// deliver records a change or a bookmark, and returns the event for the Reflector.
func (d *eventDecoder) deliver(eventType watch.EventType, o Object, raw wire.Raw) (watch.EventType, Object) {
	s := d.source
	d.recordEvent(eventType, o)
	previous := s.delivered.get(cache.MetaObjectToName(o))
	switch {
	case eventType == watch.Bookmark || !s.decoder.inShard(o) || s.isKnownToBeDeleted(o):
		// A bookmark advances the Reflector's resourceVersion without changing the store.
		eventType = watch.Bookmark
	case eventType == watch.Deleted:
		o = s.transform(o, raw)
		s.delivered.delete(o)
	default:
		o = s.transform(o, raw)
		s.logUndecodable(d.ctx, s.delivered.update(o))
	}
	return d.filter(eventType, o, previous)
}

// waitForEarliestEnd blocks until d.earliestEnd, or until the watch is canceled or closed. That
// keeps the Reflector from relisting after a very short watch. Package watchpolicy still counts
// such a watch as failed, and decides when to relist.
func (d *eventDecoder) waitForEarliestEnd() {
	remaining := time.Until(d.earliestEnd)
	if remaining <= 0 {
		return
	}
	select {
	case <-d.ctx.Done():
	case <-d.closed:
	case <-time.After(remaining):
	}
}

// recordEvent reports a change or a bookmark to the tracker and to the connection.
func (d *eventDecoder) recordEvent(eventType watch.EventType, o Object) {
	s := d.source
	if eventType == watch.Bookmark {
		s.client.Connection.RecordBookmark(o.GetResourceVersion())
	} else {
		if !d.previousTimedOutAt.IsZero() {
			madeBy, found := s.client.Connection.MadeBy(o.GetResourceVersion(), s.tracker.Snapshot().ListStartedAt)
			if found && madeBy.Before(d.previousTimedOutAt) {
				s.tracker.RecordSilentWatch(d.ctx)
			}
			d.previousTimedOutAt = time.Time{}
		}
		s.tracker.RecordChange(eventType, o)
		s.client.Connection.RecordChange(o.GetResourceVersion())
	}
	s.tracker.RecordEvent(d.ctx, o.GetResourceVersion())
}

// Close closes the watch and records its result. It is called exactly once, before the Reflector
// sends its next request.
func (d *eventDecoder) Close() {
	// If this process canceled the watch, there is no result to record.
	if result := d.watch.Close(); d.ctx.Err() == nil {
		d.source.tracker.RecordWatch(d.ctx, result)
	}
	close(d.closed)
}

// isKnownToBeDeleted reports whether o comes from a delayed watch event for an object that was
// deleted later. This is the case if the object is not cached, and Informer.Confirm has verified
// the cache against a list that is at least as new as the event.
func (s *source) isKnownToBeDeleted(o Object) bool {
	return s.tracker.PredatesConfirmation(o.GetResourceVersion()) && s.delivered.get(cache.MetaObjectToName(o)) == nil
}
