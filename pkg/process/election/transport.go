package election

import (
	"context"
	"errors"
	"net/http"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

var errNotLeader = errors.New("this process is not the leader")

// RejectNonLeaderWrites wraps a transport so that write requests fail while this process is not the
// leader. A write that is still waiting for its response when the leadership ends is canceled.
// Every request other than GET counts as a write. Pass this method to rest.Config.Wrap.
func (f *Fence) RejectNonLeaderWrites(next http.RoundTripper) http.RoundTripper {
	f.transports.Add(1)
	return leaderOnlyTransport{fence: f, next: next}
}

// Guards reports whether RejectNonLeaderWrites was passed to config.Wrap. To find out, it lets the
// wrappers of config build a transport, as creating a client does. It sends no request.
func (f *Fence) Guards(config *rest.Config) bool {
	before := f.transports.Load()
	if config.WrapTransport != nil {
		config.WrapTransport(http.DefaultTransport)
	}
	return f.transports.Load() > before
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
