package apiserver

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/await"
)

// serverTimeout is the time after which the API server ends a list.
const serverTimeout = time.Minute

// fault is what can happen to one request, whatever the size of its page.
type fault string

const (
	noFault      fault = ""
	throttled    fault = "429"
	unavailable  fault = "quick 503"
	quickTimeout fault = "quick 504"
	slowTimeout  fault = "slow 504"
	stalled      fault = "stall"
	cut          fault = "cut"
	refused      fault = "connection refused"
)

var randomFaults = []fault{throttled, unavailable, quickTimeout, slowTimeout, stalled, cut}

// serverModel describes an API server, and the network in front of it. The size of the objects
// affects only the time and the proxy, so that a test does not have to move gigabytes.
type serverModel struct {
	seed      uint64
	resource  string
	objects   int
	latency   time.Duration // until a response begins
	perObject time.Duration // the transfer of one object
	// etcdPerObject is the time that etcd needs for each object of a later page, before the response begins.
	// Events have no watch cache, so their first page needs that time too.
	etcdPerObject time.Duration
	// tokenLifetime is the time from the first page until a compaction makes the continue token expire.
	tokenLifetime time.Duration

	faultRates map[fault]float64
	script     func(request int) fault // replaces the random faults; the first request is 1

	// A proxy fails each page of more than proxyLimit objects. With the code 200, it cuts the page.
	// Otherwise it responds with proxyCode after proxyDelay.
	proxyLimit int
	proxyCode  int
	proxyDelay time.Duration

	outage                 fault
	outageStart, outageEnd time.Duration
}

