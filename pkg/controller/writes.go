package controller

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
)

const maxRecordedWrites = 20

// writeLog collects the writes of one reconcile. The reconcile's context carries it to each request.
type writeLog struct {
	namespace      string // of the reconciled object; only other namespaces are named
	readsResponses bool   // to fill writes

	mu         sync.Mutex
	lines      []string // for Outcome.Writes
	hasWritten bool
	writes     []write
}

type writeLogKey struct{}

// write is a successful create, update or patch.
type write struct {
	uid             types.UID
	name            string
	resourceVersion string
	isCreation      bool
	sentAt          time.Time
	paths           []string // the fields of a patch; nil if any field may have changed
}

func (l *writeLog) addLine(line string, hasSucceeded bool) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.hasWritten = l.hasWritten || hasSucceeded
	if len(l.lines) < maxRecordedWrites {
		l.lines = append(l.lines, line)
	}
}

func (l *writeLog) addWrite(w write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if len(l.writes) < maxTrackedPerKey {
		l.writes = append(l.writes, w)
	}
}

// contents returns copies, because a goroutine of the reconcile may still write.
func (l *writeLog) contents() (lines []string, hasWritten bool, writes []write) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return slices.Clone(l.lines), l.hasWritten, slices.Clone(l.writes)
}

// RecordWrites is for rest.Config.Wrap, and the manager applies it. From the requests that use a reconcile's context it fills in
// Outcome.Writes, and lets the Queue detect hot loops.
func RecordWrites(next http.RoundTripper) http.RoundTripper { return recordingTransport{next} }

type recordingTransport struct{ next http.RoundTripper }

func (t recordingTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	log, ok := r.Context().Value(writeLogKey{}).(*writeLog)
	if !ok || r.Method == http.MethodGet {
		return t.next.RoundTrip(r)
	}
	sentAt, request := time.Now(), r.Method+" "+shortenPath(r.URL.Path, log.namespace)
	response, err := t.next.RoundTrip(r)
	if err != nil {
		log.addLine(request+" unanswered", false)
		return nil, err
	}
	hasSucceeded := response.StatusCode/100 == 2 && !r.URL.Query().Has("dryRun")
	log.addLine(request+" "+strconv.Itoa(response.StatusCode), hasSucceeded)
	if !hasSucceeded || !log.readsResponses || r.Method == http.MethodDelete || !hasObject(response) {
		return response, nil
	}

	body, err := io.ReadAll(response.Body)
	response.Body.Close()
	if err != nil {
		return nil, err
	}
	response.Body = io.NopCloser(bytes.NewReader(body))
	if w, isKnown := describeWrite(r, response.StatusCode, decodeMetadata(response.Header, body)); isKnown {
		w.sentAt = sentAt
		log.addWrite(w)
	}
	return response, nil
}

// hasObject is false for a response that may be a stream, such as one that the API server proxies.
func hasObject(response *http.Response) bool {
	contentType := response.Header.Get("Content-Type")
	return strings.HasPrefix(contentType, runtime.ContentTypeJSON) || strings.HasPrefix(contentType, runtime.ContentTypeProtobuf)
}

// describeWrite returns false if the response has no object, as after an eviction, and for an update that has changed nothing.
func describeWrite(r *http.Request, statusCode int, written metav1.ObjectMeta) (_ write, isKnown bool) {
	w := write{uid: written.UID, name: written.Name, resourceVersion: written.ResourceVersion, isCreation: statusCode == http.StatusCreated}
	switch {
	case w.uid == "":
		return write{}, false
	case r.Method == http.MethodPut:
		return w, decodeMetadata(r.Header, requestBody(r)).ResourceVersion != w.resourceVersion
	case r.Method == http.MethodPatch:
		w.paths = patchedPaths(requestBody(r))
	}
	return w, true
}

// requestBody returns nil if the body cannot be read again.
func requestBody(r *http.Request) []byte {
	if r.GetBody == nil {
		return nil
	}
	reader, err := r.GetBody()
	if err != nil {
		return nil
	}
	defer reader.Close()
	body, _ := io.ReadAll(reader) // a part of it cannot be decoded
	return body
}

// decodeMetadata returns the metadata of an object in JSON or protobuf, and otherwise zero.
func decodeMetadata(header http.Header, body []byte) metav1.ObjectMeta {
	var o metav1.PartialObjectMetadata
	if strings.HasPrefix(header.Get("Content-Type"), runtime.ContentTypeProtobuf) {
		var envelope runtime.Unknown
		_ = envelope.Unmarshal(bytes.TrimPrefix(body, []byte("k8s\x00")))
		_ = o.Unmarshal(envelope.Raw)
	} else {
		_ = json.Unmarshal(body, &o)
	}
	return o.ObjectMeta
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
