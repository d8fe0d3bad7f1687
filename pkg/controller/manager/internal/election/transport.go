package election

import (
	"errors"
	"net/http"
)

var errNotLeader = errors.New("this process is not the leader")

// RejectNonLeaderWrites is for rest.Config.Wrap. It rejects all requests but GET unless this process is the leader.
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
		r.Body.Close() // a RoundTripper has to, even if it fails
	}
	return nil, errNotLeader
}
