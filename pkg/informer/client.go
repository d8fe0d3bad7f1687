package informer

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/internalversion"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
)

// A page is decoded as it arrives, so its size does not matter for memory. It matters for time, because the API
// server ends a response after 60 seconds. Pages start small and grow until one takes pageDuration.
const (
	firstPageSize = 10
	maxPageSize   = 50_000
	maxPageGrowth = 50
	pageDuration  = 30 * time.Second

	readBufferSize = 32 << 10
)

var metadataType = reflect.TypeFor[metav1.PartialObjectMetadata]()

// encoding reads responses in JSON or in protobuf.
type encoding interface {
	// readList fills in the kind and metadata of list, and passes each item to visit, still encoded.
	readList(r *bufio.Reader, list *metav1.List, visit func(raw []byte)) error
	// readEvent returns the next event of a watch, with its object still encoded.
	readEvent(r *bufio.Reader) (watch.EventType, []byte, error)
	// unmarshal decodes one object.
	unmarshal(raw []byte, into runtime.Object) error
	// describe returns what can be said about an object for which unmarshal returned err.
	describe(raw []byte, err error) *UndecodableError
}

// detectEncoding waits for the first byte of a response. In protobuf, a list starts with "k8s" and a watch with the
// length of an event as four bytes, the first of which is 0 or close to it.
func detectEncoding(r *bufio.Reader) encoding {
	if first, err := r.Peek(1); err == nil && (first[0] == 'k' || first[0] < '\t') {
		return protobufEncoding{}
	}
	return jsonEncoding{}
}

// client lists and watches one resource. It has no state, and copies of it share a connection.
type client struct {
	rest       *rest.RESTClient
	resource   schema.GroupVersionResource
	objectType reflect.Type            // a struct
	kind       schema.GroupVersionKind // set on typed objects; empty, as in client-go, except for controller-runtime
	options    Options
	selector   labels.Selector
}

// newClient returns a client for objects of the type of example, which may be a nil pointer.
func newClient(config *rest.Config, resource schema.GroupVersionResource, example any, o Options) (client, error) {
	o.IdleTimeout = cmp.Or(o.IdleTimeout, defaultIdleTimeout)
	o.ConsistencyCheckInterval = cmp.Or(o.ConsistencyCheckInterval, 5*time.Minute)
	o.ShardSelector = cmp.Or(o.ShardSelector, sharding.Everything())
	c := client{resource: resource, objectType: reflect.TypeOf(example).Elem(), options: o}
	if o.IdleTimeout < 0 || o.ConsistencyCheckInterval < 0 {
		return c, fmt.Errorf("informer for %v: IdleTimeout and ConsistencyCheckInterval must not be negative", c)
	}

	config = rest.CopyConfig(config)
	config.GroupVersion = new(resource.GroupVersion())
	config.APIPath = dynamic.LegacyAPIPathResolverFunc(config.GroupVersion.WithKind(""))
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion() // decodes only error responses
	config.UserAgent = cmp.Or(config.UserAgent, rest.DefaultKubernetesUserAgent())
	config.Timeout, config.RateLimiter, config.QPS = 0, nil, -1 // watches are long, and must not wait behind writes
	if config.Proxy == nil {
		// client-go shares connections between equal configs, unless they set Proxy. We may have to close ours.
		config.Proxy = http.ProxyFromEnvironment
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripperFunc(func(r *http.Request) (*http.Response, error) {
			return roundTripUntilIdle(next, r, o.IdleTimeout)
		})
	})

	var configErr, selectorErr error
	c.rest, configErr = rest.RESTClientFor(config)
	c.selector, selectorErr = labels.Parse(o.LabelSelector)
	_, shardErr := o.ShardSelector.Matches(&metav1.PartialObjectMetadata{})
	if err := errors.Join(configErr, selectorErr, shardErr); err != nil {
		return c, fmt.Errorf("informer for %v: %w", c, err)
	}
	return c, nil
}

func (c client) String() string { return c.resource.GroupResource().String() }

func (c client) newObject() Object { return reflect.New(c.objectType).Interface().(Object) }

func (c client) supportsProtobuf() bool {
	return c.objectType == metadataType || strings.HasPrefix(c.objectType.PkgPath(), "k8s.io/api/")
}

// inShard applies the ShardSelector again, because an API server without the feature gate silently ignores it.
func (c client) inShard(o Object) bool {
	matches, _ := c.options.ShardSelector.Matches(o) // newClient has validated it
	return matches
}

// get sends one LIST or WATCH request.
func (c client) get(ctx context.Context, o metav1.ListOptions) (io.ReadCloser, error) {
	o.LabelSelector = c.options.LabelSelector
	o.FieldSelector = c.options.FieldSelector
	o.ShardSelector = c.options.ShardSelector.String()

	accept := runtime.ContentTypeJSON
	if c.objectType == metadataType {
		as := ";g=meta.k8s.io;v=v1;as=PartialObjectMetadata"
		if !o.Watch {
			as += "List"
		}
		accept = runtime.ContentTypeProtobuf + as + "," + runtime.ContentTypeJSON + as + "," + accept
	} else if c.supportsProtobuf() {
		accept = runtime.ContentTypeProtobuf + "," + accept
	}
	// The callers retry. client-go would wait for as long as a Retry-After header says, and report nothing.
	return c.rest.Get().Namespace(c.options.Namespace).Resource(c.resource.Resource).MaxRetries(0).
		SetHeader("Accept", accept).VersionedParams(&o, metav1.ParameterCodec).Stream(ctx)
}

// transformFunc returns what to keep of an object that was decoded from raw.
type transformFunc func(o Object, e encoding, raw []byte) Object

// list returns the current objects, each passed through transform. limit is the size of the first page. It
// calls onError for every failed request, and retries with backoff until ctx is canceled.
//
// It never names a resourceVersion: the one that the Reflector knows may be from before a restore of etcd.
func (c client) list(ctx context.Context, limit int64, transform transformFunc,
	onError func(error)) (*internalversion.List, error) {
	list := &internalversion.List{}
	delay := baseRetryDelay
	for {
		start := time.Now()
		page, err := c.listPage(ctx, metav1.ListOptions{Limit: limit, Continue: list.Continue}, transform)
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
func (c client) listPage(ctx context.Context, o metav1.ListOptions, transform transformFunc) (internalversion.List, error) {
	var page internalversion.List
	body, err := c.get(ctx, o)
	if err != nil {
		return page, err
	}
	defer body.Close()

	var header metav1.List
	reader := bufio.NewReaderSize(body, readBufferSize)
	encoding := detectEncoding(reader)
	err = encoding.readList(reader, &header, func(raw []byte) {
		item := c.decode(encoding, raw)
		if u, ok := item.(*unstructured.Unstructured); ok && u.GetKind() == "" { // items of built-in kinds have none
			u.SetAPIVersion(header.APIVersion)
			u.SetKind(strings.TrimSuffix(header.Kind, "List"))
		}
		if item.GetName() != "" && c.inShard(item) {
			page.Items = append(page.Items, transform(item, encoding, raw))
		}
	})
	// Taking a proxy's error page for an empty list would report every object as deleted.
	if err == nil && header.ResourceVersion == "" && !strings.HasSuffix(header.Kind, "List") {
		err = errors.New("the response is not a list")
	}
	page.ListMeta = header.ListMeta
	return page, err
}

// isAPIError reports whether err is a response, as opposed to a failure of the connection.
func isAPIError(err error) bool {
	return errors.As(err, new(*apierrors.StatusError))
}
