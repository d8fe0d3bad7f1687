// Package conversion tests declared moves and their webhook on a real API server, with a CRD that
// is written by hand. Package scaffold tests them in a project.
package conversion
