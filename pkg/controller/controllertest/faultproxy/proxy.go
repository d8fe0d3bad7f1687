// Package faultproxy is a proxy between a client and real API servers that does to their traffic what bad networks do:
//
//	proxy, err := faultproxy.Start(control.Config())
//	client := kubernetes.NewForConfigOrDie(proxy.Config())
//	lift := proxy.Add(faultproxy.Rule{URL: "watch=true", Freeze: true})
//
// As behind a load balancer, a client's connection ends at the proxy, and stays with one API server. The proxy answers HTTP/2
// pings itself, and responds with 502 when that API server is down. The methods of a Proxy are safe for concurrent use.
//
// # Limits
//
//   - It is for tests only: it authenticates nobody, and lends its credentials to every user of this machine.
//   - It understands watches in JSON and protobuf, but not in CBOR. A watch over a WebSocket can be
//     frozen, delayed and ended, but ExpireWatches only ends it, and a freeze also holds back its pongs.
//   - It holds back at most 256 events of a watch. The API server has to keep further ones, or end the watch.
package faultproxy

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"sync"
	"time"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// Proxy is a running proxy.
type Proxy struct {
	address string // host and port
	servingCert

	mu          sync.Mutex
	server      *http.Server
	backends    []backend // for new connections
	rules       []*rule
	connections map[net.Conn]bool // that are open
	watches     map[*watch]bool   // that are open
	counts      Counts
}

// Counts has the numbers of requests and connections that a proxy has received since its start.
type Counts struct{ Requests, Connections int }

// backend is an API server.
type backend struct {
	url       *url.URL
	transport http.RoundTripper
}

// connection is a connection of a client. The context of each request has it, under connectionKey.
type connection struct {
	conn    net.Conn
	backend backend
}

type connectionKey struct{}

func connectionOf(r *http.Request) *connection {
	return r.Context().Value(connectionKey{}).(*connection)
}

// discardLog silences net/http, which would log every fault that a test causes.
var discardLog = log.New(io.Discard, "", 0)

// Start starts a proxy for the API server and the user of config. It runs until Close. A wrapper of config's transport sees
// each request that the rules let pass.
func Start(config *rest.Config) (*Proxy, error) {
	port, err := controlplane.FreePort() // which stays free between Close and Up
	if err != nil {
		return nil, err
	}
	p := &Proxy{address: "127.0.0.1:" + port, connections: map[net.Conn]bool{}, watches: map[*watch]bool{}}
	if err := p.Route(config); err != nil {
		return nil, err
	}
	if p.servingCert, err = sharedServingCert(); err != nil {
		return nil, err
	}
	return p, p.Up()
}

// servingCert is what a proxy presents to its clients, and what they need to trust it.
type servingCert struct {
	certificate tls.Certificate
	ca          []byte
}

// sharedServingCert serves all proxies of a process: RSA keys are expensive, and a test may start hundreds of proxies.
var sharedServingCert = sync.OnceValues(func() (servingCert, error) {
	ca, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	if err != nil {
		return servingCert{}, err
	}
	certificate, err := tls.X509KeyPair(ca, key)
	return servingCert{certificate, ca}, err
})

// Config returns a configuration for clients of the proxy.
func (p *Proxy) Config() *rest.Config {
	return &rest.Config{Host: "https://" + p.address, TLSClientConfig: rest.TLSClientConfig{CAData: p.ca}}
}

// Route sends new connections to these API servers in turn. Open connections stay where they are.
func (p *Proxy) Route(first *rest.Config, others ...*rest.Config) error {
	var backends []backend
	for _, config := range append([]*rest.Config{first}, others...) {
		target, _, err := rest.DefaultServerUrlFor(config)
		if err != nil {
			return err
		}
		transport, err := rest.TransportFor(config)
		if err != nil {
			return err
		}
		backends = append(backends, backend{target, transport})
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.backends = backends
	return nil
}

// Up accepts connections again after Close, at the same address.
func (p *Proxy) Up() error {
	l, err := net.Listen("tcp", p.address)
	if err != nil {
		return err
	}
	server := &http.Server{
		Handler:     http.HandlerFunc(p.serve),
		TLSConfig:   &tls.Config{Certificates: []tls.Certificate{p.certificate}},
		ErrorLog:    discardLog,
		ConnContext: p.accept,
		ConnState:   p.forgetIfClosed,
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.server = server
	go func() { _ = server.ServeTLS(l, "", "") }() // it ends with Close
	return nil
}

// accept chooses the API server for a new connection.
func (p *Proxy) accept(ctx context.Context, c net.Conn) context.Context {
	p.mu.Lock()
	defer p.mu.Unlock()
	next := p.backends[p.counts.Connections%len(p.backends)]
	p.counts.Connections++
	p.connections[c] = true
	return context.WithValue(ctx, connectionKey{}, &connection{c, next})
}

func (p *Proxy) forgetIfClosed(c net.Conn, state http.ConnState) {
	if state != http.StateClosed {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.connections, c)
}

// Close closes all connections and refuses new ones.
func (p *Proxy) Close() {
	p.mu.Lock()
	server := p.server
	p.mu.Unlock()
	server.Close()
	p.CutConnections() // The server no longer knows the connections that have become WebSockets.
}

// CutConnections closes all connections. New ones are accepted.
func (p *Proxy) CutConnections() {
	p.mu.Lock()
	defer p.mu.Unlock()
	for c := range p.connections {
		c.(*tls.Conn).NetConn().Close()
	}
}

// Counts returns the counts so far.
func (p *Proxy) Counts() Counts {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.counts
}

// OpenConnections returns the number of clients' connections that are open now.
func (p *Proxy) OpenConnections() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.connections)
}

// errReset makes serve abort a request without a response.
var errReset = errors.New("reset")

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	forward := httputil.ReverseProxy{
		Rewrite:   func(out *httputil.ProxyRequest) { out.SetURL(connectionOf(r).backend.url) },
		Transport: roundtrip.Func(p.roundTrip),
		ErrorLog:  discardLog,
		ModifyResponse: func(response *http.Response) error {
			if response.StatusCode == http.StatusSwitchingProtocols { // The server will not report its end.
				context.AfterFunc(r.Context(), func() { p.forgetIfClosed(connectionOf(r).conn, http.StateClosed) })
			}
			return nil
		},
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, err error) {
			if errors.Is(err, errReset) {
				panic(http.ErrAbortHandler)
			}
			w.WriteHeader(http.StatusBadGateway)
		},
	}
	forward.ServeHTTP(w, r)
}

// roundTrip answers a request as the rules say.
func (p *Proxy) roundTrip(r *http.Request) (*http.Response, error) {
	if IsWatch(r) {
		return p.watch(r)
	}
	rules := p.registerRequest(r, nil)
	if err := delay(r.Context(), rules, time.Now()); err != nil {
		return nil, err
	}
	failure := firstFailure(rules)
	if failure == nil {
		return send(r)
	}
	if failure.Applied {
		if response, err := send(r); err == nil {
			response.Body.Close()
		}
	}
	return failure.response()
}

// send passes a request on to the API server of its connection.
func send(r *http.Request) (*http.Response, error) {
	return connectionOf(r).backend.transport.RoundTrip(r)
}
