// Package manager tests the two assemblies of pkg/process, pkg/manager and cmd/controller, on a real API server.
package manager
