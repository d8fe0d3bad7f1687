// Package docs checks the links in the documentation.
package docs
