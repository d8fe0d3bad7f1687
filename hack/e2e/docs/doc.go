// Package docs checks the links in the documentation, and tests the guide for starting a new
// controller.
package docs
