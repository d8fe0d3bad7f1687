package canary

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"
)

// recordLog returns a context with a logger, and a function that returns the lines of its log.
func recordLog(t *testing.T) (_ context.Context, lines func() []string) {
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(0)))
	return klog.NewContext(t.Context(), logger), func() (lines []string) {
		for _, entry := range logger.GetSink().(ktesting.Underlier).GetBuffer().Data() {
			lines = append(lines, fmt.Sprint(entry.Message, " ", entry.ParameterKVList, " ", entry.Err))
		}
		return lines
	}
}

func TestHealthzLogsAFailedLivenessCheckOnceAMinute(t *testing.T) {
	liveness := []string{
		"Liveness check failed [check watches] no event for 10s",
		"Liveness check failed [check watches] no event for 1m10s",
		"Liveness check passes again [check watches failedFor 1m30s] <nil>",
	}
	for url, want := range map[string][]string{"/healthz": liveness, "/livez?verbose": liveness, "/readyz": nil} {
		synctest.Test(t, func(t *testing.T) {
			ctx, lines := recordLog(t)
			start := time.Now()
			handler := Healthz(Check{Name: "ping", Check: func() error { return nil }}, Check{Name: "watches", Check: func() error {
				if age := time.Since(start); age >= 10*time.Second && age < 100*time.Second {
					return fmt.Errorf("no event for %s", age)
				}
				return nil
			}})

			for range 120 {
				handler.ServeHTTP(httptest.NewRecorder(), httptest.NewRequestWithContext(ctx, http.MethodGet, url, nil))
				time.Sleep(time.Second)
			}

			if diff := cmp.Diff(want, lines()); diff != "" {
				t.Errorf("%s: log (-want +got):\n%s", url, diff)
			}
		})
	}
}

func TestHealthzRespondsLikeKubernetes(t *testing.T) {
	passing := Check{Name: "ping", Check: func() error { return nil }}
	failing := Check{Name: "watches", Check: func() error { return errors.New("no event") }}
	tests := []struct {
		name     string
		url      string
		checks   []Check
		wantCode int
		wantBody string
	}{
		{name: "healthy", url: "/healthz", checks: []Check{passing}, wantCode: 200, wantBody: "ok"},
		{
			name:     "verbose",
			url:      "/healthz?verbose",
			checks:   []Check{passing},
			wantCode: 200,
			wantBody: "[+]ping ok\nhealthz check passed\n",
		},
		{
			name:     "unhealthy",
			url:      "/readyz",
			checks:   []Check{passing, failing},
			wantCode: 503,
			wantBody: "[+]ping ok\n[-]watches failed: no event\nreadyz check failed\n",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			response := httptest.NewRecorder()

			Healthz(test.checks...).ServeHTTP(response, httptest.NewRequest(http.MethodGet, test.url, nil))

			if response.Code != test.wantCode || response.Body.String() != test.wantBody {
				t.Errorf("got status %d and %q, want %d and %q",
					response.Code, response.Body, test.wantCode, test.wantBody)
			}
		})
	}
}
