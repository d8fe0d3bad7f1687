// Package applicationroute tests the ApplicationRoute controller on a real API server. The tests
// play the part of the gateway, except for the long test that runs Traefik.
package applicationroute
