package election

import (
	"errors"
	"net/http"
)

var errNotLeader = errors.New("this process is not the leader")

// Fence is for rest.Config.Wrap. It rejects all requests but GET unless this process is the leader.
func (e *Election) Fence(next http.RoundTripper) http.RoundTripper {
	return fence{election: e, next: next}
}

type fence struct {
	election *Election
	next     http.RoundTripper
}

func (f fence) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet || f.election.IsLeader() {
		return f.next.RoundTrip(r)
	}
	if r.Body != nil {
		r.Body.Close() // a RoundTripper has to, even if it fails
	}
	return nil, errNotLeader
}
