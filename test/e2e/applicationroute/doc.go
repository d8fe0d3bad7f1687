// Package applicationroute tests the ApplicationRoute controller on a real API server. The tests
// simulate the gateway, except for one long test that runs Traefik.
package applicationroute
