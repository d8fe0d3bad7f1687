// Package docs checks the links of the docs, and follows the guide for starting a new controller.
package docs
