// Package manager tests pkg/controller/manager and the process cmd/controller on a real API server.
package manager
