package informer

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

// The backoff of failed requests. Jitter can double a delay, to 30 seconds. The Reflector's own reaches a minute.
const (
	baseRetryDelay = time.Second
	maxRetryDelay  = 15 * time.Second
)

// pollInterval is the time between relists while every watch fails. Left to its backoff, the Reflector would send a burst
// of lists and then wait for up to a minute. It resets that backoff every 2 minutes, so at this rate the backoff stays
// below the interval.
const pollInterval = 30 * time.Second

// listWatch is the Reflector's ListerWatcher. It yields transformed objects and UndecodableErrors.
//
// When a watch ends, the Reflector opens the next one at the last resourceVersion. When one fails, it relists.
type listWatch struct {
	cache.ListWatch
	client
	extraTransform cache.TransformFunc // from SetTransform
	assumed        assumeCache
	checkRequests  chan struct{} // for a consistency check

	requestErr        atomic.Pointer[error] // of the latest request
	needsRelist       atomic.Bool           // markStale was called since the last list
	lastWatchActivity timestamp             // the latest event or bookmark
	lastConfirmed     timestamp             // that, or the latest list or successful consistency check
	lastMiss          timestamp             // the latest call of markStale

	// Only the Reflector uses these.
	lastRelist time.Time        // when it ended, or zero if the next one need not wait for pollInterval
	deletions  chan watch.Event // from the latest list, for the next watch: see unseenDeletions

	mu sync.Mutex
	// delivered has the latest item for each key. It is the source of last good versions, because the store lags behind.
	delivered map[cache.ObjectName]Object
	stopWatch context.CancelFunc
}

func newListWatch(c client) *listWatch {
	l := &listWatch{
		client:        c,
		assumed:       assumeCache{objects: newStore(), store: newStore()},
		checkRequests: make(chan struct{}, 1),
		delivered:     map[cache.ObjectName]Object{},
		stopWatch:     func() {},
	}
	l.requestErr.Store(new(error))
	l.lastWatchActivity.touch()
	l.ListWatch = cache.ListWatch{ListWithContextFunc: l.relist, WatchFuncWithContext: l.watch}
	return l
}

// IsWatchListSemanticsUnSupported makes the Reflector list. Otherwise it would request a watch with initial events,
// and wait forever if the bookmark at their end got lost (kubernetes/kubernetes#140890).
func (l *listWatch) IsWatchListSemanticsUnSupported() bool { return true }

// throttle keeps two relists pollInterval apart if no watch has delivered anything in between.
func (l *listWatch) throttle(ctx context.Context) {
	if left := pollInterval - time.Since(l.lastRelist); left > 0 && l.lastRelist.After(l.lastWatchActivity.get()) {
		l.markStale()
		sleep(ctx, left)
	}
}

func (l *listWatch) relist(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
	if isInitialList := o.ResourceVersion == "0"; !isInitialList {
		l.throttle(ctx)
		defer func() { l.lastRelist = time.Now() }()
	}
	earlierWrites := l.assumed.pending()
	list, err := l.list(ctx, firstPageSize, l.transformOrReuse, func(err error) { l.recordRequest(ctx, err) })
	if err != nil {
		return nil, err
	}
	l.assumed.forgetLost(earlierWrites, list.ResourceVersion)
	l.recordRequest(ctx, nil)
	l.needsRelist.Store(false)
	l.lastConfirmed.touch()

	l.mu.Lock()
	defer l.mu.Unlock()
	previous := l.delivered
	l.delivered = make(map[cache.ObjectName]Object, len(list.Items))
	for _, item := range list.Items {
		l.remember(ctx, item.(Object), previous)
	}
	l.deletions = unseenDeletions(earlierWrites, previous, l.delivered, list.ResourceVersion)
	return list, nil
}

// unseenDeletions returns a closed channel with an event for each object that this process has written, and that was
// deleted before a watch or list delivered it. Listers have returned it, so handlers must learn of the deletion.
func unseenDeletions(written []any, before, after map[cache.ObjectName]Object, version string) chan watch.Event {
	events := make(chan watch.Event, len(written))
	defer close(events)
	for _, item := range written {
		if key := cache.MetaObjectToName(item.(Object)); before[key] == nil && after[key] == nil {
			deleted := item.(Object).DeepCopyObject().(Object)
			deleted.SetResourceVersion(version)
			events <- watch.Event{Type: watch.Deleted, Object: deleted}
		}
	}
	return events
}

// remember records an object that is about to be delivered. The caller holds mu.
func (l *listWatch) remember(ctx context.Context, o Object, previous map[cache.ObjectName]Object) {
	key := cache.MetaObjectToName(o)
	if u, ok := o.(*UndecodableError); ok {
		if logged, ok := previous[key].(*UndecodableError); !ok || logged.Error() != u.Error() {
			klog.FromContext(ctx).Error(u, "Object is undecodable", "object", key, "fix", u.Fix(l.String()))
		}
	}
	inheritLastGood(o, previous[key])
	l.delivered[key] = o
}

// transform returns an object as it is cached, or an *UndecodableError if a transform fails.
func (l *listWatch) transform(o Object, e encoding, raw []byte) Object {
	if _, ok := o.(*UndecodableError); ok {
		return o
	}
	version := o.GetResourceVersion()
	err := recoverPanic(func() error {
		if l.options.Transform != nil {
			l.options.Transform(o)
		}
		if l.extraTransform != nil {
			transformed, err := l.extraTransform(o)
			if err != nil {
				return err
			}
			o = transformed.(Object)
		}
		o.SetResourceVersion(version) // the Reflector needs it, even if the transform's author does not
		return nil
	})
	if err != nil {
		return e.describe(raw, fmt.Errorf("transform: %v", err)) // o may be half transformed
	}
	return o
}

