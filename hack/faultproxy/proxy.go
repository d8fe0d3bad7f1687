// Package faultproxy is a proxy between a client and a real API server that does to their traffic what bad networks do:
//
//	proxy, err := faultproxy.Start(control.Config())
//	client := kubernetes.NewForConfigOrDie(proxy.Config())
//	proxy.Add(faultproxy.Rule{URL: "watch=true", Freeze: true})
//
// As behind a load balancer, a client's connection ends at the proxy. The proxy answers HTTP/2 pings, and 502 when the API
// server is down.
package faultproxy

import (
	"context"
	"crypto/tls"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"strings"
	"sync"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"

	"github.com/steadwatch/steadwatch/hack/controlplane"
)

// Rule does something to all requests whose URL contains a text.
type Rule struct {
	URL  string // such as "watch=true"
	Open bool   // only for watches that are open now

	// Status is the HTTP status of each response, which has no body. Open watches end.
	Status int
	// Freeze leaves requests without a response. Watches stay open and deliver nothing more.
	Freeze bool
	// Connection, with Freeze, does that to all requests over the same connections as the watches that are open now.
	Connection bool
}

// Proxy is a running proxy.
type Proxy struct {
	forward     httputil.ReverseProxy
	address     string // host and port
	certificate tls.Certificate
	ca          []byte

	mu      sync.Mutex
	server  *http.Server
	rules   []Rule
	watches map[*watch]bool // that are open
	frozen  map[any]bool    // watches and connections
}

// Start starts a proxy for the API server and the user of config.
func Start(config *rest.Config) (*Proxy, error) {
	target, _, err := rest.DefaultServerUrlFor(config)
	if err != nil {
		return nil, err
	}
	transport, err := rest.TransportFor(config)
	if err != nil {
		return nil, err
	}
	port, err := controlplane.FreePort() // which stays free between Close and Up
	if err != nil {
		return nil, err
	}
	p := &Proxy{address: "127.0.0.1:" + port, watches: map[*watch]bool{}, frozen: map[any]bool{}}
	p.forward = httputil.ReverseProxy{
		Transport:      transport,
		Rewrite:        func(r *httputil.ProxyRequest) { r.SetURL(target) },
		ModifyResponse: p.open,
		ErrorLog:       log.New(io.Discard, "", 0),
	}
	ca, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	if err != nil {
		return nil, err
	}
	p.ca = ca
	if p.certificate, err = tls.X509KeyPair(ca, key); err != nil {
		return nil, err
	}
	return p, p.Up()
}

// Config is for clients of the proxy.
func (p *Proxy) Config() *rest.Config {
	return &rest.Config{Host: "https://" + p.address, TLSClientConfig: rest.TLSClientConfig{CAData: p.ca}}
}

// Up accepts connections again after Close.
func (p *Proxy) Up() error {
	l, err := net.Listen("tcp", p.address)
	if err != nil {
		return err
	}
	server := &http.Server{
		Handler:   http.HandlerFunc(p.serve),
		TLSConfig: &tls.Config{Certificates: []tls.Certificate{p.certificate}},
		ErrorLog:  p.forward.ErrorLog,
		ConnContext: func(ctx context.Context, c net.Conn) context.Context {
			return context.WithValue(ctx, connection{}, c)
		},
	}
	p.server = server
	go func() { _ = server.ServeTLS(l, "", "") }() // it ends with Close
	return nil
}

// Close closes all connections and refuses new ones.
func (p *Proxy) Close() { p.server.Close() }

// connection is the context key for the net.Conn of a request.
type connection struct{}

// Add puts a rule in force for good.
func (p *Proxy) Add(rule Rule) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !rule.Open {
		p.rules = append(p.rules, rule)
	}
	for w := range p.watches {
		switch {
		case !strings.Contains(w.request.URL.String(), rule.URL):
		case rule.Connection:
			p.frozen[w.request.Context().Value(connection{})] = true
		case rule.Freeze:
			p.frozen[w] = true
		default:
			w.ReadCloser.Close()
		}
	}
}

func (p *Proxy) serve(w http.ResponseWriter, r *http.Request) {
	switch rule := p.rule(r); {
	case rule.Status != 0:
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(rule.Status)
	case rule.Freeze && !r.URL.Query().Has("watch"):
		<-r.Context().Done()
	default:
		p.forward.ServeHTTP(w, r)
	}
}

// rule returns the rule for a new request.
func (p *Proxy) rule(r *http.Request) Rule {
	p.mu.Lock()
	defer p.mu.Unlock()
	for _, rule := range p.rules {
		if strings.Contains(r.URL.String(), rule.URL) {
			return rule
		}
	}
	return Rule{Freeze: p.frozen[r.Context().Value(connection{})]}
}

// watch is the body of a watch.
type watch struct {
	io.ReadCloser
	proxy   *Proxy
	request *http.Request
}

// open is called for each response of the API server.
func (p *Proxy) open(r *http.Response) error {
	if !r.Request.URL.Query().Has("watch") || r.StatusCode != http.StatusOK {
		return nil
	}
	w := &watch{r.Body, p, r.Request}
	r.Body = w
	frozen := p.rule(r.Request).Freeze
	p.mu.Lock()
	defer p.mu.Unlock()
	p.watches[w], p.frozen[w] = true, frozen
	return nil
}

func (w *watch) Read(b []byte) (int, error) {
	n, err := w.ReadCloser.Read(b)
	w.proxy.mu.Lock()
	frozen := w.proxy.frozen[w] || w.proxy.frozen[w.request.Context().Value(connection{})]
	w.proxy.mu.Unlock()
	if frozen {
		<-w.request.Context().Done()
		return 0, io.EOF
	}
	if err != nil {
		err = io.EOF // however it has ended
	}
	return n, err
}

func (w *watch) Close() error {
	w.proxy.mu.Lock()
	defer w.proxy.mu.Unlock()
	delete(w.proxy.watches, w)
	return w.ReadCloser.Close()
}
