package external

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"net/http"
	"net/url"
	"os/exec"
	"strings"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/await"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

const (
	maxStateBytes = 1 << 20
	maxBodyBytes  = 64 << 20
)

// Connect waits until the system returns its state. If the system is still down after the timeout,
// the error ends with advice. Canceling ctx closes the connections to the system.
func (s *System) Connect(ctx context.Context, advice string) error {
	context.AfterFunc(ctx, s.client.transport.CloseIdleConnections)
	s.mu.Lock()
	defer s.mu.Unlock()
	for start := time.Now(); ; {
		_, err := s.refresh(ctx)
		switch {
		case err == nil || !s.mayBeStarting(err):
			return err
		case time.Since(start) > s.config.Timeout:
			return fmt.Errorf("%w: %s", err, advice)
		case !await.Delay(ctx, 50*time.Millisecond):
			return context.Cause(ctx)
		}
	}
}

// mayBeStarting reports whether a system that has not started yet can cause err.
func (s *System) mayBeStarting(err error) bool {
	if s.config.StateCommand != nil {
		return !errors.Is(err, exec.ErrNotFound) && !errors.Is(err, fs.ErrNotExist)
	}
	failure, ok := errors.AsType[*net.OpError](err)
	return ok && failure.Op == "dial"
}

func (s *System) readState(ctx context.Context) (items []compare.Item, _ error) {
	path, _, _ := strings.Cut(s.config.StatePath, "?")
	read, source := s.getState, "of the fake at "+path
	if s.config.StateCommand != nil {
		read, source = s.runStateCommand, "from stateCommand"
	}
	state, err := read(ctx)
	if err == nil {
		items, err = compare.ParseItems(state)
	}
	if err != nil {
		return nil, errorf("cannot read the state %s: %w", source, err)
	}
	return items, nil
}

func (s *System) getState(ctx context.Context) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.client.url.String()+s.config.StatePath, nil)
	if err != nil {
		return nil, errors.Unwrap(err) // drop the URL, which can contain a credential
	}
	s.credentials.addValues(request.URL.Query())
	response, err := s.client.send(request, maxStateBytes)
	if err == nil && response.code != http.StatusOK {
		err = fmt.Errorf("got status %d: check external.state", response.code)
	}
	return response.body, err
}

// runStateCommand returns the output of the command. An error quotes neither the command nor its
// output, because both can contain credentials.
func (s *System) runStateCommand(ctx context.Context) ([]byte, error) {
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	var output stateBuffer
	switch err := s.config.StateCommand(ctx, &output); {
	case output.data.Len() > maxStateBytes:
		return nil, tooLarge(maxStateBytes)
	case err != nil && errors.Is(ctx.Err(), context.DeadlineExceeded):
		return nil, fmt.Errorf("no result within the timeout of %s (it must not wait for a lock of the controller)", s.config.Timeout)
	case err != nil:
		return nil, fmt.Errorf("%w (to see its errors, redirect them to a file)", err)
	}
	return output.data.Bytes(), nil
}

// stateBuffer fails the first write that exceeds maxStateBytes.
type stateBuffer struct{ data bytes.Buffer }

func (b *stateBuffer) Write(data []byte) (int, error) {
	if b.data.Write(data); b.data.Len() > maxStateBytes {
		return 0, tooLarge(maxStateBytes)
	}
	return len(data), nil
}

// client sends HTTP requests to the system.
type client struct {
	url       *url.URL
	timeout   time.Duration
	transport *http.Transport
}

func newClient(address string, timeout time.Duration) (*client, error) {
	parsed, err := url.Parse(strings.TrimSuffix(address, "/"))
	if err != nil {
		return nil, errors.Unwrap(err) // drop the URL, which can contain a credential
	}
	// A fake on this machine usually makes up its own certificate.
	config := &tls.Config{InsecureSkipVerify: IsLoopback(parsed.Hostname())}
	return &client{parsed, timeout, &http.Transport{DisableCompression: true, TLSClientConfig: config}}, nil
}

// IsLoopback reports whether host is localhost or a loopback address.
func IsLoopback(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }

// answer is a complete response to an HTTP call.
type answer struct {
	code            int
	header, trailer http.Header
	body            []byte
}

// send sends a request, and reads a response of up to limit bytes within c.timeout.
func (c *client) send(request *http.Request, limit int64) (answer, error) {
	ctx, cancel := context.WithTimeoutCause(request.Context(), c.timeout,
		fmt.Errorf("no complete response within the timeout of %s", c.timeout))
	defer cancel()
	response, err := c.transport.RoundTrip(request.WithContext(ctx))
	if err != nil {
		return answer{}, err
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusSwitchingProtocols {
		return answer{}, errors.New("the call switches to another protocol: use tcp:// in external.url")
	}
	body, err := readAtMost(response.Body, limit)
	return answer{response.StatusCode, response.Header, response.Trailer, body}, err
}

func readAtMost(r io.Reader, limit int64) ([]byte, error) {
	body, err := io.ReadAll(io.LimitReader(r, limit+1))
	if int64(len(body)) > limit {
		return nil, tooLarge(limit)
	}
	return body, err
}

func tooLarge(limit int64) error {
	return fmt.Errorf("the body is larger than the limit of %d MiB", limit>>20)
}
