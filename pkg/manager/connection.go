package manager

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptrace"
	"sync/atomic"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/transport"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// useOwnTransport makes the clients that are built from config share a transport with each other,
// but not with the rest of the program. By default, client-go shares one transport among all
// clients with the same TLS settings.
func useOwnTransport(config *rest.Config) error {
	if config.Transport != nil || config.Dial != nil || config.Proxy != nil {
		return nil // client-go does not use its shared transport
	}
	unshared := rest.CopyConfig(config)
	unshared.Proxy = http.ProxyFromEnvironment
	own, err := baseTransport(unshared)
	if err != nil {
		return err
	}
	shared, err := baseTransport(config)
	replace := func(base http.RoundTripper) http.RoundTripper {
		if base == shared {
			return own
		}
		return base // informers and streaming clients bring their own transports
	}
	config.WrapTransport = transport.Wrappers(replace, config.WrapTransport)
	return err
}

// baseTransport returns the transport that client-go uses for config, without any wrappers.
func baseTransport(config *rest.Config) (base http.RoundTripper, err error) {
	config = rest.CopyConfig(config)
	config.WrapTransport = func(rt http.RoundTripper) http.RoundTripper {
		base = rt
		return rt
	}
	_, err = rest.TransportFor(config)
	return base, err
}

// closeConnectionOnFailure wraps a transport so that it closes the connection when a request times
// out, fails or gets a 5xx response. The next request then opens a new connection, which can reach
// another API server. Otherwise, Go would keep using the connection for 45 seconds if the server
// hangs, and forever if the server cannot reach etcd. The clients for Leases pass this function to
// rest.Config.Wrap.
//
// The Manager's clients share one HTTP/2 connection (see useOwnTransport), unless their config sets
// Dial or Proxy. Closing the connection therefore also disconnects the controllers' clientsets from
// that server, and their in-flight requests fail.
func closeConnectionOnFailure(next http.RoundTripper) http.RoundTripper {
	return closingTransport{next}
}

type closingTransport struct{ next http.RoundTripper }

func (t closingTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t closingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.URL.Query().Has("watch") {
		return t.watch(r)
	}
	var connection atomic.Pointer[net.Conn]
	ctx := httptrace.WithClientTrace(r.Context(), &httptrace.ClientTrace{
		GotConn: func(info httptrace.GotConnInfo) { connection.Store(&info.Conn) },
	})
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err == nil {
		// The server can also fail after the headers.
		response, _, err = roundtrip.ReadBody(response)
	}
	failed := err != nil || response.StatusCode >= http.StatusInternalServerError
	// If the caller canceled the request, the failure does not indicate a problem with the server.
	canceled := errors.Is(ctx.Err(), context.Canceled)
	if c := connection.Load(); c != nil && failed && !canceled {
		(*c).Close()
	}
	return response, err
}

// watchDeadline is the client-side timeout for the watch on the canary Lease. The API server is
// asked to close this watch after a minute, so the timeout expires only if the connection hangs.
// Unlike the idle timeout of an informer, it never leads to a relist.
const watchDeadline = 90 * time.Second

func (t closingTransport) watch(r *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), watchDeadline)
	r = r.WithContext(ctx)
	// Keep later requests off this connection, because it might stop delivering data without an
	// error. Requests that are already in flight are not affected.
	r.Close = true
	response, err := t.next.RoundTrip(r)
	if err != nil {
		cancel()
		return nil, err
	}
	// Avoid a relist, because the canary counts only the writes that a watch delivers.
	response.Body = roundtrip.EOFOnError(roundtrip.CancelOnClose(response.Body, cancel))
	return response, nil
}
