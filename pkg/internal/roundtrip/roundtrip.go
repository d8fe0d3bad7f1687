// Package roundtrip adapts a function to http.RoundTripper.
package roundtrip

import "net/http"

// Func is an adapter that allows an ordinary function to be used as an http.RoundTripper. It is the
// client-side equivalent of http.HandlerFunc.
type Func func(*http.Request) (*http.Response, error)

// RoundTrip calls f.
func (f Func) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
