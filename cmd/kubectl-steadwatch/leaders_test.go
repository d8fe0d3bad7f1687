package main

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// A tenant's pod can impersonate a leader, so a leader's response is untrusted. The remaining
// behavior of the plugin is tested in test/e2e/explain, with kubectl and an API server.

// queryLeader queries a fake leader that responds with body. It skips the port forwarding.
func queryLeader(t *testing.T, body string) (string, error) {
	return queryHandler(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, body) }))
}

func queryHandler(t *testing.T, leader http.Handler) (string, error) {
	pod := httptest.NewServer(leader)
	defer pod.Close()
	var lease object
	l := newLeaderClient(newKubectl(nil), "text")
	l.addresses[lease.String()] = pod.Listener.Addr().String()
	return l.query(t.Context(), lease, "queue", nil)
}

func TestQueryReplacesControlCharacters(t *testing.T) {
	got, err := queryLeader(t, "✓ a\rb\x1b[2K\u009bc\b\n")
	if err != nil {
		t.Fatal(err)
	}
	if want := "✓ a?b?[2K?c?\n"; got != want {
		t.Errorf("got the response %q, want %q", got, want)
	}
}

func TestQueryRejectsAResponseOver16MiB(t *testing.T) {
	got, err := queryLeader(t, strings.Repeat("x", 16<<20+1))
	if _, tooLarge := errors.AsType[*http.MaxBytesError](err); !tooLarge {
		t.Errorf("got %d bytes and the error %v, want a MaxBytesError", len(got), err)
	}
}

func TestQueryFollowsNoRedirect(t *testing.T) {
	target := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("got a request at the target of the redirect, want none")
	}))
	defer target.Close()

	_, err := queryHandler(t, http.RedirectHandler(target.URL, http.StatusFound))

	if err == nil || !strings.Contains(err.Error(), "status 302") {
		t.Errorf("got the error %v, want one with the status 302", err)
	}
}
