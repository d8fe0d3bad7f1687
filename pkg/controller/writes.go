package controller

import (
	"cmp"
	"fmt"
	"net/http"
	"slices"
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
		_, object, _ := strings.Cut(r.URL.Path, "/namespaces/")
		object = strings.TrimPrefix(object, log.namespace+"/")
		result := "unanswered"
		if err == nil {
			result = fmt.Sprint(response.StatusCode)
		}
		log.add(r.Method + " " + cmp.Or(object, r.URL.Path) + " " + result)
	}
	return response, err
}
