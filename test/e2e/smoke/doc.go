// Package smoke holds one end-to-end test of each controller. "make test" runs these tests, and
// "make test-e2e" runs the other end-to-end tests.
package smoke
