package external

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// significantBytes is how much of a call's body helps to recognize the call.
const significantBytes = 64 << 10

// serveHTTP forwards HTTP calls until ctx is canceled. certificate can be nil.
func (p *proxy) serveHTTP(ctx context.Context, listener net.Listener, certificate *Certificate) {
	silent := log.New(io.Discard, "", 0)
	server := &http.Server{ErrorLog: silent, ReadHeaderTimeout: time.Minute, Handler: &httputil.ReverseProxy{
		ErrorLog:  silent,
		Rewrite:   func(request *httputil.ProxyRequest) { redirectUnchanged(request, p.client.url) },
		Transport: roundtrip.Func(func(request *http.Request) (*http.Response, error) { return p.intercept(ctx, request) }),
	}}
	if certificate != nil {
		server.Handler = p.withTunnels(server, server.Handler, certificate)
	}
	// The run is over when the server is closed, so an error has no effect.
	context.AfterFunc(ctx, func() { _ = server.Close() })
	_ = server.Serve(listener)
}

// redirectUnchanged sends a request to target, and restores what a ReverseProxy would change. A
// signature can cover all of it.
func redirectUnchanged(r *httputil.ProxyRequest, target *url.URL) {
	r.SetURL(target)
	r.Out.Host = r.In.Host
	r.Out.URL.RawQuery = r.In.URL.RawQuery
	for _, name := range []string{"Forwarded", "X-Forwarded-For", "X-Forwarded-Host", "X-Forwarded-Proto"} {
		if values, isSet := r.In.Header[name]; isSet {
			r.Out.Header[name] = values
		}
	}
}

// intercept handles one call. It sends the call with ctx, so that a crash does not cancel the call.
// Otherwise, it would be unknown whether the call has changed the state.
func (p *proxy) intercept(ctx context.Context, r *http.Request) (*http.Response, error) {
	controller, isRunning := p.controller()
	defer p.noteCall(r.Method + r.URL.Path)()
	var body []byte
	if r.Body != nil {
		var err error
		if body, err = readAtMost(r.Body, maxBodyBytes); err != nil {
			p.run.TraceFailure("a call cannot be forwarded", err.Error())
			return nil, err
		}
		r.Body = io.NopCloser(bytes.NewReader(body))
	}
	p.credentials.addValues(r.URL.Query())
	p.credentials.addMessage(r.Header, body)

	p.mu.Lock()
	defer p.mu.Unlock()
	if !isRunning || controller.Context.Err() != nil {
		return nil, errors.New("the controller is down")
	}
	a, err := p.handle(controller, r.WithContext(ctx), body)
	if err != nil {
		p.failRun(ctx, err)
		return nil, err
	}
	return &http.Response{
		StatusCode: a.code, Header: a.header.Clone(), Trailer: a.trailer.Clone(),
		Body: io.NopCloser(bytes.NewReader(a.body)), ContentLength: int64(len(a.body)),
	}, nil
}

// handle returns the answer to a call. An error means that the system does not work.
func (p *proxy) handle(controller Controller, r *http.Request, body []byte) (answer, error) {
	if err := p.refreshOutsideCall(r.Context()); err != nil {
		return answer{}, err
	}
	c := p.newHTTPCall(r, body)
	if !p.admit(controller, c) {
		return p.refusal(), nil
	}
	a, err := p.client.send(r, maxBodyBytes)
	if err != nil {
		return a, errorf("the fake does not answer %s %s: %w", r.Method, r.URL.Path, err)
	}
	p.credentials.addMessage(a.header, a.body)
	p.keepBehindProxy(a.header, r)
	if a.code >= http.StatusBadRequest {
		p.run.TraceFailure("rejected external "+r.Method, fmt.Sprint(a.code, " ", c.path))
	}
	changes, isTarget, err := p.finish(r.Context(), c)
	if err != nil {
		return a, err
	}

	request := r.Method + " " + r.URL.RequestURI() + " " + operationOf(r) + " " + string(body)
	switch effect := p.fault.Effect; {
	case effect == LoseAnswer && isTarget && controller.Inject():
		return failedCall(http.StatusGatewayTimeout), nil
	case effect == StaleReads && isTarget:
		p.stale.start(request, changes)
	case effect == StaleReads && len(changes) == 0:
		return p.staleAnswer(controller, c, request, a), nil
	}
	return a, nil
}

func (p *proxy) newHTTPCall(r *http.Request, body []byte) Call {
	text := strings.Join([]string{r.Method, r.Host, r.URL.Path, operationOf(r)}, " ")
	for _, part := range []string{r.URL.RawQuery, string(body[:min(len(body), significantBytes)])} {
		unescaped, _ := url.QueryUnescape(part) // empty if the part is not URL-encoded
		text += " " + cmp.Or(unescaped, part)
	}
	normalize := p.config.Normalizer.Text
	return Call{p.run.Step(), r.Method, normalize(r.URL.Path), wordsIn(normalize(text))}
}

// operationOf returns the headers in which APIs with a single path name the operation.
func operationOf(r *http.Request) string {
	return r.Header.Get("X-Amz-Target") + " " + r.Header.Get("SOAPAction")
}

// keepBehindProxy replaces the system's own address in headers such as Location with the address
// that the request r has used. The next call would otherwise bypass the proxy.
func (p *proxy) keepBehindProxy(header http.Header, r *http.Request) {
	own := p.client.url
	for _, values := range header {
		for i, value := range values {
			location, err := url.Parse(value)
			if err != nil || !strings.HasPrefix(location.Scheme, "http") || location.Port() != own.Port() {
				continue
			}
			isOwnHost := location.Host == own.Host || (IsLoopback(location.Hostname()) && IsLoopback(own.Hostname()))
			if !isOwnHost || !strings.HasPrefix(location.EscapedPath()+"/", own.EscapedPath()+"/") {
				continue
			}
			path := strings.TrimPrefix(location.RequestURI(), own.EscapedPath())
			values[i] = "http://" + r.Host + path
			if r.TLS != nil {
				values[i] = "https://" + r.Host + path
			}
		}
	}
}

// refusal returns the answer to a call that the fault keeps from reaching the system.
func (p *proxy) refusal() answer {
	if p.fault.Effect != Throttle {
		return failedCall(http.StatusInternalServerError)
	}
	a := failedCall(http.StatusTooManyRequests)
	a.header.Set("Retry-After", strconv.Itoa(int(refusalPeriod.Seconds())))
	return a
}

// staleAnswer returns the answer to a read in a run with stale reads. current is the real answer.
func (p *proxy) staleAnswer(controller Controller, c Call, request string, current answer) answer {
	old, isStale := p.stale.answerTo(request, current)
	if !isStale || c.Step != p.fault.Call.Step {
		return current
	}
	// The fault counts as injected only if a read has met it.
	if p.stale.isInjected = p.stale.isInjected || controller.Inject(); !p.stale.isInjected {
		return current
	}
	p.run.TraceFailure("stale answer to external "+c.method, fmt.Sprint(old.code, " ", c.path))
	return old
}

// failedCall returns the answer to a call that gets a fault.
func failedCall(code int) answer {
	body := fmt.Sprintf(`{"message": "%s, injected by the sweep"}`, http.StatusText(code))
	return answer{code: code, header: http.Header{"Content-Type": {"application/json"}}, body: []byte(body)}
}