// transformOrReuse is transform, but returns the cached object if that is equal, so that a relist does not double the
// memory. Equal resourceVersions would not suffice: a new default in a CRD changes objects without a write.
func (l *listWatch) transformOrReuse(o Object, e encoding, raw []byte) Object {
	o = l.transform(o, e, raw)
	l.mu.Lock()
	defer l.mu.Unlock()
	if cached, ok := lastGood(l.delivered[cache.MetaObjectToName(o)]).(Object); ok && reflect.DeepEqual(o, cached) {
		return cached
	}
	return o
}

// watch retries connection errors for up to 30 seconds. Then it makes the Reflector relist, because lists may work
// where watches do not, and because etcd may have been restored during a long outage.
func (l *listWatch) watch(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	if len(l.deletions) > 0 {
		return watch.NewProxyWatcher(l.deletions), nil
	}
	l.mu.Lock()
	l.stopWatch() // releases the context of the previous watch
	ctx, l.stopWatch = context.WithCancel(ctx)
	l.mu.Unlock()

	// After two idle timeouts, only a consistency check can tell a dead watch from a quiet resource without bookmarks.
	if time.Since(l.lastConfirmed.get()) > l.options.IdleTimeout*3/2 {
		l.requestCheck()
	}
	o.Watch = true
	for delay := baseRetryDelay; delay <= maxRetryDelay && !l.needsRelist.Load(); delay *= 2 {
		body, err := l.get(ctx, o)
		if apierrors.IsMethodNotSupported(err) {
			break // the resource cannot be watched, so the Reflector polls it
		}
		l.recordRequest(ctx, err)
		if err == nil {
			decoder := &eventDecoder{ctx: ctx, source: l, body: body, reader: bufio.NewReader(body)}
			reporter := apierrors.NewClientErrorReporter(http.StatusInternalServerError, http.MethodGet, "ClientWatchDecoding")
			return watch.NewStreamWatcherWithLogger(klog.FromContext(ctx), decoder, reporter), nil
		}
		if isAPIError(err) || !sleep(ctx, wait.Jitter(delay, 1)) {
			return nil, err
		}
	}
	l.lastRelist = time.Time{} // this relist is intended, so it is not throttled
	return nil, apierrors.NewResourceExpired("the cache needs a relist")
}

// markStale records that the watch misses events. It ends the watch and fails the next one, so that the Reflector relists.
func (l *listWatch) markStale() {
	l.lastMiss.touch()
	l.needsRelist.Store(true)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.stopWatch()
}

func (l *listWatch) requestCheck() {
	select {
	case l.checkRequests <- struct{}{}:
	default: // one is pending
	}
}

// recordRequest records and logs the result of a request. A missing optional CRD is logged only once.
func (l *listWatch) recordRequest(ctx context.Context, err error) {
	switch previous := l.requestErr.Swap(&err); {
	case err == nil || ctx.Err() != nil:
	case !l.isCRDNotInstalled(err):
		klog.FromContext(ctx).Error(err, "Cannot list or watch")
	case !l.isCRDNotInstalled(*previous):
		klog.FromContext(ctx).Info("Waiting for the CRD to be installed")
	}
}

func (l *listWatch) isCRDNotInstalled(err error) bool {
	return l.options.Optional && apierrors.IsNotFound(err)
}

// eventDecoder is the watch.Decoder of one watch.
type eventDecoder struct {
	ctx    context.Context
	source *listWatch
	body   io.Closer
	reader *bufio.Reader
}

func (d *eventDecoder) Close() { d.body.Close() }

func (d *eventDecoder) Decode() (watch.EventType, runtime.Object, error) {
	l := d.source
	encoding := detectEncoding(d.reader)
	eventType, raw, err := encoding.readEvent(d.reader)
	if err != nil {
		return "", nil, err // after an EOF within an event, the next watch delivers it again
	}
	if eventType == watch.Error {
		status := &metav1.Status{}
		err := encoding.unmarshal(raw, status)
		if status.Code != http.StatusGone { // which is the routine request for a relist
			l.recordRequest(d.ctx, apierrors.FromObject(status))
		}
		return watch.Error, status, err
	}

	l.lastWatchActivity.touch()
	l.lastConfirmed.touch()
	o := l.decode(encoding, raw)
	if eventType == watch.Bookmark || !l.inShard(o) {
		return watch.Bookmark, o, nil // advances the resourceVersion, and stores nothing
	}
	o = l.transform(o, encoding, raw)
	l.mu.Lock()
	defer l.mu.Unlock()
	l.remember(d.ctx, o, l.delivered)
	if eventType == watch.Deleted {
		delete(l.delivered, cache.MetaObjectToName(o))
	}
	return eventType, o, nil
}

// sleep returns false as soon as ctx is canceled.
func sleep(ctx context.Context, delay time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(delay):
		return true
	}
}

// timestamp is a time that is safe for concurrent use.
type timestamp struct{ unixNano atomic.Int64 }

func (t *timestamp) touch()         { t.unixNano.Store(time.Now().UnixNano()) }
func (t *timestamp) get() time.Time { return time.Unix(0, t.unixNano.Load()) }
