package main

import (
	"encoding/json"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// lesson says what a step must show for its sentence to be true.
type lesson struct {
	sentence string // a part of the step's sentence
	want     string // a regular expression for the step's summary
}

var lessons = map[string][]lesson{
	"change": {
		{"sends the whole object", `events=\[MODIFIED web 2/1\] fifo=\[\] store=\[web 1/1\]`},
		{"called a delta", `events=\[\] fifo=\[Updated web 2/1\] store=\[web 1/1\]`},
		{"first updates the Indexer", `store=\[web 2/1\] queue=\[\]`},
		{"enqueues only the key", `queue=\[lab/web\] dirty=\[lab/web\] processing=\[\]`},
		{"enters the processing set", `queue=\[\] dirty=\[\] processing=\[lab/web\]`},
		{"comes back as an event", `api=\[web 2/2\] .* events=\[MODIFIED web 2/2\] fifo=\[\] store=\[web 2/1\]`},
		{"has converged", `events=\[\] fifo=\[\] store=\[web 2/2\] queue=\[\] dirty=\[\] processing=\[\]`},
	},
	"start": {
		{"mail gets none", `fifo=\[Replaced db 1/1, Replaced web 2/1\]`},
		{"calls AddFunc", `handled=\[AddFunc db 1/1, AddFunc web 2/1\]`},
		{"has synced", `queue=\[lab/db lab/web\]`},
		{"never learns", `store=\[db 1/1, web 2/2\]`},
	},
	"queued": {
		{"keeps every delta", `fifo=\[Updated web 3/1, Updated web 4/1\]`},
		{"only once", `queue=\[lab/web\] `},
		{"reads the latest", `workers=\[web 4/1\]`},
		{"three changes", `api=\[web 4/4\] .* queue=\[\]`},
	},
	"processing": {
		{"but not the queue", `queue=\[\] dirty=\[lab/web\] processing=\[lab/web\]`},
		{"is not lost", `queue=\[lab/web\] dirty=\[lab/web\] processing=\[\]`},
		{"converged at 3", `api=\[web 3/3\]`},
	},
	"backoff": {
		{"by 5 ms", `delayed=map\[lab/web:5ms\]`},
		{"after 14 failures", `queue=\[\] .* delayed=map\[lab/web:41s\] failures=map\[lab/web:14\]`},
		{"ignores the backoff", `queue=\[lab/web\] .* delayed=map\[lab/web:41s\]`},
		{"does not cancel", `api=\[web 3/3\] .* delayed=map\[lab/web:41s\] failures=map\[\]`},
		{"one more reconcile", `delayed=map\[\] .* workers=\[web 3/3\]`},
	},
	"resync": {
		{"sends no request", `api=\[web 2/1\] lists=1 watches=1 .* fifo=\[Sync web 1/1\]`},
		{"calls UpdateFunc", `handled=\[UpdateFunc web 1/1\]`},
		{"same stale version", `workers=\[web 1/1\]`},
		{"finally", `store=\[web 2/2\]`},
	},
	"relist": {
		{"then deletes db", `api=\[web 1/1\] .*410.* store=\[db 1/1, web 1/1\]`},
		{"gets a tombstone", `lists=2 .* fifo=\[Deleted \(tombstone\) db 1/1, Replaced web 1/1\]`},
		{"repairs the cache", `store=\[web 1/1\]`},
		{"DeleteFunc receives", `handled=\[DeleteFunc \(tombstone\) db 1/1\]`},
		{"calls UpdateFunc", `handled=\[UpdateFunc web 1/1\]`},
		{"does not find db", `processing=\[lab/db\] .*NotFound`},
	},
	"own-write": {
		{"before its own write", `api=\[web 3/3\] .* workers=\[web 3/1\]`},
		{"409 Conflict", `409 Conflict`},
		{"sees its write", `workers=\[web 3/3\]`},
	},
	// The summary of the following scenes has a line for client-go alone, and then a line for Steadwatch.
	"undecodable": {
		{"every list fails", `list has failed.* store=\[web 1/1\].*\n.*lists=1 .* store=\[web 2/1\]`},
		{"has stopped all Foos", `api=\[bad "many"/0, web 2/1\].*\napi=\[bad "many"/0, web 2/2\]`},
		{"repairs the bad object", `store=\[bad 1/1, web 2/2\].*\n.*store=\[bad 1/1, web 2/2\]`},
	},
	"silent": {
		{"forwards nothing", `api=\[web 2/1\] .* events=\[\].*\napi=\[web 2/1\] .* events=\[\]`},
		{"keeps waiting", `watches=1 watching.* events=\[\].*\n.*lists=1 watches=[2-9] .* events=\[MODIFIED web 2/1\]`},
		{"without any error", `store=\[web 1/1\].*healthz=200.*\n.*store=\[web 2/2\].*healthz=200`},
		{"falls back to relists", `api=\[web 3/1\].*\napi=\[web 3/3\] lists=2.*healthz=200`},
		{"hides the fault", `watches=1 .* store=\[web 1/1\].*healthz=200 ok\n.*healthz=503 .*no watch has delivered`},
	},
	"long-backoff": {
		{"less than a minute", `delayed=map\[lab/web:\d+s\].*\n.*delayed=map\[lab2/web:\d+m?s\]`},
		{"halfway through", `delayed=map\[lab/web:8m3\ds\] failures=map\[lab/web:19\].*\n.*delayed=map\[lab2/web:\d+m?s\]`},
		{"seems dead", `api=\[web 2/1\].*\napi=\[web 2/2\]`},
		{"at last", `api=\[web 2/2\].*\napi=\[web 2/2\]`},
	},
}

// summarize returns a line for each controller of a step. It writes a Foo as "name spec/status".
func summarize(s step) string {
	list := func(objects ...object) string {
		var texts []string
		for _, o := range objects {
			texts = append(texts, strings.TrimSpace(fmt.Sprintf("%s %s %s/%s", o.Type, o.Name, o.Spec, o.Status)))
		}
		return "[" + strings.Join(texts, ", ") + "]"
	}
	var lines []string
	for _, s := range s.States {
		q, workers := s.Workqueue, s.Workers
		lines = append(lines, fmt.Sprintf("api=%s lists=%d watches=%d %s events=%s fifo=%s store=%s "+
			"queue=%v dirty=%v processing=%v delayed=%v failures=%v workers=%s %s handled=%s healthz=%s",
			list(s.APIServer...), s.Lists, s.Watches, s.WatchStatus, list(s.Events...), list(s.FIFO...), list(s.Store...),
			q.Queue, q.Dirty, q.Processing, q.Delayed, q.Failures,
			list(slices.Concat(workers[0].Read, workers[1].Read)...), workers[0].Error, list(s.Handled...), s.Healthz))
	}
	return strings.Join(lines, "\n")
}

func checkLessons(t *testing.T, s scene) {
	t.Helper()
	if len(lessons[s.ID]) == 0 {
		t.Errorf("%s: got no lesson, want at least one", s.ID)
	}
	for _, l := range lessons[s.ID] {
		n := slices.IndexFunc(s.Steps, func(s step) bool { return strings.Contains(s.Sentence, l.sentence) })
		if n < 0 {
			t.Errorf("%s: got no sentence with %q", s.ID, l.sentence)
		} else if got := summarize(s.Steps[n]); !regexp.MustCompile(l.want).MatchString(got) {
			t.Errorf("%s/%d says %q, but shows\n%s\nwant a match of %s", s.ID, n+1, s.Steps[n].Sentence, got, l.want)
		}
	}
	questions := slices.DeleteFunc(slices.Clone(s.Steps), func(s step) bool { return s.Question == nil })
	if len(questions) == 0 || slices.ContainsFunc(questions, func(s step) bool { return s.Question.Answer < 0 }) {
		t.Errorf("%s: got %d questions, want at least one, and each answer among its choices", s.ID, len(questions))
	}
}

func recordingOfThePage(t *testing.T) (r recording) {
	t.Helper()
	page := must(os.ReadFile("../../../docs/tutorials/pipeline.html"))
	if err := json.Unmarshal(recordingInPage.FindSubmatch(page)[2], &r); err != nil {
		t.Fatal(err)
	}
	if r.Source != controllerSource || len(r.Scenes) != len(scripts) {
		t.Fatal(`the page has another controller.go or other scenes: run "make record"`)
	}
	return r
}

func TestPageShowsTheLessons(t *testing.T) {
	for _, s := range recordingOfThePage(t).Scenes {
		checkLessons(t, s)
	}
}

func TestNewRecordingShowsTheLessons(t *testing.T) {
	control := controlplane.ForTest(t, controlPlaneConfig())
	for n, inPage := range recordingOfThePage(t).Scenes {
		t.Run(inPage.ID, func(t *testing.T) {
			recorded := record(t.Context(), control, scripts[n])

			checkLessons(t, recorded)
			if diff := cmp.Diff(inPage, recorded, cmpopts.IgnoreFields(step{}, "States")); diff != "" {
				t.Errorf(`the texts differ, so run "make record" (-page +recorded):%s`, diff)
			}
		})
	}
}
