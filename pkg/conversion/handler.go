package conversion

import (
	"bytes"
	"encoding/json/v2"
	"errors"
	"io"
	"net/http"
	"path"
	"strconv"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/lru"
)

// maxRequestBytes is five times the size of the largest object that etcd accepts by default. The
// API server sends one object in each request, even for a list.
const maxRequestBytes = 8 << 20

// review holds the fields of a ConversionReview. The upstream type is in a module of server code.
type review struct {
	metav1.TypeMeta
	Request  request  `json:"request,omitzero"`
	Response response `json:"response,omitzero"`
}

type request struct {
	UID               string              `json:"uid"`
	DesiredAPIVersion string              `json:"desiredAPIVersion"`
	Objects           []map[string]*value `json:"objects"`
}

type response struct {
	UID              string              `json:"uid"`
	ConvertedObjects []map[string]*value `json:"convertedObjects"`
	Result           struct {
		Status string `json:"status"`
	} `json:"result"`
}

// Handle responds to a ConversionReview of apiextensions.k8s.io/v1, for any CRD that [Configure]
// has pointed at it. Serve it at every path below /moves/. It is safe for concurrent use, and
// responds with status 413 to a request of more than 8 MiB.
func Handle(w http.ResponseWriter, r *http.Request) {
	body, err := readBody(w, r)
	if err == nil {
		body, err = convertReview(r.URL.Path, body)
	}
	if _, isTooLarge := errors.AsType[*http.MaxBytesError](err); isTooLarge {
		http.Error(w, err.Error(), http.StatusRequestEntityTooLarge)
		return
	}
	if err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("Content-Length", strconv.Itoa(len(body)))
	_, _ = w.Write(body) // fails only if the client has gone
}

func readBody(w http.ResponseWriter, r *http.Request) ([]byte, error) {
	if r.ContentLength > maxRequestBytes {
		return nil, &http.MaxBytesError{Limit: maxRequestBytes}
	}
	return io.ReadAll(http.MaxBytesReader(w, r.Body, maxRequestBytes))
}

// recentMoves maps the paths of recent requests to their versionMoves, which nothing modifies.
var recentMoves = lru.New(64)

// movesOf returns the moves in the path of a request. A list sends one request for each object, so
// it parses each path only once.
func movesOf(webhookPath string) (versionMoves, error) {
	if moves, isKnown := recentMoves.Get(webhookPath); isKnown {
		return moves.(versionMoves), nil
	}
	moves, err := parseWebhookPath(webhookPath)
	if err == nil && len(webhookPath) <= MaxPathBytes {
		recentMoves.Add(webhookPath, moves)
	}
	return moves, err
}

// convertReview returns the response to a review that was sent to the given path.
func convertReview(webhookPath string, body []byte) ([]byte, error) {
	moves, err := movesOf(webhookPath)
	if err != nil {
		return nil, err
	}
	var in review
	if err := json.Unmarshal(limitDepth(body), &in, lenient); err != nil {
		return nil, err
	}
	desired := in.Request.DesiredAPIVersion
	encodedVersion, err := json.Marshal(desired)
	if err != nil {
		return nil, err
	}
	for _, object := range in.Request.Objects {
		if object["apiVersion"] == nil {
			return nil, errors.New("an object has no apiVersion")
		}
		current := string(bytes.Trim(object["apiVersion"].raw, `"`))
		moves.convert(&value{members: object}, path.Base(current), path.Base(desired))
		object["apiVersion"] = &value{raw: encodedVersion}
		// A server-side apply converts objects without metadata, but rejects such a result.
		if object["metadata"] == nil {
			object["metadata"] = &value{raw: []byte("{}")}
		}
	}
	out := review{TypeMeta: in.TypeMeta, Response: response{UID: in.Request.UID, ConvertedObjects: in.Request.Objects}}
	out.Response.Result.Status = metav1.StatusSuccess
	return json.Marshal(out, lenient)
}
