package controlplane

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"log"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/steadwatch/steadwatch/pkg/internal/await"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// attempt describes one response for a binary of four bytes.
type attempt struct {
	code     int
	bytes    int
	interval time.Duration // before each byte
}

func (a attempt) respond(ctx context.Context) *http.Response {
	body, writer := io.Pipe()
	go func() {
		for n := 0; n < a.bytes && await.Delay(ctx, a.interval); n++ {
			fmt.Fprint(writer, "x")
		}
		writer.CloseWithError(ctx.Err())
	}()
	return &http.Response{StatusCode: a.code, Body: body}
}

func TestDownloadOverABadNetwork(t *testing.T) {
	var (
		good    = attempt{code: 200, bytes: 4, interval: time.Millisecond}
		slow    = attempt{code: 200, bytes: 4, interval: time.Minute}
		scanned = attempt{code: 200, bytes: 4, interval: 20 * time.Second}
		stalled = attempt{code: 200, bytes: 4, interval: time.Hour}
		cut     = attempt{code: 200, bytes: 2, interval: time.Millisecond}
	)
	for name, test := range map[string]struct {
		attempts    []attempt
		cancelAfter time.Duration
		wantError   string
	}{
		"slow":             {attempts: []attempt{slow}},
		"a scanning proxy": {attempts: []attempt{scanned}},
		"cut once":         {attempts: []attempt{cut, good}},
		"stalled once":     {attempts: []attempt{stalled, good}},
		"unavailable once": {attempts: []attempt{{code: 503}, good}},
		"always stalled":   {attempts: []attempt{stalled, stalled, stalled}, wantError: "no data for 2m0s"},
		"not found":        {attempts: []attempt{{code: 404}}, wantError: "refuses"},
		"Ctrl-C":           {attempts: []attempt{stalled}, cancelAfter: 7 * time.Second, wantError: "canceled"},
	} {
		synctest.Test(t, func(t *testing.T) {
			requests := 0
			server := roundtrip.Func(func(r *http.Request) (*http.Response, error) {
				if !strings.HasSuffix(r.URL.Path, ".sha256") {
					requests++
					return test.attempts[requests-1].respond(r.Context()), nil
				}
				if !await.Delay(r.Context(), 6*time.Second) {
					return nil, r.Context().Err()
				}
				checksum := fmt.Sprintf("%x", sha256.Sum256([]byte("xxxx")))
				return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(checksum))}, nil
			})
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			if test.cancelAfter > 0 {
				time.AfterFunc(test.cancelAfter, cancel)
			}
			r := release{server: "https://example.com", client: &http.Client{Transport: server}, cache: t.TempDir()}

			err := r.download(ctx, []string{"kubectl"}, log.New(t.Output(), "", 0))

			testapi.CheckError(t, name, err, test.wantError)
			if requests != len(test.attempts) {
				t.Errorf("%s: got %d attempts, want %d", name, requests, len(test.attempts))
			}
		})
	}
}

func TestDownloadGivesUpSoonIfTheSiteNeverAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			<-r.Context().Done()
			return nil, r.Context().Err()
		})
		r := release{server: "https://example.com", client: &http.Client{Transport: server}, cache: t.TempDir()}
		start := time.Now()

		err := r.download(t.Context(), []string{"kubectl"}, log.New(t.Output(), "", 0))

		testapi.CheckError(t, "the download", err, "no data for 15s")
		if took := time.Since(start); took > 47*time.Second {
			t.Errorf("the download failed after %v, want at most 47s", took)
		}
	})
}
