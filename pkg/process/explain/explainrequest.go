package explain

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"runtime/debug"
	"slices"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
)

const (
	// maxRequestSize limits the body of a request about many objects, in bytes.
	maxRequestSize = 32 << 20
	// parallelNamespaces is the number of namespaces that one request examines at a time.
	parallelNamespaces = 4
)

// explainRequest holds what the explanations in one request to the Handler share.
type explainRequest struct {
	controllers addedTargets
	readers     map[*addedTarget]*apiReader
}

func newExplainRequest(controllers addedTargets) explainRequest {
	q := explainRequest{controllers: controllers, readers: map[*addedTarget]*apiReader{}}
	for _, t := range controllers {
		q.readers[t] = &apiReader{addedTarget: t}
	}
	return q
}

// explain calls emit with the diagnosis of each subject, in order. They must be in one namespace.
// If several controllers reconcile an object, it emits the most severe of their diagnoses.
func (q explainRequest) explain(ctx context.Context, subjects []subject, emit func(diagnosis)) {
	responsible := make([]addedTargets, len(subjects))
	subjectsOf := map[*addedTarget][]subject{}
	for n, s := range subjects {
		responsible[n] = q.controllers.responsibleFor(s.ObjectName)
		for _, t := range responsible[n] {
			subjectsOf[t] = append(subjectsOf[t], s)
		}
	}
	live := map[*addedTarget]map[cache.ObjectName]liveResult{}
	for t, own := range subjectsOf {
		live[t] = q.readers[t].queryLive(ctx, own)
	}
	for n, s := range subjects {
		if errors.Is(ctx.Err(), context.Canceled) {
			return
		}
		var diagnoses []diagnosis
		for _, t := range responsible[n] {
			d := t.explain(s.ObjectName, live[t][s.ObjectName])
			if count := len(responsible[n]); count > 1 {
				which := step{markPassed, "controller", fmt.Sprintf("%s (one of %d for this object)", t.Queue.Name(), count)}
				d.Steps = slices.Insert(d.Steps, 0, which)
			}
			diagnoses = append(diagnoses, d)
		}
		emit(mostSevere(diagnoses, 1)[0])
	}
}

// start begins to explain objects of one namespace. It closes the channel after the last
// diagnosis, or earlier if ctx is canceled or a function of a Target panics.
func (q explainRequest) start(ctx context.Context, subjects []subject) <-chan diagnosis {
	diagnoses := make(chan diagnosis, len(subjects))
	go func() {
		defer close(diagnoses)
		defer func() { // the http.Server recovers only in its own goroutine
			if p := recover(); p != nil {
				klog.FromContext(ctx).Error(nil, "Cannot explain an object", "panic", p, "stack", string(debug.Stack()))
			}
		}()
		q.explain(ctx, subjects, func(d diagnosis) { diagnoses <- d })
	}()
	return diagnoses
}

// explanation is one line of the response to POST /debug/explain. The kubectl plugin depends on the
// field names.
type explanation struct {
	Key  string
	Body string // what GET /debug/explain responds for the key
}

// serveExplainMany handles POST /debug/explain. It streams one explanation for each subject in the
// request, in the same order. Adjacent subjects of one namespace share their reads.
func (h *Handler) serveExplainMany(w http.ResponseWriter, r *http.Request) {
	groups, bodyErr := readSubjects(http.MaxBytesReader(w, r.Body, maxRequestSize))
	controllers, kindErr := h.list().ofKind(r.FormValue("kind"))
	if err := cmp.Or(bodyErr, kindErr); err != nil {
		http.Error(w, err.Error(), http.StatusBadRequest)
		return
	}
	w.Header().Set("Content-Type", "application/jsonl")
	q, encoder := newExplainRequest(controllers), json.NewEncoder(w)
	var started []<-chan diagnosis
	for n := range groups {
		for len(started) < min(n+parallelNamespaces, len(groups)) {
			started = append(started, q.start(r.Context(), groups[len(started)]))
		}
		missing := len(groups[n])
		for d := range started[n] {
			missing--
			if encoder.Encode(explanation{Key: d.Key, Body: d.format(wantsJSON(r))}) != nil {
				return // the client has disconnected
			}
		}
		started[n] = nil
		_ = http.NewResponseController(w).Flush() // without a flush, the lines only arrive later
		if r.Context().Err() != nil {
			return
		}
		if missing > 0 { // the client would take the next lines for those of the missing keys
			panic(http.ErrAbortHandler)
		}
	}
}

func (d diagnosis) format(asJSON bool) string {
	if !asJSON {
		return d.String()
	}
	data, _ := json.Marshal(d) // every field can be encoded
	return string(data) + "\n"
}

// readSubjects decodes a JSON array of subjects, and groups the adjacent ones of each namespace.
func readSubjects(body io.Reader) (groups [][]subject, _ error) {
	var subjects []subject
	if err := json.NewDecoder(body).Decode(&subjects); err != nil {
		return nil, fmt.Errorf(`want a body such as [{"Namespace": "prod", "Name": "payments"}]: %w`, err)
	}
	for n, s := range subjects {
		if s.Name == "" {
			return nil, fmt.Errorf("item %d: want a Name", n)
		}
		if last := len(groups) - 1; last >= 0 && groups[last][0].Namespace == s.Namespace {
			groups[last] = append(groups[last], s)
		} else {
			groups = append(groups, []subject{s})
		}
	}
	return groups, nil
}
