// Package explain tests /debug/explain, the live page and the kubectl plugin on a real API server.
package explain
