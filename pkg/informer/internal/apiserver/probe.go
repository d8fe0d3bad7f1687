package apiserver

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// A probe is a consistent read that lists the metadata of one object. While a connection is quiet,
// probes check the health of the API server. While changes arrive, the changes prove its health,
// and probes only sample the current resourceVersion, to measure the lag.

const (
	// probeInterval is how long a connection can make no progress before its health is checked.
	probeInterval = 84 * time.Second
	// The timeout of a health check starts at firstProbeTimeout and grows by 50% after each
	// failure, up to maxProbeTimeout. This lets a slow but healthy API server pass eventually.
	firstProbeTimeout = 10 * time.Second
	maxProbeTimeout   = time.Minute
	// sampleInterval is the time between probes while changes arrive.
	sampleInterval = 15 * time.Second
)

// health holds the schedule and the recent failures of a Connection's health checks. It is reset
// whenever the connection makes progress.
type health struct {
	due      time.Time     // when the next check is sent
	timeout  time.Duration // the timeout of the next check
	delay    time.Duration // the backoff if the next check fails
	failures int           // consecutive failures
	err      error         // the error of the latest failed check
}

func healthy() health {
	return health{due: time.Now().Add(probeInterval), timeout: firstProbeTimeout, delay: baseRetryDelay}
}

// Err returns an error if at least two consecutive health checks (see Client.RunProbes) failed. A
// single failure is not reported, because reconnecting can fix it.
func (c *Connection) Err() error {
	if h := c.currentHealth(); h.failures >= 2 {
		return fmt.Errorf("the API server cannot serve consistent reads: %w", h.err)
	}
	return nil
}

func (c *Connection) currentHealth() health {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.health
}

// recordProgress records that a list has received data.
func (c *Connection) recordProgress() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.health = healthy()
}

// recordPassedCheck records that the API server responded to a health check after the given time.
// A slow API server gets a longer timeout for the next check, so that it keeps its connection.
func (c *Connection) recordPassedCheck(took time.Duration) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.health = healthy()
	c.health.timeout = min(max(2*took, firstProbeTimeout), maxProbeTimeout)
}

func (c *Connection) recordFailedCheck(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.health = health{
		due:      time.Now().Add(wait.Jitter(c.health.delay, 1)),
		timeout:  min(c.health.timeout*3/2, maxProbeTimeout),
		delay:    min(c.health.delay*2, maxRetryDelay),
		failures: c.health.failures + 1,
		err:      err,
	}
}

// RunProbes sends the probes of the Client's connection until ctx is canceled.
//
// If a health check fails, the connection is closed, so that the next connection can reach a
// different API server. Watches cannot detect an API server that has lost etcd. Such a server keeps
// its watches open, ends them on time, and even sends bookmarks.
//
// RunProbes calls onRestore if the resourceVersion has gone backward, which means that etcd was
// restored from a backup. onRestore must not block.
//
// Clients that share a Connection take turns to probe, so more Clients do not cause more probes.
// Taking turns also keeps one namespace that cannot be listed from determining the result for all
// namespaces.
func (c Client) RunProbes(ctx context.Context, onRestore func()) {
	c.Connection.addRestoreHandler(onRestore)
	for ctx.Err() == nil {
		select {
		case <-ctx.Done():
		case c.Connection.probeLock <- struct{}{}:
			c.probeWhenDue(ctx)
			<-c.Connection.probeLock
		}
	}
}

// probeWhenDue waits until a probe is due, and sends it.
func (c Client) probeWhenDue(ctx context.Context) {
	untilCheck := func() time.Duration { return time.Until(c.Connection.currentHealth().due) }
	for sleep(ctx, min(untilCheck(), sampleInterval)) {
		switch {
		case untilCheck() <= 0:
			c.checkHealth(ctx)
			return
		case c.Connection.needsSample():
			// Ignore the error. The sample is tried again, and a failure of the server shows in the
			// next health check.
			_, _ = c.probe(ctx, untilCheck())
			return
		}
	}
}

// checkHealth sends a probe, and closes the TCP connection if the probe fails.
func (c Client) checkHealth(ctx context.Context) {
	start := time.Now()
	request, err := c.probe(ctx, c.Connection.currentHealth().timeout)
	hasProgressed := c.Connection.currentHealth().due.After(start)
	switch {
	case ctx.Err() != nil: // this process canceled the probe
	case err == nil || hasProgressed || IsInvalidOrDenied(err):
		// A rejected request says nothing about the server's health, and regular lists report it.
		c.Connection.recordPassedCheck(time.Since(start))
	default:
		// Keep the connection to an overloaded server. The server continues to serve the open
		// watches, but would reject new watches.
		if !apierrors.IsTooManyRequests(err) || c.Connection.openWatches.Load() == 0 {
			request.closeConn()
		}
		klog.FromContext(ctx).Error(err, "API server cannot serve consistent reads")
		c.Connection.recordFailedCheck(err)
	}
}

// probe sends one probe, and records the resourceVersion of the response. The returned timer knows
// the TCP connection of the request.
func (c Client) probe(ctx context.Context, timeout time.Duration) (*idleTimer, error) {
	c.MetadataOnly = true
	// Remove the label and shard selectors, because the server might scan all objects to find a
	// match. Keep the field selector, because RBAC rules may require it.
	c.LabelSelector, c.ShardSelector = "", ""
	known := c.Connection.newestVersion()
	ctx, request := startIdleTimer(ctx, timeout, func(*idleTimer) {})
	body, err := request.wrapResponse(c.get(ctx, metav1.ListOptions{Limit: 1}))
	if err != nil {
		return request, err
	}
	defer body.Close()
	list, err := wire.ReadList(body, func(wire.Raw) {})
	if err == nil {
		c.Connection.recordSample(list.ResourceVersion, known)
	}
	return request, err
}
