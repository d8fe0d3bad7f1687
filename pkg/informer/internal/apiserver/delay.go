package apiserver

import (
	"context"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// If each watch delivers later than the idle timeout allows, each watch looks silent and is closed
// before it can prove otherwise. The informer would then relist forever. Waiting longer for every
// watch would slow the recovery from real silence, so one additional watch waits longer instead.

// delayWatchTimeout is the server-side timeout of the watch that measures the delay. The API server
// sends a bookmark 2 seconds before this timeout, but only if its resourceVersion has advanced. A
// consistent read brings the API server up to etcd's current resourceVersion, so the timeout is
// long enough for the next relist to come first.
const delayWatchTimeout = 15 * time.Second

// delayMeasurement holds the latest result of Client.MeasureDelay.
type delayMeasurement struct {
	delay   time.Duration // 0 if the watch delivered nothing
	endedAt time.Time
}

// MeasureDelay measures how long a watch from the given resourceVersion takes to deliver its first
// event or bookmark, and discards that event. [Connection.DelayMeasuredAfter] returns the result.
// The result can be 13 seconds too high, because it includes the wait for a bookmark.
//
// MeasureDelay blocks for up to 135 seconds, or until ctx is canceled. It returns immediately if
// another call is running for the same Connection.
func (c Client) MeasureDelay(ctx context.Context, resourceVersion string) {
	if !c.Connection.isMeasuringDelay.CompareAndSwap(false, true) {
		return
	}
	defer c.Connection.isMeasuringDelay.Store(false)
	ctx, cancel := context.WithTimeout(ctx, delayWatchTimeout+maxLateness)
	defer cancel()

	start, delay := time.Now(), time.Duration(0)
	if c.deliversEvent(ctx, resourceVersion) {
		delay = time.Since(start)
	}
	c.Connection.measuredDelay.Store(&delayMeasurement{delay: delay, endedAt: time.Now()})
}

// deliversEvent opens a watch, and reports whether an event or a bookmark arrives before the watch
// ends. The end alone would prove nothing, because a proxy can end a silent watch.
//
// The watch uses its own TCP connection, because each silent watch closes the Client's connection.
func (c Client) deliversEvent(ctx context.Context, resourceVersion string) bool {
	own, err := c.Connection.connectAgain()
	if err != nil {
		return false
	}
	own.Acquire()
	defer own.Release()
	c.Connection = own

	body, err := c.get(ctx, metav1.ListOptions{
		Watch:               true,
		ResourceVersion:     resourceVersion,
		AllowWatchBookmarks: true,
		TimeoutSeconds:      new(int64(delayWatchTimeout / time.Second)),
	})
	if err != nil {
		return false
	}
	defer body.Close()
	eventType, _, err := wire.NewEventReader(body).Next()
	return err == nil && eventType != watch.Error
}

// DelayMeasuredAfter returns the latest result of [Client.MeasureDelay]. It returns 0 if that
// measurement ended before the given time, or if its watch delivered nothing.
func (c *Connection) DelayMeasuredAfter(earliest time.Time) time.Duration {
	if m := c.measuredDelay.Load(); m != nil && m.endedAt.After(earliest) {
		return m.delay
	}
	return 0
}
