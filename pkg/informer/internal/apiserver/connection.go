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

// MaxClients is how many Clients may share a Connection, each with a watch and a list. The API server allows 100 streams.
// Beyond that, Go would open further TCP connections, which a probe does not reach.
const MaxClients = 50

const (
	// probeInterval is the longest time without a consistent read on a connection.
	probeInterval = 84 * time.Second
	// The timeout of a probe grows by half with each failure, until an API server that is only slow can meet it.
	firstProbeTimeout = 10 * time.Second
	maxProbeTimeout   = time.Minute
)

// Connection is one HTTP/2 connection to an API server, which is opened again when needed. With HTTP/1.1 it is one for
// each request in flight, and a probe says nothing about the others. It is safe for concurrent use.
type Connection struct {
	// Host is that of the config.
	Host string

	rest        *rest.RESTClient
	users       atomic.Int32 // calls of Acquire without a Release
	isClosed    atomic.Bool
	dialer      *connrotation.Dialer // knows the open TCP connections
	openWatches atomic.Int32
	silentConn  atomic.Pointer[net.Conn] // the latest TCP connection that was closed because of a silent watch
	probeLock   chan struct{}            // a lock, held by the Client that sends the next probe

	mu    sync.Mutex
	probe probeState
}

// probeState starts over whenever a consistent read succeeds.
type probeState struct {
	due      time.Time
	timeout  time.Duration // of the next probe
	delay    time.Duration // between that probe and the one after it, if it fails
	failures int
	err      error // of the latest failure
}

// Connect returns a Connection that no other client of config shares, unless config has a Transport. It sends no request.
func Connect(config *rest.Config, version schema.GroupVersion) (*Connection, error) {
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
	if config.Dial == nil {
		config.Dial = (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext // as client-go does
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

// dial closes a TCP connection that is established after the last Release. Go goes on dialing when the request is canceled.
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

// Release undoes an Acquire. The last one closes the TCP connections for good, unless they are those of the config's Transport.
// Go would keep them for 90 seconds.
func (c *Connection) Release() {
	if c.users.Add(-1) == 0 {
		c.isClosed.Store(true)
		c.dialer.CloseAll()
	}
}

// closeSilent closes the connection of a silent watch. A proxy may respond to HTTP/2 pings on a connection whose backend
// is gone, and Go would reuse that connection forever.
func (c *Connection) closeSilent(watch *idleTimer) {
	c.silentConn.Store(watch.conn.Load())
	watch.closeConn()
}

// Err returns an error if two probes in a row have failed, and so a new connection has not helped.
func (c *Connection) Err() error {
	if state := c.probeState(); state.failures >= 2 {
		return fmt.Errorf("the API server serves no consistent read: %w", state.err)
	}
	return nil
}

func (c *Connection) probeState() probeState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.probe
}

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

// RunProbes makes sure, until ctx is canceled, that the connection leads to an API server that reaches etcd. One that
// does not keeps its watches open, ends them on time and even sends bookmarks. Only a consistent read fails, and only a
// new connection can get to another server.
//
// The Clients of a Connection take turns, so together they send no more probes than one does, and a namespace
// that cannot be listed does not speak for the others.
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
	case ctx.Err() != nil: // this process has ended the probe
	case err == nil:
		c.Connection.recordRead()
	default:
		klog.FromContext(ctx).Error(err, "API server serves no consistent read")
		c.Connection.recordFailedProbe(err)
	}
}

// probe sends the smallest consistent read, and closes the connection if that fails.
func (c Client) probe(ctx context.Context, timeout time.Duration) error {
	c.MetadataOnly = true
	// With a selector, the server might scan all objects for a match. The field selector stays, because RBAC may require it.
	c.LabelSelector, c.ShardSelector = "", ""
	requestCtx, idle := startIdleTimer(ctx, timeout, func(*idleTimer) {})
	body, err := idle.wrapResponse(c.get(requestCtx, metav1.ListOptions{Limit: 1}))
	if err == nil {
		_, err = io.Copy(io.Discard, body)
		body.Close()
	}
	if isInvalidOrDenied(err) {
		return nil // that says nothing about the server, and lists report it
	}
	// A server that is overloaded would reject the next watch too, but keeps serving those that are open.
	isOverloaded := apierrors.IsTooManyRequests(err) && c.Connection.openWatches.Load() > 0
	if err != nil && !isOverloaded && ctx.Err() == nil {
		idle.closeConn()
	}
	return err
}

// isInvalidOrDenied reports whether the API server has responded, and objects to the request itself.
func isInvalidOrDenied(err error) bool {
	return apierrors.IsNotFound(err) || apierrors.IsForbidden(err) || apierrors.IsUnauthorized(err) || apierrors.IsBadRequest(err)
}
