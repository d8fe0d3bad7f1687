package canary

import (
	"fmt"
	"net/http"
	"path"
	"strings"
)

// Check is a named health check. Its function returns nil if healthy, and must be safe for concurrent use.
type Check struct {
	Name  string
	Check func() error
}

// Healthz returns a handler in the format of the health endpoints of Kubernetes: "ok", or status 503 if a check fails.
// With ?verbose, or after a failure, the response has a line for each check.
func Healthz(checks ...Check) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var lines strings.Builder
		healthy := true
		for _, c := range checks {
			if err := c.Check(); err != nil {
				healthy = false
				fmt.Fprintf(&lines, "[-]%s failed: %v\n", c.Name, err)
			} else {
				fmt.Fprintf(&lines, "[+]%s ok\n", c.Name)
			}
		}
		switch _, verbose := r.URL.Query()["verbose"]; {
		case !healthy:
			http.Error(w, lines.String()+path.Base(r.URL.Path)+" check failed", http.StatusServiceUnavailable)
		case verbose:
			fmt.Fprintf(w, "%s%s check passed\n", &lines, path.Base(r.URL.Path))
		default:
			fmt.Fprint(w, "ok")
		}
	})
}
