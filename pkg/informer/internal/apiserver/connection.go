package apiserver

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net"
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
	"k8s.io/client-go/util/connrotation"
	"k8s.io/klog/v2"
)

// MaxClients is the maximum number of Clients that can share a Connection. Each Client can have a
// watch and a list open, and the API server allows 100 streams per HTTP/2 connection. With more
// streams, Go would open additional TCP connections, which the probes would not test.
const MaxClients = 50

const (
	// probeInterval is how long a connection can go without a consistent read before a probe is
	// sent.
	probeInterval = 84 * time.Second
	// The timeout of a probe starts at firstProbeTimeout and grows by 50% after each failure, up to
	// maxProbeTimeout. This lets a slow but healthy API server pass eventually.
	firstProbeTimeout = 10 * time.Second
	maxProbeTimeout   = time.Minute
)

// Connection manages one HTTP/2 connection to an API server, and reconnects when necessary. It is
// safe for concurrent use.
//
// With HTTP/1.1, each request in flight uses a separate TCP connection. The health checks of
// Client.RunProbes then test only the TCP connection that they happen to use.
type Connection struct {
	// Host is the Host of the rest.Config that was passed to Connect.
	Host string

	rest        *rest.RESTClient
	users       atomic.Int32 // the number of Acquire calls that are not released yet
	isClosed    atomic.Bool
	dialer      *connrotation.Dialer // tracks the open TCP connections
	openWatches atomic.Int32
	// silentConn is the TCP connection that was most recently closed because of a silent watch.
	silentConn atomic.Pointer[net.Conn]
	// probeLock is a channel used as a mutex. The Client that holds it sends the next probe.
	probeLock chan struct{}

	mu    sync.Mutex
	probe probeState
}

// probeState holds the schedule and the recent failures of a Connection's probes (periodic health
// checks). It is reset whenever a consistent read succeeds.
type probeState struct {
	due      time.Time     // when the next probe is sent
	timeout  time.Duration // the timeout of the next probe
	delay    time.Duration // the backoff if the next probe fails
	failures int           // consecutive failures
	err      error         // the error of the latest failed probe
}

// Connect returns a Connection for the given API group and version. It does not send a request. The
// Connection uses its own TCP connections, unless config.Transport is set. In that case they are
// shared with the other users of the Transport.
func Connect(config *rest.Config, version schema.GroupVersion) (*Connection, error) {
	config = rest.CopyConfig(config)
	config.GroupVersion = &version
	config.APIPath = dynamic.LegacyAPIPathResolverFunc(version.WithKind(""))
	// The serializer is used only to decode error responses.
	config.NegotiatedSerializer = scheme.Codecs.WithoutConversion()
	config.UserAgent = cmp.Or(config.UserAgent, rest.DefaultKubernetesUserAgent())
	// Disable the timeout, because watches run for a long time. Disable rate limiting, so that
	// lists and watches do not wait behind writes.
	config.Timeout, config.RateLimiter, config.QPS = 0, nil, -1
	if config.Proxy == nil {
		// client-go shares connections between equal configs, unless they set Proxy. Set it to get
		// connections that can be closed without affecting other clients.
		config.Proxy = http.ProxyFromEnvironment
	}
	if config.Dial == nil {
		// These are client-go's default settings.
		config.Dial = (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext
	}
	c := &Connection{Host: config.Host, dialer: connrotation.NewDialer(config.Dial), probeLock: make(chan struct{}, 1)}
	config.Dial = c.dial
	client, err := rest.RESTClientFor(config)
	if err != nil {
		return nil, err
	}
	c.rest = client
	c.recordRead() // schedules the first probe
	return c, nil
}

// dial opens a TCP connection. If the last Release happened in the meantime, dial closes the new
// connection and returns net.ErrClosed. This can happen because Go continues to dial after a
// request is canceled.
func (c *Connection) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := c.dialer.DialContext(ctx, network, address)
	if err == nil && c.isClosed.Load() {
		conn.Close()
		return nil, net.ErrClosed
	}
	return conn, err
}

// Acquire keeps the connection open until the caller calls Release.
func (c *Connection) Acquire() { c.users.Add(1) }

// Release undoes one call to Acquire. The last Release closes the TCP connections permanently,
// because Go would otherwise keep them open for 90 seconds. It does not close connections that
// belong to a custom Transport in the rest.Config.
func (c *Connection) Release() {
	if c.users.Add(-1) == 0 {
		c.isClosed.Store(true)
		c.dialer.CloseAll()
	}
}

