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

// Rule does something to the requests that meet all of its conditions: to new ones, and to watches that are open.
type Rule struct {
	// The conditions. Without any, the rule is for all requests.

	URL    string // a substring of the path and query, such as "watch=true"
	Method string
	// Match is called once for each request that meets the other conditions, one call at a time. It must not call the Proxy.
	Match func(*http.Request) bool
	Open  bool // only for watches that are open now
	// Connection extends the rule from the watches that are open now to all requests over their connections, and to no others.
	Connection bool

	// The effects.

	// Status is the HTTP status of each response, which has no body. Open watches end.
	Status int
	// Reset aborts each request without a response. Open watches end.
	Reset bool
	// Applied, with Status or Reset, lets the API server handle the request first: only the response is lost.
	Applied bool
	// Freeze holds requests back until the rule is lifted. Watches open and stay open, but deliver nothing until then,
	// not even their end. No event is lost.
	Freeze bool
	// Lag delays each request, and each event of a watch.
	Lag time.Duration
}

// IsWatch reports whether a request is a watch. It can serve as a rule's Match.
func IsWatch(r *http.Request) bool {
	isWatch, _ := strconv.ParseBool(r.URL.Query().Get("watch")) // other clients than client-go send 1 or True
	return isWatch
}

// rule is a Rule that has been added.
type rule struct {
	Rule
	lifted chan struct{}
}

// Add puts a rule in force until lift is called. Of several rules with a Status or Reset, the oldest counts.
func (p *Proxy) Add(added Rule) (lift func()) {
	p.mu.Lock()
	defer p.mu.Unlock()
	r := &rule{Rule: added, lifted: make(chan struct{})}
	if r.Connection {
		p.extendToConnections(r)
	}
	if !r.Open {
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

// extendToConnections replaces the conditions of r by one: that a request uses the connection of an open watch that r
// matches now. p.mu must be held.
func (p *Proxy) extendToConnections(r *rule) {
	connections := map[*connection]bool{}
	for w := range p.watches {
		if r.matches(w.request) {
			connections[connectionOf(w.request)] = true
		}
	}
	r.URL, r.Method, r.Open = "", "", false
	r.Match = func(request *http.Request) bool { return connections[connectionOf(request)] }
}

// registerRequest counts a new request and returns the rules for it. If it is a watch, w also gets the rules that are added later.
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

// firstFailure returns the first rule that replaces the response, or nil.
func firstFailure(rules []*rule) *rule {
	if i := slices.IndexFunc(rules, (*rule).fails); i >= 0 {
		return rules[i]
	}
	return nil
}

// response is what the client gets instead of the API server's response.
func (r *rule) response() (*http.Response, error) {
	if r.Reset {
		return nil, errReset
	}
	return &http.Response{StatusCode: r.Status, Header: http.Header{"Content-Type": {"application/json"}}, Body: http.NoBody}, nil
}

// delay waits for as long as the rules hold back a request or an event that arrived at the given time.
func delay(ctx context.Context, rules []*rule, arrived time.Time) error {
	for _, r := range rules {
		var due <-chan time.Time // never, under Freeze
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
