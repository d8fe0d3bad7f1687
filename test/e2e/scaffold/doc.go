// Package scaffold tests the projects that cmd/scaffold creates, and the tutorial that extends such
// a project. Package install tests a project's "make deploy".
package scaffold
