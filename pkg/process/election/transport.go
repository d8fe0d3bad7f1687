package election

import (
	"context"
	"errors"
	"net/http"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

var errNotLeader = errors.New("this process is not the leader")

// RejectNonLeaderWrites wraps a transport so that write requests fail while this process is not the
// leader. A write that is still waiting for its response when the leadership ends is canceled.
// Every request other than GET counts as a write. A shared.Factory calls this method. For other
// clients, pass it to rest.Config.Wrap.
func (f *Fence) RejectNonLeaderWrites(next http.RoundTripper) http.RoundTripper {
	return leaderOnlyTransport{fence: f, next: next}
}

type leaderOnlyTransport struct {
	fence *Fence
	next  http.RoundTripper
}

func (t leaderOnlyTransport) WrappedRoundTripper() http.RoundTripper { return t.next }

func (t leaderOnlyTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if r.Method == http.MethodGet {
		return t.next.RoundTrip(r)
	}
	if !t.fence.IsLeader() {
		if r.Body != nil {
			r.Body.Close() // a RoundTripper must close the body even if it fails
		}
		return nil, errNotLeader
	}
	ctx, cancel := context.WithCancel(r.Context())
	stopWatching := context.AfterFunc(t.fence.term, cancel)
	defer stopWatching()
	response, err := t.next.RoundTrip(r.WithContext(ctx))
	if err != nil {
		cancel()
		return nil, err
	}
	response.Body = roundtrip.CancelOnClose(response.Body, cancel)
	return response, nil
}
