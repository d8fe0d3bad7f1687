package main

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// The rest of the plugin is tested in hack/system, with kubectl and an API server.
func TestResponseOfAForgedLeader(t *testing.T) {
	query := func(response string) (string, error) {
		pod := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, response) }))
		defer pod.Close()
		var lease object
		c := &cluster{forwarded: map[string]string{lease.String(): pod.Listener.Addr().String()}}
		return c.query(t.Context(), "queue", nil, lease)
	}
	const want = "✓ a?b?[2K?c?\n"
	if got, err := query("✓ a\rb\x1b[2K\u009bc\b\n"); got != want || err != nil {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
	if _, err := query(strings.Repeat("x", 17<<20)); err == nil {
		t.Error("a response of 17 MiB was accepted")
	}
}
