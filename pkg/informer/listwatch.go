package informer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net/http"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/apiserver"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/staleness"
	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// listWatch is the Reflector's ListerWatcher. It yields transformed objects and UndecodableErrors.
//
// When a watch ends, the Reflector opens the next one at the last resourceVersion. When one fails, it relists.
type listWatch struct {
	client    apiserver.Client
	decoder   *decoder
	tracker   *staleness.Tracker
	delivered delivered
}

func newListWatch(s *spec, tracker *staleness.Tracker) *listWatch {
	return &listWatch{
		client:    s.client(),
		decoder:   &decoder{spec: s},
		tracker:   tracker,
		delivered: delivered{resource: s.String(), items: map[cache.ObjectName]Object{}},
	}
}

// ListWithContext returns all current objects. It fails only if ctx is canceled.
func (l *listWatch) ListWithContext(ctx context.Context, _ metav1.ListOptions) (runtime.Object, error) {
	decode := func(raw wire.Raw) runtime.Object {
		if o, ok := l.decoder.decodeItem(raw); ok {
			return l.delivered.reuse(l.decoder.transform(o, raw))
		}
		return nil
	}
	list, err := l.client.List(ctx, 0, decode, func(err error) { l.tracker.RecordRequest(ctx, err) })
	if err != nil {
		return nil, err
	}
	l.tracker.RecordList()
	l.delivered.replace(ctx, list.Items)
	return list, nil
}

// WatchWithContext returns the changes after o.ResourceVersion.
func (l *listWatch) WatchWithContext(ctx context.Context, o metav1.ListOptions) (watch.Interface, error) {
	ctx, err := l.tracker.StartWatch(ctx)
	if err != nil {
		return nil, err
	}
	body, err := l.client.Watch(ctx, o, func(err error) { l.tracker.RecordRequest(ctx, err) })
	if errors.Is(err, apiserver.ErrCannotWatch) {
		// Lists may work where watches do not, and etcd may have been restored during a long outage.
		return nil, staleness.ErrNeedsRelist
	}
	if err != nil {
		return nil, err
	}
	l.tracker.RecordRequest(ctx, nil)
	events := &eventDecoder{ctx: ctx, source: l, body: body, reader: bufio.NewReader(body)}
	reporter := apierrors.NewClientErrorReporter(http.StatusInternalServerError, http.MethodGet, "ClientWatchDecoding")
	return watch.NewStreamWatcherWithLogger(klog.FromContext(ctx), events, reporter), nil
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
	eventType, raw, err := wire.ReadEvent(d.reader)
	if err != nil {
		return "", nil, err // after an EOF within an event, the next watch delivers it again
	}
	if eventType == watch.Error {
		status := &metav1.Status{}
		err := raw.Unmarshal(status)
		if status.Code != http.StatusGone { // which is the routine request for a relist
			l.tracker.RecordRequest(d.ctx, apierrors.FromObject(status))
		}
		return watch.Error, status, err
	}

	l.tracker.RecordEvent()
	o := l.decoder.decode(raw)
	if eventType == watch.Bookmark || !l.decoder.inShard(o) {
		return watch.Bookmark, o, nil // advances the resourceVersion, and stores nothing
	}
	o = l.decoder.transform(o, raw)
	l.delivered.apply(d.ctx, eventType, o)
	return eventType, o, nil
}

// listIdentities is the list of a consistency check. It asks for one page, because older API servers read further ones
// from etcd, and keeps only each Identity, because other metadata can be hundreds of kilobytes.
func (l *listWatch) listIdentities(ctx context.Context, expected int) (*internalversion.List, error) {
	s := *l.decoder.spec
	s.objectType = metadataType
	metadata := decoder{spec: &s}
	decode := func(raw wire.Raw) runtime.Object {
		if o, ok := metadata.decodeItem(raw); ok {
			return &metav1.PartialObjectMetadata{ObjectMeta: Identity(o)}
		}
		return nil
	}
	return s.client().List(ctx, expected, decode, func(err error) {
		klog.FromContext(ctx).V(2).Info("Cannot list for the consistency check", "err", err)
	})
}

// withoutWatchList makes the Reflector list. Otherwise it would request a watch with initial events, and wait forever
// if the bookmark at their end got lost (kubernetes/kubernetes#140890).
type withoutWatchList struct{ *cache.ListWatch }

func (withoutWatchList) IsWatchListSemanticsUnSupported() bool { return true }
