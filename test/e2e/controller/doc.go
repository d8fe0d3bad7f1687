// Package controller tests the queue, its event handlers and the detection of hot loops on a real
// API server.
package controller
