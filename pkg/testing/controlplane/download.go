package controlplane

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"os"
	"runtime"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/wait"
)

const (
	downloadAttempts = 3
	// checksumIdleTimeout ends the first request of an attempt if the site does not answer. One
	// lost DNS packet costs five seconds.
	checksumIdleTimeout = 15 * time.Second
	// binaryIdleTimeout is longer, because a proxy can hold back a binary while it scans it.
	binaryIdleTimeout = 2 * time.Minute
)

// errRefused indicates a response that a retry would not change, such as 403 or 404.
var errRefused = errors.New("the server refuses the download")

// download downloads the named binaries into the cache and verifies their checksums. It skips
// binaries that Kubernetes does not publish.
func (r release) download(ctx context.Context, names []string, out *log.Logger) error {
	for _, name := range names {
		if !isPublished(name, runtime.GOOS) {
			continue
		}
		if err := r.downloadWithRetries(ctx, name, out); err != nil {
			return err
		}
	}
	return nil
}

// downloadWithRetries returns the error of the last attempt if no attempt succeeds.
func (r release) downloadWithRetries(ctx context.Context, name string, out *log.Logger) error {
	defer logProgress(out, fmt.Sprintf("downloading %s %s from %s", name, r.version, r.server))()
	var lastErr error
	backoff := wait.Backoff{Steps: downloadAttempts, Duration: 500 * time.Millisecond, Factor: 2}
	err := wait.ExponentialBackoffWithContext(ctx, backoff, func(ctx context.Context) (done bool, _ error) {
		lastErr = r.downloadOnce(ctx, name)
		return lastErr == nil || errors.Is(lastErr, errRefused), nil
	})
	return cmp.Or(lastErr, err)
}

func (r release) downloadOnce(ctx context.Context, name string) error {
	url := fmt.Sprintf("%s/%s/bin/%s/%s/%s", r.server, r.version, runtime.GOOS, runtime.GOARCH, name)
	var checksum strings.Builder
	if err := r.fetch(ctx, url+".sha256", &checksum, checksumIdleTimeout); err != nil {
		return err
	}
	want := strings.TrimSpace(checksum.String())
	return r.install(name, func(file *os.File) error {
		hash := sha256.New()
		if err := r.fetch(ctx, url, io.MultiWriter(file, hash), binaryIdleTimeout); err != nil {
			return err
		}
		if got := hex.EncodeToString(hash.Sum(nil)); got != want {
			return fmt.Errorf("%s has the checksum %s, not %s", url, got, want)
		}
		return nil
	})
}

// fetch copies the response from url to a writer. It fails if nothing arrives for idleTimeout.
func (r release) fetch(ctx context.Context, url string, to io.Writer, idleTimeout time.Duration) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	idle := time.AfterFunc(idleTimeout, func() {
		cancel(fmt.Errorf("get %s: no data for %v: %w", url, idleTimeout, context.DeadlineExceeded))
	})
	defer idle.Stop()

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return err
	}
	request.Close = true // so that a retry does not use a connection that has stalled
	response, err := r.client.Do(request)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer response.Body.Close()
	switch code := response.StatusCode; {
	case code == http.StatusTooManyRequests || code >= http.StatusInternalServerError:
		return fmt.Errorf("get %s: %s", url, response.Status)
	case code != http.StatusOK:
		return fmt.Errorf("get %s: %w: %s", url, errRefused, response.Status)
	}
	if _, err := io.Copy(io.MultiWriter(to, timerResetter{idle, idleTimeout}), response.Body); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	return nil
}

// timerResetter is an io.Writer that restarts an idle timer whenever data arrives.
type timerResetter struct {
	idle    *time.Timer
	timeout time.Duration
}

func (r timerResetter) Write(data []byte) (int, error) {
	r.idle.Reset(r.timeout)
	return len(data), nil
}
