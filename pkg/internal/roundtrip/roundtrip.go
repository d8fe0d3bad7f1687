// Package roundtrip adapts a function to http.RoundTripper.
package roundtrip

import "net/http"

// Func allows the use of an ordinary function as an http.RoundTripper, as http.HandlerFunc does for
// an http.Handler.
type Func func(*http.Request) (*http.Response, error)

// RoundTrip calls f.
func (f Func) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }
