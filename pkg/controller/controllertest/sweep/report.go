package sweep

import (
	"cmp"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"strconv"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// Report is the result of a sweep. It hides the data of Secrets, also in other objects and in the log.
type Report struct {
	// Runs is the number of runs that were played with a fault, or 1 if there is harm even without faults.
	Runs int
	// Causes has an entry of several lines for each cause of harm. Runs in which the same object or field differs count as one cause.
	Causes []string

	harmed, faultless int
	story             string // of the only run, if that shows no harm
}

// String returns the whole report.
func (r *Report) String() string {
	text := fmt.Sprintf("%d of %d runs show harm.", r.harmed, r.Runs)
	if r.faultless > 0 {
		text += fmt.Sprintf(" In %d the fault did not strike, because the controller did not make that write.", r.faultless)
	}
	if r.story != "" {
		text += "\n" + r.story
	}
	for i, cause := range r.Causes {
		text += fmt.Sprintf("\n\nCause %d of %d, %s", i+1, len(r.Causes), cause)
	}
	if len(r.Causes) > 0 {
		text += "\n\nIf this is not a bug: raise patience for a controller that retries later, raise references if it also happens\n" +
			"without faults, or ignore the field."
	}
	return text
}

func newReport(runs []*run, repeat func(string) string) *Report {
	report := &Report{Runs: len(runs)}
	var causes [][]*run
	for _, r := range runs {
		if r.hasHarm() {
			report.harmed++
			causes = addToCause(causes, r)
		} else if !r.faultState.struck() {
			report.faultless++
		}
	}
	if len(runs) == 1 && report.harmed == 0 {
		report.story = runs[0].story(true)
	}
	for _, cause := range causes {
		report.Causes = append(report.Causes, describeCause(cause, repeat, len(runs) == 1))
	}
	return report
}

func (r *run) hasHarm() bool { return len(r.harm) > 0 }

// addToCause joins a run and all causes with which it has a difference in common.
func addToCause(causes [][]*run, r *run) (result [][]*run) {
	var joined []*run
	for _, cause := range causes {
		if slices.ContainsFunc(cause, r.sharesDifference) {
			joined = append(joined, cause...)
		} else {
			result = append(result, cause)
		}
	}
	return append(result, append(joined, r))
}

func (r *run) sharesDifference(other *run) bool {
	return slices.ContainsFunc(r.harm, func(a difference) bool {
		return slices.ContainsFunc(other.harm, func(b difference) bool {
			return a.field == b.field && (a.field != invariantField || a.text == b.text)
		})
	})
}

// describeCause describes the simplest of the runs that share a cause.
func describeCause(runs []*run, repeat func(string) string, withLog bool) string {
	const mostDifferences = 8
	r := slices.MinFunc(runs, func(a, b *run) int { return cmp.Or(a.harmStep-b.harmStep, a.fault.complexity()-b.fault.complexity()) })
	redact := r.redactor()
	lines := []string{fmt.Sprintf("in %d of the runs. After step %d:", len(runs), r.harmStep+1)}
	for _, d := range r.harm[:min(len(r.harm), mostDifferences)] {
		lines = append(lines, "  "+d.describe(redact))
	}
	if more := len(r.harm) - mostDifferences; more > 0 {
		lines = append(lines, fmt.Sprintf("  and %d more", more))
	}
	lines = append(lines, r.story(withLog))
	if r.reference != nil {
		lines = append(lines, "Without faults, "+r.reference.describeWrites(r.harmStep))
	}
	if repeat != nil && r.fault.name != "" && !withLog {
		lines = append(lines, "To repeat it and see the controller's log: "+repeat(r.fault.name))
	}
	var others []string
	for _, other := range runs {
		if other != r {
			others = append(others, other.fault.name)
		}
	}
	if len(others) > 0 {
		lines = append(lines, "Also in: "+summarize(others, 10))
	}
	if further := furtherHarm(runs, r); len(further) > 0 {
		lines = append(lines, "Some of those also differ in: "+redact(summarize(further, 3)))
	}
	return strings.Join(lines, "\n")
}

// furtherHarm returns the objects and fields that differ in some runs, but not in shown. They may have a cause of their own.
func furtherHarm(runs []*run, shown *run) (further []string) {
	seen := sets.New[field]()
	for _, r := range append([]*run{shown}, runs...) {
		for _, d := range r.harm {
			if r != shown && !seen.Has(d.field) {
				further = append(further, fmt.Sprintf("%s (%s)", d.field, r.fault.name))
			}
			seen.Insert(d.field)
		}
	}
	return further
}

// complexity is lower for a fault that is easier to follow.
func (f fault) complexity() int {
	if f.late != "" {
		return 2*int(f.until) + 1
	}
	return 2 * int(f.until)
}

func (d difference) describe(redact func(string) string) string {
	switch {
	case d.text != "":
		return d.field.String() + ": " + redact(d.text)
	case d.path == "" && len(d.want) == 0:
		return d.object + ": exists only in the run with the fault"
	case d.path == "" && len(d.got) == 0:
		return d.object + ": is missing"
	case d.path == "":
		return fmt.Sprintf("%s: got %d, and without faults %d", d.object, len(d.got), len(d.want))
	}
	show := func(values []string) string {
		if len(values) == 0 {
			return "none"
		}
		if strings.HasPrefix(d.object, "Secret/") && !strings.HasPrefix(d.path, ".metadata.ownerReferences") {
			return hidden // annotations can have the data too
		}
		var quoted []string
		for _, value := range values {
			quoted = append(quoted, strconv.Quote(shorten(redact(value))))
		}
		return summarize(quoted, 3)
	}
	if got, want := show(d.got), show(d.want); got != want {
		return fmt.Sprintf("%s: got %s, and without faults %s", d.field, got, want)
	}
	return d.field.String() + ": got another value than without faults"
}

// story returns the steps, writes and faults of a run.
func (r *run) story(withLog bool) string {
	const linesOfLog = 40
	redact, normalize := r.redactor(), newNormalizer(r.namespace, r.recorder.history().latest())
	var lines []string
	if trace := r.journal.trace(); len(trace) > 0 {
		lines = append(lines, "In the run "+cmp.Or(r.fault.name, "without faults")+":")
		for _, line := range trace {
			lines = append(lines, "  "+shorten(normalize(redact(line))))
		}
	}
	if log := strings.TrimSpace(redact(r.log.String())); withLog && log != "" {
		lines = append(lines, "The end of the controller's log:")
		all := strings.Split(log, "\n")
		for _, line := range all[max(0, len(all)-linesOfLog):] {
			lines = append(lines, "  "+line)
		}
	}
	return strings.Join(lines, "\n")
}

// explain adds the story of a run to an error.
func (r *run) explain(err error) error {
	return errors.New(strings.TrimSpace(r.redactor()(err.Error()) + "\n" + r.story(true)))
}

func shorten(text string) string {
	const longest = 200
	if runes := []rune(text); len(runes) > longest {
		return string(runes[:longest]) + "…"
	}
	return text
}

// summarize lists the first n items, and counts the rest.
func summarize(items []string, n int) string {
	if len(items) <= n {
		return strings.Join(items, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(items[:n], ", "), len(items)-n)
}

// buildTags returns the flag of go test that this test was compiled with, if any.
func buildTags() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		for _, setting := range info.Settings {
			if setting.Key == "-tags" {
				return " -tags " + setting.Value
			}
		}
	}
	return ""
}
