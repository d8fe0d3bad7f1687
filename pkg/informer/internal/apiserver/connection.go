package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
)

// MaxClients is how many Clients may share a Connection, each with a watch and a list. The API server allows 100 streams.
// Beyond that, Go would open further TCP connections, which a probe does not reach.
const MaxClients = 50

const (
	// probeInterval is the longest time without a consistent read on a connection.
	probeInterval = 84 * time.Second
	// The timeout of a probe doubles with each failure, so that an API server that is only slow keeps its connection.
	firstProbeTimeout = 10 * time.Second
	maxProbeTimeout   = time.Minute
)

// Connection is one TCP connection to an API server, which is opened again when needed. It is safe for concurrent use.
type Connection struct {
	rest             *rest.RESTClient
	closedForSilence atomic.Int64  // how often a silent watch has closed it
	prober           chan struct{} // held by the one Client that sends the next probe

	mu       sync.Mutex
	lastRead time.Time // when a consistent read last delivered something
	probeErr error     // since then
}

// Connect returns a Connection that no other client of config shares, unless config has a Transport. It sends no request.
// The result is never nil.
func Connect(config *rest.Config, version schema.GroupVersion) (_ *Connection, err error) {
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
	c := &Connection{prober: make(chan struct{}, 1), lastRead: time.Now()}
	c.rest, err = rest.RESTClientFor(config)
	return c, err
}

// closeSilent closes the connection of a silent watch. A proxy may respond to HTTP/2 pings on a connection whose backend
// is gone, and Go would reuse that connection forever.
func (c *Connection) closeSilent(watch *idleTimer) {
	c.closedForSilence.Add(1)
	watch.closeConn()
}

// Err returns the error of the latest probe, unless a consistent read has succeeded since.
func (c *Connection) Err() error {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.probeErr
}

func (c *Connection) recordRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.lastRead, c.probeErr = time.Now(), nil
}

func (c *Connection) recordFailedProbe(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probeErr = fmt.Errorf("the API server serves no consistent read: %w", err)
}

func (c *Connection) untilNextProbe() time.Duration {
	c.mu.Lock()
	defer c.mu.Unlock()
	return probeInterval - time.Since(c.lastRead)
}

// RunProbes makes sure, until ctx is canceled, that the connection leads to an API server that reaches etcd. One that
// does not keeps its watches open, ends them on time and even sends bookmarks. Only a consistent read fails, and only a
// new connection can get to another server.
//
// The Clients of a Connection take turns, so together they send no more probes than one does.
func (c Client) RunProbes(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case c.Connection.prober <- struct{}{}:
			if sleep(ctx, c.Connection.untilNextProbe()) {
				c.probeWhileDue(ctx)
			}
			<-c.Connection.prober
		}
	}
}

// probeWhileDue sends probes until one of them, or a list, has succeeded.
func (c Client) probeWhileDue(ctx context.Context) {
	timeout, delay := firstProbeTimeout, baseRetryDelay
	for c.Connection.untilNextProbe() <= 0 {
		err := c.probe(ctx, timeout)
		if ctx.Err() != nil {
			return
		}
		if err == nil {
			c.Connection.recordRead()
			return
		}
		klog.FromContext(ctx).Error(err, "API server serves no consistent read, reconnecting")
		c.Connection.recordFailedProbe(err)
		if !sleep(ctx, wait.Jitter(delay, 1)) {
			return
		}
		timeout, delay = min(2*timeout, maxProbeTimeout), min(2*delay, maxRetryDelay)
	}
}

// probe sends the smallest consistent read, and closes the connection if that fails.
func (c Client) probe(ctx context.Context, timeout time.Duration) error {
	c.MetadataOnly = true
	c.LabelSelector, c.ShardSelector = "", "" // the server might scan all objects for a match; RBAC may need the field selector
	requestCtx, idle := startIdleTimer(ctx, timeout, func(*idleTimer) {})
	body, err := idle.guard(c.get(requestCtx, metav1.ListOptions{Limit: 1}))
	if err == nil {
		_, err = io.Copy(io.Discard, body)
		body.Close()
	}
	if isRefusal(err) {
		return nil // that says nothing about the server, and lists report it
	}
	if err != nil && ctx.Err() == nil {
		idle.closeConn()
	}
	return err
}

// isRefusal reports whether the API server has responded, and objects to the request itself.
func isRefusal(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) || apierrors.IsBadRequest(err)
}