// closeSilent closes the TCP connection of a watch that reached its idle timeout. Canceling only
// the request is not enough. A proxy can keep responding to HTTP/2 pings after it loses its
// backend, and Go would then reuse the broken connection forever.
func (c *Connection) closeSilent(watch *idleTimer) {
	c.silentConn.Store(watch.conn.Load())
	watch.closeConn()
}

// Err returns an error if at least two consecutive health checks (see Client.RunProbes) failed. A
// single failure is not reported, because reconnecting can fix it.
func (c *Connection) Err() error {
	if state := c.probeState(); state.failures >= 2 {
		return fmt.Errorf("the API server cannot serve consistent reads: %w", state.err)
	}
	return nil
}

func (c *Connection) probeState() probeState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.probe
}

// recordRead records that a consistent read returned data. It clears earlier probe failures and
// schedules the next probe.
func (c *Connection) recordRead() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probe = probeState{due: time.Now().Add(probeInterval), timeout: firstProbeTimeout, delay: baseRetryDelay}
}

func (c *Connection) recordFailedProbe(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.probe = probeState{
		due:      time.Now().Add(wait.Jitter(c.probe.delay, 1)),
		timeout:  min(c.probe.timeout*3/2, maxProbeTimeout),
		delay:    min(c.probe.delay*2, maxRetryDelay),
		failures: c.probe.failures + 1,
		err:      err,
	}
}

// RunProbes periodically checks that the API server behind the connection can still reach etcd.
// Each check, called a probe, is a small consistent read. If a probe fails, the connection is
// closed, so that the next connection can reach a different API server. RunProbes blocks until ctx
// is canceled.
//
// Watches cannot detect this failure. An API server that cannot reach etcd keeps its watches open,
// ends them on time, and even sends bookmarks.
//
// Clients that share a Connection take turns to probe, so more Clients do not cause more probes.
// Taking turns also keeps one namespace that cannot be listed from determining the result for all
// namespaces.
func (c Client) RunProbes(ctx context.Context) {
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case c.Connection.probeLock <- struct{}{}:
			c.probeWhenDue(ctx)
			<-c.Connection.probeLock
		}
	}
}

func (c Client) probeWhenDue(ctx context.Context) {
	state := c.Connection.probeState()
	for time.Now().Before(state.due) {
		if !sleep(ctx, time.Until(state.due)) {
			return
		}
		state = c.Connection.probeState() // a list may have postponed the probe
	}
	switch err := c.probe(ctx, state.timeout); {
	case ctx.Err() != nil: // this process canceled the probe
	case err == nil:
		c.Connection.recordRead()
	default:
		klog.FromContext(ctx).Error(err, "API server cannot serve consistent reads")
		c.Connection.recordFailedProbe(err)
	}
}

// probe checks that the API server can serve a consistent read, by listing the metadata of one
// object. If that fails, it closes the TCP connection and returns the error. It keeps the
// connection after a 429 response if watches are open on it. It ignores errors that are caused by
// the request itself, such as Forbidden.
func (c Client) probe(ctx context.Context, timeout time.Duration) error {
	c.MetadataOnly = true
	// Remove the label and shard selectors, because the server might scan all objects to find a
	// match. Keep the field selector, because RBAC rules may require it.
	c.LabelSelector, c.ShardSelector = "", ""
	requestCtx, idle := startIdleTimer(ctx, timeout, func(*idleTimer) {})
	body, err := idle.wrapResponse(c.get(requestCtx, metav1.ListOptions{Limit: 1}))
	if err == nil {
		_, err = io.Copy(io.Discard, body)
		body.Close()
	}
	if IsInvalidOrDenied(err) {
		// This error says nothing about the server's health, and regular lists report it.
		return nil
	}
	// Keep the connection to an overloaded server. The server continues to serve the open watches,
	// but would reject new watches.
	isOverloaded := apierrors.IsTooManyRequests(err) && c.Connection.openWatches.Load() > 0
	if err != nil && !isOverloaded && ctx.Err() == nil {
		idle.closeConn()
	}
	return err
}

// IsInvalidOrDenied reports whether err is a 400, 401, 403 or 404 response. These responses
// indicate a problem with the request, not with the API server.
func IsInvalidOrDenied(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) || apierrors.IsBadRequest(err)
}
