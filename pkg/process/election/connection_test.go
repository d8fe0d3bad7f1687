package election

import (
	"context"
	"net"
	"net/http"
	"net/http/httptrace"
	"testing"
	"testing/synctest"
	"time"

	"github.com/steadwatch/steadwatch/pkg/canary"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// recordedConn records that it was closed.
type recordedConn struct {
	net.Conn
	closed bool
}

func (c *recordedConn) Close() error {
	c.closed = true
	return nil
}

// over returns a transport that reports the given connection to each request's httptrace, like
// http.Transport.
func over(connection net.Conn, next roundtrip.Func) roundtrip.Func {
	return func(r *http.Request) (*http.Response, error) {
		if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.GotConn != nil {
			trace.GotConn(httptrace.GotConnInfo{Conn: connection})
		}
		return next(r)
	}
}

// hangingBody delivers nothing until its context ends.
type hangingBody struct{ ctx context.Context }

func (b hangingBody) Read([]byte) (int, error) {
	<-b.ctx.Done()
	return 0, b.ctx.Err()
}

func (hangingBody) Close() error { return nil }

func newCanary(t *testing.T, server http.RoundTripper) *canary.Canary {
	t.Helper()
	leases, err := NewLeaseClient(testapi.Config(server), "system")
	if err != nil {
		t.Fatal(err)
	}
	return &canary.Canary{Leases: leases, Name: "test-canary", Interval: time.Minute}
}

func TestOnlyAFailureOfTheServerClosesTheConnectionOfALeaseRequest(t *testing.T) {
	status := func(code int32) roundtrip.Func {
		return func(*http.Request) (*http.Response, error) { return testapi.Failure(code, "") }
	}
	noResponse := func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	noBody := func(r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Body: hangingBody{r.Context()}}, nil
	}
	tests := []struct {
		name        string
		server      roundtrip.Func
		cancelAfter time.Duration
		wantClosed  bool
	}{
		{name: "no response", server: noResponse, cancelAfter: time.Minute, wantClosed: true},
		{name: "no body", server: noBody, cancelAfter: time.Minute, wantClosed: true},
		{name: "500", server: status(http.StatusInternalServerError), cancelAfter: time.Minute, wantClosed: true},
		{name: "504", server: status(http.StatusGatewayTimeout), cancelAfter: time.Minute, wantClosed: true},
		{name: "403", server: status(http.StatusForbidden), cancelAfter: time.Minute, wantClosed: false},
		{name: "429", server: status(http.StatusTooManyRequests), cancelAfter: time.Minute, wantClosed: false},
		{name: "canceled by the caller", server: noResponse, cancelAfter: time.Second, wantClosed: false},
	}
	clients := map[string]func(context.Context, *testing.T, http.RoundTripper){
		"election": func(ctx context.Context, t *testing.T, server http.RoundTripper) {
			newReplica(t, server, Options{}).Elector().Run(ctx)
		},
		"canary": func(ctx context.Context, t *testing.T, server http.RoundTripper) {
			testapi.CheckError(t, "Run", newCanary(t, server).Run(ctx), "")
		},
	}
	for _, test := range tests {
		for client, run := range clients {
			t.Run(client+"/"+test.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					connection := &recordedConn{}
					ctx, cancel := context.WithCancel(t.Context())
					time.AfterFunc(test.cancelAfter, cancel)

					run(ctx, t, over(connection, test.server))

					if connection.closed != test.wantClosed {
						t.Errorf("got a closed connection: %t, want %t", connection.closed, test.wantClosed)
					}
				})
			})
		}
	}
}

func TestSilentWatchOfTheCanaryIsReopened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		c := newCanary(t, server)
		testapi.Start(t.Context(), t, func(ctx context.Context) error {
			return c.Run(ctx)
		})
		server.Reject(func(r testapi.Request) bool { return r.IsWatch && r.Resource == "leases" }) // silences the watch that is open
		server.Reject(nil)

		testapi.Advance(watchDeadline)

		if got := time.Since(c.LastObserved()); got > time.Minute {
			t.Errorf("got the latest write observed %v ago, want the one that was made while the watch was silent", got)
		}
	})
}
