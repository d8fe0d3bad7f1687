package controller

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
)

const maxRecordedWrites = 20

// writeLog collects the writes of one reconcile. The reconcile's context carries it to each request.
type writeLog struct {
	namespace string // of the reconciled object; only other namespaces are named

	mu     sync.Mutex
	writes []string
}

type writeLogKey struct{}

func (l *writeLog) add(write string) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.writes) < maxRecordedWrites {
		l.writes = append(l.writes, write)
	}
}

func (l *writeLog) list() []string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.writes)
}

// RecordWrites is for rest.Config.Wrap. It fills in Outcome.Writes from the requests that use a reconcile's context.
func RecordWrites(next http.RoundTripper) http.RoundTripper { return recordingTransport{next} }

type recordingTransport struct{ next http.RoundTripper }

func (t recordingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(r)
	if log, ok := r.Context().Value(writeLogKey{}).(*writeLog); ok && r.Method != http.MethodGet {
		result := "unanswered"
		if err == nil {
			result = strconv.Itoa(response.StatusCode)
		}
		log.add(r.Method + " " + shortenPath(r.URL.Path, log.namespace) + " " + result)
	}
	return response, err
}

// shortenPath turns /api/v1/namespaces/prod/secrets/tls into prod/secrets/tls, or into secrets/tls if ownNamespace is prod.
// The path of a cluster-scoped object stays as it is.
func shortenPath(path, ownNamespace string) string {
	_, namespaced, found := strings.Cut(path, "/namespaces/")
	if !found {
		return path
	}
	return strings.TrimPrefix(namespaced, ownNamespace+"/")
}
