package canary

import (
	"fmt"
	"net/http"
	"path"
	"strings"

	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/logfilter"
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
//
// The kubelet discards that response, so the handler also logs a failed check with its name and its
// error. It logs when the error begins or changes, then at most once a minute, and once when the
// check passes again. It uses the logger of the request's context.
//
// If the path of the request ends in /readyz, the handler logs nothing. Readiness checks fail
// during every start and shutdown, and cause no restart.
func Healthz(checks ...Check) http.Handler {
	filters := make([]logfilter.Filter, len(checks))
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		endpoint := path.Base(r.URL.Path)
		var lines strings.Builder
		healthy := true
		for i, c := range checks {
			err := c.Check()
			if endpoint != "readyz" {
				logCheck(klog.FromContext(r.Context()), &filters[i], c.Name, err)
			}
			if err != nil {
				healthy = false
				fmt.Fprintf(&lines, "[-]%s failed: %v\n", c.Name, err)
			} else {
				fmt.Fprintf(&lines, "[+]%s ok\n", c.Name)
			}
		}
		switch _, verbose := r.URL.Query()["verbose"]; {
		case !healthy:
			http.Error(w, lines.String()+endpoint+" check failed", http.StatusServiceUnavailable)
		case verbose:
			fmt.Fprintf(w, "%s%s check passed\n", &lines, endpoint)
		default:
			fmt.Fprint(w, "ok")
		}
	})
}

// logCheck logs the result of a liveness check, unless filter has seen that result recently.
func logCheck(logger klog.Logger, filter *logfilter.Filter, name string, err error) {
	if err == nil {
		if failedFor, shouldLog := filter.Success(); shouldLog {
			logger.Info("Liveness check passes again", "check", name, "failedFor", failedFor)
		}
	} else if filter.Failure(err) {
		logger.Error(err, "Liveness check failed", "check", name)
	}
}
