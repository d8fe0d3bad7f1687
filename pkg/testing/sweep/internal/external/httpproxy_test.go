package external

import (
	"cmp"
	"net/http"
	"testing"
)

func TestOnlyAddressesBehindTheProxyAreRewritten(t *testing.T) {
	system, err := New(Config{URL: "http://127.0.0.1:1000/v1"}, Run{})
	if err != nil {
		t.Fatal(err)
	}
	// An empty result means that the header must stay as it is.
	for location, want := range map[string]string{
		"http://127.0.0.1:1000/v1/a?b=c": "http://127.0.0.1:2000/a?b=c",
		"http://localhost:1000/v1?b=c":   "http://127.0.0.1:2000?b=c",
		"http://127.0.0.1:1000/v1":       "http://127.0.0.1:2000",
		"http://127.0.0.1:1000/v1beta/a": "",
		"http://127.0.0.1:3000/v1/a":     "",
		"ws://127.0.0.1:1000/v1/a":       "",
		"/v1/a":                          "",
	} {
		header := http.Header{"Location": {location}}
		(&proxy{System: system}).keepBehindProxy(header, &http.Request{Host: "127.0.0.1:2000"})
		if got, want := header.Get("Location"), cmp.Or(want, location); got != want {
			t.Errorf("%s: got %s, want %s", location, got, want)
		}
	}
}
