package main

import (
	"context"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"
)

// chunkSize is the most that one read takes from a slow link.
const chunkSize = 16 << 10

// network counts the requests of one contender and injects its fault, after start is called. It
// runs inside the contender's process, and sees the responses after their decompression.
type network struct {
	fault     churnFault
	bandwidth *rate.Limiter // nil without a limit
	startedAt atomic.Pointer[time.Time]

	requests, relists, metadataLists, bytes atomic.Int64
}

func newNetwork(fault churnFault, bytesPerSecond float64) *network {
	n := &network{fault: fault}
	if fault.linkLoad > 0 {
		n.bandwidth = rate.NewLimiter(rate.Limit(bytesPerSecond/fault.linkLoad), 4*chunkSize)
	}
	return n
}

func (n *network) start()           { n.startedAt.Store(new(time.Now())) }
func (n *network) hasStarted() bool { return n.startedAt.Load() != nil }

func (n *network) figures() sample {
	return sample{
		requests:      float64(n.requests.Load()),
		relists:       float64(n.relists.Load()),
		metadataLists: float64(n.metadataLists.Load()),
		received:      float64(n.bytes.Load()) / 1e6,
	}
}

func (n *network) wrap(next http.RoundTripper) http.RoundTripper { return faultyTransport{n, next} }

type faultyTransport struct {
	*network
	next http.RoundTripper
}

func (t faultyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if t.hasStarted() {
		t.requests.Add(1)
		if since := time.Since(*t.startedAt.Load()) - time.Minute; since > 0 && since < t.fault.rejectFor {
			header := http.Header{"Retry-After": {"8"}}
			return &http.Response{StatusCode: http.StatusTooManyRequests, Header: header, Body: http.NoBody, Request: r}, nil
		}
		t.countList(r)
	}
	response, err := t.next.RoundTrip(r)
	if err != nil {
		return nil, err
	}
	if r.URL.Query().Has("watch") && t.fault.watchDelay > 0 {
		response.Body = t.delay(r.Context(), response.Body)
	}
	response.Body = meteredBody{response.Body, t.network}
	return response, nil
}

// countList counts r if it starts a list of all objects.
func (n *network) countList(r *http.Request) {
	switch query := r.URL.Query(); {
	case query.Has("watch") && !query.Has("sendInitialEvents"), query.Has("continue"), query.Get("limit") == "1":
	case strings.Contains(r.Header.Get("Accept"), "PartialObjectMetadata"):
		n.metadataLists.Add(1)
	default:
		n.relists.Add(1)
	}
}

// delay returns a body that delivers the content of source late, including its end.
func (n *network) delay(request context.Context, source io.ReadCloser) io.ReadCloser {
	type chunk struct {
		data []byte
		due  time.Time
	}
	chunks := make(chan chunk, 1<<15)
	go func() {
		defer close(chunks)
		buffer := make([]byte, chunkSize)
		for isOpen := true; isOpen; {
			size, err := source.Read(buffer)
			chunks <- chunk{slices.Clone(buffer[:size]), time.Now().Add(n.fault.watchDelay)}
			isOpen = err == nil
		}
	}()
	reader, writer := io.Pipe()
	context.AfterFunc(request, func() { writer.CloseWithError(request.Err()) })
	go func() {
		defer writer.Close()
		for c := range chunks {
			if n.hasStarted() {
				time.Sleep(time.Until(c.due))
			}
			if _, err := writer.Write(c.data); err != nil {
				source.Close()
			}
		}
	}()
	return reader
}

// meteredBody counts the bytes of a response, and limits their rate.
type meteredBody struct {
	io.ReadCloser
	network *network
}

func (b meteredBody) Read(p []byte) (int, error) {
	size, err := b.ReadCloser.Read(p[:min(len(p), chunkSize)])
	if n := b.network; n.hasStarted() {
		n.bytes.Add(int64(size))
		if n.bandwidth != nil {
			check(n.bandwidth.WaitN(ctx, size))
		}
	}
	return size, err
}
