package canary

import (
	"fmt"
	"net/http"
	"path"
	"strings"
)

// Check is a named health check for [Healthz]. The Check function returns nil if the process is
// healthy. It must be safe for concurrent use.
type Check struct {
	Name  string
	Check func() error
}

// Healthz returns an HTTP handler that runs the given checks and responds in the format of the
// Kubernetes health endpoints. It responds with "ok" if all checks pass, and with status 503 if any
// check fails. If a check fails or the URL contains ?verbose, the response contains one line for
// each check.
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
