package apiserver

import (
	"context"
	"net/http/httptrace"
	"sync/atomic"
	"time"
)

// maxFirstDialWait keeps a first request that cannot connect from delaying the other requests for
// long.
const maxFirstDialWait = 5 * time.Second

// firstDial makes the requests of a Connection wait until its first request is connected. Go would
// otherwise dial for each of them, and discard all but one connection after the TLS handshakes.
type firstDial struct {
	hasBegun atomic.Bool
	ended    context.Context
	end      context.CancelFunc
}

func newFirstDial() *firstDial {
	d := &firstDial{}
	d.ended, d.end = context.WithCancel(context.Background())
	return d
}

// await blocks until a request can be sent, and returns the context for the request. The caller
// must call d.end when the request has returned.
func (d *firstDial) await(ctx context.Context) context.Context {
	if d.ended.Err() != nil {
		return ctx
	}
	if !d.hasBegun.Swap(true) {
		return httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { d.end() }})
	}
	select {
	case <-d.ended.Done():
	case <-ctx.Done():
	case <-time.After(maxFirstDialWait):
	}
	return ctx
}
