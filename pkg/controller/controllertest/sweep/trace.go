package sweep

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// trace records what the user, the controller and the fault have done in a run, for the report. It
// is safe for concurrent use.
type trace struct {
	log io.Writer // The headings are also written here, to divide the controller's log.

	mu       sync.Mutex
	sections []section
}

// section holds the controller's actions that follow a step or a fault.
type section struct {
	heading string // This is empty for the actions before the first step.
	actions []action
}

// action is something that the controller has done once, or several times.
type action struct {
	text   string   // This holds names, but never a value.
	paths  []string // The fields that have changed.
	detail string   // A message, which may contain the data of a Secret.
	// isFrequent is true for a status update or a rejected request. Those are collapsed with any
	// equal action in the same section, and all others only with the previous action.
	isFrequent bool
	count      int
}

// addHeading starts a section.
func (t *trace) addHeading(heading string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sections = append(t.sections, section{heading: heading})
	fmt.Fprintln(t.log, "---", heading)
}

func (t *trace) addFault(description string) { t.addHeading("FAULT: " + description) }

func (t *trace) addWrite(w write) {
	t.add(action{text: w.verb + " " + w.object, paths: w.paths, isFrequent: w.subresource == "status"})
}

// add appends an action to the current section, or counts it as a repetition.
func (t *trace) add(a action) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if len(t.sections) == 0 {
		t.sections = []section{{}}
	}
	current := &t.sections[len(t.sections)-1]
	for i := range current.actions {
		earlier := &current.actions[i]
		isEqual := earlier.text == a.text && earlier.detail == a.detail && earlier.isFrequent == a.isFrequent
		if isEqual && (a.isFrequent || i == len(current.actions)-1 && slices.Equal(earlier.paths, a.paths)) {
			earlier.paths = slices.Compact(slices.Sorted(slices.Values(slices.Concat(earlier.paths, a.paths))))
			earlier.count++
			return
		}
	}
	a.count = 1
	current.actions = append(current.actions, a)
}

// lines formats the trace. It passes the quotes through redact, and shortens a long section.
func (t *trace) lines(redact func(string) string) (lines []string) {
	const longestSection = 20
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, s := range t.sections {
		if s.heading != "" {
			lines = append(lines, s.heading)
		}
		for _, a := range s.actions[:min(len(s.actions), longestSection)] {
			lines = append(lines, "  "+a.describe(redact))
		}
		if more := len(s.actions) - longestSection; more > 0 {
			lines = append(lines, fmt.Sprintf("  and %d more", more))
		}
	}
	return lines
}

func (a action) describe(redact func(string) string) string {
	text := a.text
	if a.count > 1 {
		text += fmt.Sprintf(" (%d times)", a.count)
	}
	if a.detail != "" {
		return text + ": " + compare.Shorten(redact(a.detail))
	}
	return describeWrite(text, a.paths)
}

// bookkeepingPath matches the fields that change with almost every update of a status.
var bookkeepingPath = regexp.MustCompile(`^\.status.*\.(last\w*Time|observedGeneration)$`)

// describeWrite appends the most informative of the changed fields to a text.
func describeWrite(text string, paths []string) string {
	if informative := slices.DeleteFunc(slices.Clone(paths), bookkeepingPath.MatchString); len(informative) > 0 {
		paths = informative
	}
	return strings.TrimSuffix(text+": "+compare.Summarize(paths, 3), ": ")
}

// logBuffer keeps the last megabyte of the controller's log. It is safe for concurrent use.
type logBuffer struct {
	mu   sync.Mutex
	data []byte
}

func (b *logBuffer) Write(data []byte) (int, error) {
	const limit = 1 << 20
	b.mu.Lock()
	defer b.mu.Unlock()
	b.data = append(b.data, data...)
	b.data = b.data[max(0, len(b.data)-limit):]
	return len(data), nil
}

func (b *logBuffer) String() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return string(b.data)
}
