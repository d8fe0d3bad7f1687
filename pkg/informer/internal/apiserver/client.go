// Package apiserver answers one question: how do I get a response, and when do I give up on a connection? It sends LIST
// and WATCH requests, and knows nothing of Go types or of caches.
//
// # Contract
//
//   - Every list is a consistent read. [Client.List] returns a complete one, and retries until it has.
//   - No request waits forever. A list may deliver nothing for 90 seconds, and a watch for its idle timeout. The
//     connection is closed then, so the next request gets a new one.
//   - A healthy watch ends before its idle timeout, however quiet the resource is.
//   - While [Client.RunProbes] runs, an HTTP/2 connection to an API server that has lost etcd is closed within 95
//     seconds. If the next one is no better, [Connection.Err] reports that within 20 more, until a consistent read succeeds.
//
// # Limits
//
// Over HTTP/1.1, a probe tests only its own connection. If the config has a Transport, closing a connection also fails the
// requests that other clients have in flight on it.
package apiserver

import (
	"context"
	"errors"
	"io"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// A page is decoded as it arrives, so its size does not matter for memory. It matters for time, because the API
// server ends a response after 60 seconds. Pages start small and grow until one takes pageDuration.
const (
	firstPageSize = 10
	maxPageSize   = 50_000
	maxPageGrowth = 50
	pageDuration  = 30 * time.Second
)

// The backoff of failed requests. Jitter can double a delay, to 30 seconds. The Reflector's own reaches a minute.
const (
	baseRetryDelay = time.Second
	maxRetryDelay  = 15 * time.Second
)

// Client lists and watches one resource. It has no state.
type Client struct {
	Connection                                  *Connection
	Resource, Namespace                         string
	LabelSelector, FieldSelector, ShardSelector string
	Protobuf, MetadataOnly                      bool // the default is whole objects in JSON
}

// DecodeFunc returns what to keep of an item of a list, or nil to omit it.
type DecodeFunc func(wire.Raw) runtime.Object

// List returns the current objects. Its first page has room for the expected number, which may be 0. It
// calls onError for every failed request, and retries with backoff until ctx is canceled.
//
// It never names a resourceVersion: the one that the Reflector knows may be from before a restore of etcd.
func (c Client) List(ctx context.Context, expected int, decode DecodeFunc,
	onError func(error)) (*internalversion.List, error) {
	list := &internalversion.List{}
	limit := int64(2*expected + firstPageSize)
	delay := baseRetryDelay
	for {
		start := time.Now()
		page, err := c.listPage(ctx, metav1.ListOptions{Limit: limit, Continue: list.Continue}, decode)
		if err == nil {
			list.ListMeta = page.ListMeta
			list.Items = append(list.Items, page.Items...)
			if list.Continue == "" {
				return list, nil
			}
			limit = nextPageSize(limit, time.Since(start))
			continue
		}

		onError(err)
		if shouldRestartList(err, delay) {
			list = &internalversion.List{} // start over
		}
		if received := int64(len(page.Items)); received > 0 || apierrors.IsTimeout(err) {
			limit = max(received*3/4, 1) // the page may have taken too long
		}
		if !sleep(ctx, wait.Jitter(delay, 1)) {
			return nil, err
		}
		delay = min(2*delay, maxRetryDelay)
	}
}

// nextPageSize returns the size of a page that should take pageDuration, given how long one of the previous size took.
func nextPageSize(previous int64, took time.Duration) int64 {
	growth := min(pageDuration.Seconds()/took.Seconds(), maxPageGrowth)
	return min(int64(float64(previous)*growth)+1, maxPageSize)
}

// shouldRestartList reports whether the token has expired, or is still rejected when the backoff has reached its maximum,
// as it is after a restore of etcd.
func shouldRestartList(err error, backoff time.Duration) bool {
	isRejected := isAPIError(err) && !apierrors.IsTooManyRequests(err)
	return apierrors.IsResourceExpired(err) || apierrors.IsGone(err) || (isRejected && backoff == maxRetryDelay)
}

// listPage returns one page, or with an error the items that arrived before it.
func (c Client) listPage(ctx context.Context, o metav1.ListOptions, decode DecodeFunc) (internalversion.List, error) {
	var page internalversion.List
	body, err := c.openList(ctx, o)
	if err != nil {
		return page, err
	}
	defer body.Close()

	page.ListMeta, err = wire.ReadList(body, func(raw wire.Raw) {
		if item := decode(raw); item != nil {
			page.Items = append(page.Items, item)
		}
	})
	return page, err
}

// ListOne lists the object with a key, if it matches the selectors, and returns the resourceVersion of that list. Unlike
// a GET, that needs no other permission than an informer has. It does not retry.
func (c Client) ListOne(ctx context.Context, key cache.ObjectName, visit func(wire.Raw)) (resourceVersion string, _ error) {
	c.Namespace = key.Namespace
	if c.FieldSelector != "" {
		c.FieldSelector += ","
	}
	c.FieldSelector += fields.OneTermEqualSelector("metadata.name", key.Name).String()
	body, err := c.openList(ctx, metav1.ListOptions{})
	if err != nil {
		return "", err
	}
	defer body.Close()
	list, err := wire.ReadList(body, visit)
	return list.ResourceVersion, err
}

// openList sends one LIST request.
func (c Client) openList(ctx context.Context, o metav1.ListOptions) (io.ReadCloser, error) {
	ctx, idle := startIdleTimer(ctx, responseTimeout, (*idleTimer).closeConn)
	body, err := idle.wrapResponse(c.get(ctx, o))
	if err != nil {
		return nil, err
	}
	return listBody{body, c.Connection}, nil
}

// listBody postpones probes for as long as it delivers. A probe might time out behind a large list, and would then close
// the connection of that list.
type listBody struct {
	io.ReadCloser
	connection *Connection
}

func (b listBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if n > 0 {
		b.connection.recordRead()
	}
	return n, err
}

// get sends one LIST or WATCH request.
func (c Client) get(ctx context.Context, o metav1.ListOptions) (io.ReadCloser, error) {
	o.LabelSelector = c.LabelSelector
	o.FieldSelector = c.FieldSelector
	o.ShardSelector = c.ShardSelector

	// The callers retry. client-go would wait for as long as a Retry-After header says, and report nothing.
	return c.Connection.rest.Get().Namespace(c.Namespace).Resource(c.Resource).MaxRetries(0).
		SetHeader("Accept", c.accept(o.Watch)).VersionedParams(&o, metav1.ParameterCodec).Stream(ctx)
}

// accept returns the Accept header of a request. Plain JSON comes last, because every server has it.
func (c Client) accept(isWatch bool) string {
	const protobuf, json = runtime.ContentTypeProtobuf, runtime.ContentTypeJSON
	switch {
	case c.MetadataOnly:
		as := ";g=meta.k8s.io;v=v1;as=PartialObjectMetadata"
		if !isWatch {
			as += "List"
		}
		return protobuf + as + "," + json + as + "," + json
	case c.Protobuf:
		return protobuf + "," + json
	}
	return json
}

// isAPIError reports whether err is a response, as opposed to a failure of the connection.
func isAPIError(err error) bool {
	return errors.As(err, new(*apierrors.StatusError))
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
