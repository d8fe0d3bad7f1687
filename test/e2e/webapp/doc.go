// Package webapp tests the WebApp controller on a real API server.
package webapp
