// Package dialer gives the clients of a rest.Config connections that can be closed together.
package dialer

import (
	"context"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/connrotation"
)

// Dialer opens TCP connections, and tracks them until they are closed.
type Dialer struct {
	connections *connrotation.Dialer
	closeErr    atomic.Pointer[error]
}

// Install modifies config, so that its clients connect through the returned Dialer and share no
// connection with other clients. It has no effect on a config that has a Transport.
func Install(config *rest.Config) *Dialer {
	if config.Proxy == nil {
		// Unless Proxy is set, client-go keeps each transport in a global cache.
		config.Proxy = http.ProxyFromEnvironment
	}
	if config.Dial == nil {
		// These are client-go's default settings.
		config.Dial = (&net.Dialer{Timeout: 30 * time.Second, KeepAlive: 30 * time.Second}).DialContext
	}
	d := &Dialer{connections: connrotation.NewDialer(config.Dial)}
	config.Dial = d.dial
	return d
}

// Close closes all connections. Every later dial fails with err.
func (d *Dialer) Close(err error) {
	d.closeErr.Store(&err)
	d.connections.CloseAll()
}

func (d *Dialer) dial(ctx context.Context, network, address string) (net.Conn, error) {
	conn, err := d.connections.DialContext(ctx, network, address)
	// Check after the dial, because Go continues to dial after a request is canceled.
	if closeErr := d.closeErr.Load(); err == nil && closeErr != nil {
		conn.Close()
		return nil, *closeErr
	}
	return conn, err
}
