// Package apiserver sends LIST and WATCH requests. It paginates, retries, and ends requests that deliver nothing. It
// knows nothing of Go types or of caches.
package apiserver

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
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

// Connect returns a REST client with a connection of its own, which it closes if a request stays idle for the timeout.
func Connect(config *rest.Config, version schema.GroupVersion, idleTimeout time.Duration) (*rest.RESTClient, error) {
	config = rest.CopyConfig(config)
	config.GroupVersion = &version
	config.APIPath = dynamic.LegacyAPIPathResolverFunc(version.WithKind(""))
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion() // decodes only error responses
	config.UserAgent = cmp.Or(config.UserAgent, rest.DefaultKubernetesUserAgent())
	config.Timeout, config.RateLimiter, config.QPS = 0, nil, -1 // watches are long, and must not wait behind writes
	if config.Proxy == nil {
		// client-go shares connections between equal configs, unless they set Proxy. We may have to close ours.
		config.Proxy = http.ProxyFromEnvironment
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripperFunc(func(r *http.Request) (*http.Response, error) {
			return roundTripUntilIdle(next, r, idleTimeout)
		})
	})
	return rest.RESTClientFor(config)
}

// Client lists and watches one resource. It has no state.
type Client struct {
	REST                                        *rest.RESTClient // from Connect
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
			growth := min(pageDuration.Seconds()/time.Since(start).Seconds(), maxPageGrowth)
			limit = min(int64(float64(limit)*growth)+1, maxPageSize)
			continue
		}

		onError(err)
		// Start over if the continue token has expired, or keeps being rejected, as after a restore of etcd.
		rejected := delay == maxRetryDelay && isAPIError(err) && !apierrors.IsTooManyRequests(err)
		if apierrors.IsResourceExpired(err) || apierrors.IsGone(err) || rejected {
			list = &internalversion.List{}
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

// listPage returns one page, or with an error the items that arrived before it.
func (c Client) listPage(ctx context.Context, o metav1.ListOptions, decode DecodeFunc) (internalversion.List, error) {
	var page internalversion.List
	body, err := c.get(ctx, o)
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
	byName := fields.OneTermEqualSelector("metadata.name", key.Name).String()
	c.Namespace, c.FieldSelector = key.Namespace, strings.TrimPrefix(c.FieldSelector+","+byName, ",")
	body, err := c.get(ctx, metav1.ListOptions{})
	if err != nil {
		return "", err
	}
	defer body.Close()
	list, err := wire.ReadList(body, visit)
	return list.ResourceVersion, err
}

// ErrCannotWatch means that the resource does not support watches, or that Watch has run out of retries.
var ErrCannotWatch = errors.New("cannot open a watch")

// Watch opens a watch, to be read with wire.ReadEvent. It calls onError for every failed request, and retries
// connection errors for up to 30 seconds.
func (c Client) Watch(ctx context.Context, o metav1.ListOptions, onError func(error)) (io.ReadCloser, error) {
	o.Watch = true
	for delay := baseRetryDelay; delay <= maxRetryDelay; delay *= 2 {
		body, err := c.get(ctx, o)
		if err == nil {
			return body, nil
		}
		if apierrors.IsMethodNotSupported(err) {
			break
		}
		onError(err)
		if isAPIError(err) || !sleep(ctx, wait.Jitter(delay, 1)) {
			return nil, err
		}
	}
	return nil, ErrCannotWatch
}

// get sends one LIST or WATCH request.
func (c Client) get(ctx context.Context, o metav1.ListOptions) (io.ReadCloser, error) {
	o.LabelSelector = c.LabelSelector
	o.FieldSelector = c.FieldSelector
	o.ShardSelector = c.ShardSelector

	accept := runtime.ContentTypeJSON
	if c.MetadataOnly {
		as := ";g=meta.k8s.io;v=v1;as=PartialObjectMetadata"
		if !o.Watch {
			as += "List"
		}
		accept = runtime.ContentTypeProtobuf + as + "," + runtime.ContentTypeJSON + as + "," + accept
	} else if c.Protobuf {
		accept = runtime.ContentTypeProtobuf + "," + accept
	}
	// The callers retry. client-go would wait for as long as a Retry-After header says, and report nothing.
	return c.REST.Get().Namespace(c.Namespace).Resource(c.Resource).MaxRetries(0).
		SetHeader("Accept", accept).VersionedParams(&o, metav1.ParameterCodec).Stream(ctx)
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
