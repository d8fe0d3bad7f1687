package faultproxy

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Rule describes a fault and selects the requests to inject it into. A request must meet all
// conditions of the rule. A rule applies both to new requests and to watches that are already open.
type Rule struct {
	// The following fields are the conditions. If none is set, the rule matches all requests.

	// URL matches requests whose path and query contain this string, for example "watch=true".
	URL string
	// Method matches requests with this HTTP method.
	Method string
	// Match reports whether the rule applies to a request. It is called once for each request that
	// meets the other conditions, and never concurrently. It must not call methods of the Proxy.
	Match func(*http.Request) bool
	// OpenWatchesOnly restricts the rule to the watches that are open when the rule is added.
	OpenWatchesOnly bool
	// WholeConnection applies the rule to whole connections. The other conditions select among the
	// watches that are open when the rule is added. The rule then applies to all requests on the
	// connections of those watches, and to no other requests.
	WholeConnection bool

	// The following fields are the faults to inject.

	// Status makes the proxy respond with this HTTP status code and an empty body. Matching watches
	// that are already open are ended.
	Status int
	// Reset makes the proxy abort each request without a response. Matching watches that are
	// already open are ended.
	Reset bool
	// ForwardFirst makes the proxy forward the request to the API server before it injects Status
	// or Reset. The request takes effect, and only the response is lost. Watches ignore
	// ForwardFirst.
	ForwardFirst bool
	// Freeze blocks requests until the rule is removed. A watch can still be opened and stays open,
	// but it delivers nothing until the rule is removed, even if the API server closes it. No event
	// is lost.
	Freeze bool
	// Lag delays each request by this duration. For a watch, it delays each event instead.
	Lag time.Duration
}

// IsWatch reports whether r is a watch request. It can be used as Rule.Match.
func IsWatch(r *http.Request) bool {
	// Clients other than client-go send "1" or "True".
	isWatch, _ := strconv.ParseBool(r.URL.Query().Get("watch"))
	return isWatch
}

// rule is a Rule that was added to a Proxy.
type rule struct {
	Rule
	lifted chan struct{} // closed when the rule is removed
}

// Add activates a rule and returns a function that removes it. If a request matches several rules
// that set Status or Reset, the oldest rule determines the response.
func (p *Proxy) Add(added Rule) (lift func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := &rule{Rule: added, lifted: make(chan struct{})}
	if r.WholeConnection {
		p.extendToConnections(r)
	}
	if !r.OpenWatchesOnly {
		p.rules = append(p.rules, r)
	}
	for w := range p.watches {
		if r.matches(w.request) {
			w.rules = append(w.rules, r)
			if r.fails() {
				w.end(errEnded)
			}
		}
	}
	return sync.OnceFunc(func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		p.rules = slices.DeleteFunc(p.rules, func(other *rule) bool { return other == r })
		close(r.lifted)
	})
}

// extendToConnections implements Rule.WholeConnection. It finds the open watches that r matches,
// and changes r to match all requests on the connections of those watches. The caller must hold
// p.mu.
func (p *Proxy) extendToConnections(r *rule) {
	connections := map[*connection]bool{}
	for w := range p.watches {
		if r.matches(w.request) {
			connections[connectionOf(w.request)] = true
		}
	}
	r.URL = ""
	r.Method = ""
	r.OpenWatchesOnly = false
	r.Match = func(request *http.Request) bool { return connections[connectionOf(request)] }
}

// registerRequest counts a new request and returns the rules that match it. For a watch request,
// the caller passes a non-nil w. The watch is then recorded, so that rules added later also apply
// to it.
func (p *Proxy) registerRequest(request *http.Request, w *watch) (rules []*rule) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.counts.Requests++
	for _, r := range p.rules {
		if r.matches(request) {
			rules = append(rules, r)
		}
	}
	if w != nil {
		w.rules = rules
		p.watches[w] = true
	}
	return rules
}

func (r *rule) matches(request *http.Request) bool {
	return strings.Contains(request.URL.RequestURI(), r.URL) &&
		(r.Method == "" || r.Method == request.Method) &&
		(r.Match == nil || r.Match(request))
}

func (r *rule) fails() bool { return r.Status != 0 || r.Reset }

// firstFailure returns the first rule that sets Status or Reset, or nil if there is no such rule.
func firstFailure(rules []*rule) *rule {
	if i := slices.IndexFunc(rules, (*rule).fails); i >= 0 {
		return rules[i]
	}
	return nil
}

// response returns the injected response or error that replaces the response of the API server.
func (r *rule) response() (*http.Response, error) {
	if r.Reset {
		return nil, errReset
	}
	return &http.Response{StatusCode: r.Status, Header: http.Header{"Content-Type": {"application/json"}}, Body: http.NoBody}, nil
}

// delay applies the Lag and Freeze of the given rules to a request or watch event. It blocks until
// each rule is removed or its Lag has elapsed since the arrival time. A rule with Freeze blocks
// until it is removed. delay returns an error if ctx is canceled first.
func delay(ctx context.Context, rules []*rule, arrived time.Time) error {
	for _, r := range rules {
		var due <-chan time.Time // stays nil for Freeze, so it never fires
		if !r.Freeze {
			due = time.After(time.Until(arrived.Add(r.Lag)))
		}
		select {
		case <-due:
		case <-r.lifted:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return nil
}
