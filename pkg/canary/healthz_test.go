package canary

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"testing"
)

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
		{"healthy", "/healthz", []Check{passing}, 200, "ok"},
		{"verbose", "/healthz?verbose", []Check{passing}, 200, "[+]ping ok\nhealthz check passed\n"},
		{"unhealthy", "/readyz", []Check{passing, failing}, 503, "[+]ping ok\n[-]watches failed: no event\nreadyz check failed\n"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			response := httptest.NewRecorder()

			Healthz(test.checks...).ServeHTTP(response, httptest.NewRequest(http.MethodGet, test.url, nil))

			if response.Code != test.wantCode || response.Body.String() != test.wantBody {
				t.Errorf("got status %d and %q, want %d and %q", response.Code, response.Body, test.wantCode, test.wantBody)
			}
		})
	}
}
