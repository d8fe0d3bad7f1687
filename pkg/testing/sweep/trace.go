package sweep

import (
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// trace records the steps, the controller's writes and the faults of one run, so that the report
// can show them in order. It is safe for concurrent use.
type trace struct {
	// log is the controller's log. Each heading is also written to it as a separator.
	log io.Writer

	mu       sync.Mutex
	sections []section
}

// section is one part of a trace. It has a heading that names a step or a fault, followed by the
// actions that the controller took next.
type section struct {
	heading string // empty for the actions before the first step
	actions []action
}

// action is one line of a trace. It describes something that the controller did, such as a write,
// and counts the repetitions.
type action struct {
	text   string   // can contain names, but never values
	paths  []string // the changed fields
	detail string   // a message that can contain Secret data
	// isFrequent is true for status updates and rejected requests. Such an action is merged with
	// any equal action in the same section. Other actions are merged only with the directly
	// preceding action.
	isFrequent bool
	count      int
}

// addHeading starts a new section of the trace with the given heading.
func (t *trace) addHeading(heading string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.sections = append(t.sections, section{heading: heading})
	fmt.Fprintln(t.log, "---", heading)
}

func (t *trace) addFault(description string) { t.addHeading("FAULT: " + description) }

// add appends an action to the current section of the trace. If the action repeats an earlier
// action, add increments the count of the earlier action instead.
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
		repeatsLatest := i == len(current.actions)-1 && slices.Equal(earlier.paths, a.paths)
		if isEqual && (a.isFrequent || repeatsLatest) {
			earlier.paths = slices.Compact(slices.Sorted(slices.Values(slices.Concat(earlier.paths, a.paths))))
			earlier.count++
			return
		}
	}
	a.count = 1
	current.actions = append(current.actions, a)
}

// lines formats the trace for the report, with at most 20 actions per section. It calls redact on
// each message that could contain Secret data.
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

// bookkeepingPath matches the fields that change with almost every status update, such as
// lastTransitionTime.
var bookkeepingPath = regexp.MustCompile(`^\.status.*\.(last\w*Time|observedGeneration)$`)

// describeWrite returns text followed by up to three of the changed field paths. It omits status
// timestamps and observedGeneration, unless no other field changed.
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