// randomServer draws every part of a serverModel. Most servers have several kinds of faults.
func randomServer(seed uint64) serverModel {
	random := rand.New(rand.NewPCG(seed, 0))
	between := func(low, high float64) float64 { return low * math.Pow(high/low, random.Float64()) }
	seconds := func(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

	objectBytes := between(500, 50e3)
	bytesPerSecond := pick(random, between(20e6, 200e6), between(20e6, 200e6), between(200e3, 20e6))
	m := serverModel{
		seed:          seed,
		resource:      pick(random, "pods", "pods", "events"),
		objects:       int(pick(random, between(1, 150e3), between(5e3, 150e3), between(5e3, 150e3))),
		latency:       seconds(between(0.002, 3)),
		perObject:     seconds(objectBytes / bytesPerSecond),
		tokenLifetime: seconds(between(300, 600)),
		faultRates:    map[fault]float64{},
	}
	for _, f := range randomFaults {
		if random.IntN(3) == 0 {
			m.faultRates[f] = between(0.01, 0.2)
		}
	}
	if random.IntN(4) == 0 {
		m.proxyLimit = int(between(4e6, 200e6) / objectBytes)
		m.proxyCode = pick(random, 200, 200, 413, 500, 502, 503, 504)
		m.proxyDelay = seconds(between(0.01, 60))
	}
	if random.IntN(4) == 0 {
		m.outage = pick(random, refused, throttled, unavailable, quickTimeout, slowTimeout, stalled)
		m.outageStart = pick(random, 0, seconds(between(0.1, 60)))
		m.outageEnd = m.outageStart + seconds(between(5, 400))
	}
	return m
}

// randomServerWithSlowEtcd is like randomServer, but later pages come from an etcd that reads 100 to 10,000 objects a second.
func randomServerWithSlowEtcd(seed uint64) serverModel {
	m := randomServer(seed)
	objectsPerSecond := 100 * math.Pow(100, rand.New(rand.NewPCG(seed, math.MaxUint64)).Float64())
	m.etcdPerObject = time.Second / time.Duration(objectsPerSecond)
	return m
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// pagingServer serves the list of a serverModel to one client, on a fake clock.
type pagingServer struct {
	serverModel
	start       time.Time
	firstPageAt time.Time
	limits      []int // of all requests so far
}

func (s *pagingServer) RoundTrip(r *http.Request) (*http.Response, error) {
	first, _ := strconv.Atoi(r.URL.Query().Get("continue"))
	limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
	s.limits = append(s.limits, limit)
	// The nth request of every client meets the same fault.
	random := rand.New(rand.NewPCG(s.seed, uint64(len(s.limits))))

	f := s.nextFault(random)
	switch f {
	case refused:
		return nil, syscall.ECONNREFUSED
	case throttled:
		return failAfter(r, s.latency, http.StatusTooManyRequests)
	case unavailable:
		return failAfter(r, s.latency, http.StatusServiceUnavailable)
	case quickTimeout:
		return failAfter(r, s.latency, http.StatusGatewayTimeout)
	case slowTimeout:
		return failAfter(r, serverTimeout, http.StatusGatewayTimeout)
	}
	if first == 0 {
		s.firstPageAt = time.Now()
	} else if time.Since(s.firstPageAt) > s.tokenLifetime {
		return respondAfter(r, s.latency, http.StatusGone,
			`{"apiVersion":"v1","kind":"Status","status":"Failure","reason":"Expired","code":410}`)
	}

	p := page{objects: s.objects - first}
	if limit > 0 && p.objects > limit {
		p = page{objects: limit, token: strconv.Itoa(first + limit)}
	}
	p.latency = s.latency
	if first > 0 || s.resource == "events" {
		p.latency += time.Duration(p.objects) * s.etcdPerObject
	}
	if p.latency >= serverTimeout {
		return failAfter(r, serverTimeout, http.StatusGatewayTimeout)
	}
	p.delivered = min(p.objects, int((serverTimeout-p.latency)/s.perObject))
	if s.proxyLimit > 0 && p.objects > s.proxyLimit {
		if s.proxyCode != http.StatusOK {
			return failAfter(r, s.proxyDelay, s.proxyCode)
		}
		p.delivered = min(p.delivered, s.proxyLimit)
	}
	if f == stalled || f == cut {
		p.delivered = min(p.delivered, random.IntN(pick(random, p.objects, min(p.objects, 10))))
		p.stalls = f == stalled
	}
	reader, writer := io.Pipe()
	go func() { writer.CloseWithError(s.send(r.Context(), writer, p)) }()
	return &http.Response{StatusCode: http.StatusOK, Body: reader}, nil
}

func (s *pagingServer) nextFault(random *rand.Rand) fault {
	if s.script != nil {
		return s.script(len(s.limits))
	}
	if now := time.Since(s.start); now >= s.outageStart && now < s.outageEnd {
		return s.outage
	}
	for _, f := range randomFaults {
		if random.Float64() < s.faultRates[f] {
			return f
		}
	}
	return noFault
}

func failAfter(r *http.Request, delay time.Duration, code int) (*http.Response, error) {
	response, err := respondAfter(r, delay, code, "")
	if err == nil && code == http.StatusTooManyRequests {
		response.Header = http.Header{"Retry-After": {"1"}}
	}
	return response, err
}

// page describes a response with the status 200.
type page struct {
	objects   int
	token     string
	latency   time.Duration
	delivered int  // if this is less than objects, the response is cut
	stalls    bool // the cut comes only at the server's timeout
}

// send writes a page at the speed of the link. It returns the error with which the response ends.
func (s *pagingServer) send(ctx context.Context, w io.Writer, p page) error {
	deadline := time.Now().Add(serverTimeout)
	await.Delay(ctx, p.latency)
	fmt.Fprintf(w, `{"metadata":{"resourceVersion":"1","continue":%q},"items":[`, p.token)
	perSecond := int(time.Second/s.perObject) + 1
	for sent := 0; sent < p.delivered; {
		count := min(p.delivered-sent, perSecond)
		if !await.Delay(ctx, time.Duration(count)*s.perObject) {
			return ctx.Err()
		}
		sent += count
		if sent == p.objects {
			fmt.Fprint(w, strings.Repeat("{},", count-1), "{}]}")
			return nil
		}
		fmt.Fprint(w, strings.Repeat("{},", count))
	}
	if p.stalls {
		await.Delay(ctx, max(time.Until(deadline), time.Millisecond))
	}
	return errors.New("the response was cut")
}
