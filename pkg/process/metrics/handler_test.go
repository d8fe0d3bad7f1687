package metrics

import (
	"net/http"
	"net/http/httptest"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// unreadResponse is the response to a client that reads nothing. Like a connection, it blocks each write until the deadline.
type unreadResponse struct {
	*httptest.ResponseRecorder
	deadline time.Time
}

func (w *unreadResponse) SetWriteDeadline(deadline time.Time) error {
	w.deadline = deadline
	return nil
}

func (w *unreadResponse) Write([]byte) (int, error) {
	time.Sleep(time.Until(w.deadline))
	return 0, http.ErrHandlerTimeout
}

func TestScrapesAreLimitedAndCannotBlockOthersForGood(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		registry := prometheus.NewRegistry()
		registry.MustRegister(NewBuildInfoCollector("v1"))
		handler := NewHandler(registry)
		check := func(when string, want int) {
			t.Helper()
			synctest.Wait()
			response := httptest.NewRecorder()
			if handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "/metrics", nil)); response.Code != want {
				t.Errorf("%s: got the status %d, want %d", when, response.Code, want)
			}
		}

		for range 5 {
			check("beside fewer than five scrapes", http.StatusOK)
			w := &unreadResponse{ResponseRecorder: httptest.NewRecorder(), deadline: time.Now().Add(time.Hour)}
			go handler.ServeHTTP(w, httptest.NewRequest(http.MethodGet, "/metrics", nil))
		}
		check("beside five scrapes", http.StatusServiceUnavailable)
		time.Sleep(30 * time.Second)
		check("after their timeout", http.StatusOK)
	})
}
