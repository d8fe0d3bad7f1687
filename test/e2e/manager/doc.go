// Package manager tests pkg/manager and the process cmd/controller on a real API server.
package manager
