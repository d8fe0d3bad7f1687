package election

import (
	"errors"
	"net/http"
)

var errNotLeader = errors.New("this process is not the leader")

// RejectNonLeaderWrites wraps a transport so that write requests fail while this process is not the
// leader. Every request other than GET counts as a write. Pass this method to rest.Config.Wrap.
func (e *Election) RejectNonLeaderWrites(next http.RoundTripper) http.RoundTripper {
	return leaderOnlyTransport{election: e, next: next}
}

type leaderOnlyTransport struct {
	election *Election
	next     http.RoundTripper
}

func (t leaderOnlyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet || t.election.IsLeader() {
		return t.next.RoundTrip(r)
	}
	if r.Body != nil {
		r.Body.Close() // a RoundTripper must close the body even if it fails
	}
	return nil, errNotLeader
}
