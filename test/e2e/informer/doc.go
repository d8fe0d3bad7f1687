// Package informer tests pkg/informer on a real API server.
package informer
