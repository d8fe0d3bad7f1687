package sweep

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

// write is a request of the controller that has changed something.
type write struct {
	writeID
	stored     *unstructured.Unstructured // as it was created or updated, or before it was deleted; nil for a collection
	fields     []string                   // that an update has changed
	isRollout  bool
	isOfStatus bool
}

// writeID identifies a write across runs. Its position among all writes would not, because their number and order vary.
type writeID struct {
	step     int
	verb     string // create, update or delete
	resource string // such as deployments.apps
	object   string // see nameOf
	part     string // the subresource
	nth      int    // counts the writes that agree in all of the above, from 1
}

func (w write) String() string {
	text := w.verb + " " + w.object
	if len(w.fields) > 0 {
		text += ": " + summarize(w.fields, 3)
	}
	return text
}

// journal has what the user, the controller and the fault have done in a run.
type journal struct {
	log io.Writer // also gets the steps and faults

	mu     sync.Mutex
	step   int // the latest that has begun, or -1
	writes []write
	lines  []string
}

func (j *journal) beginStep(n int, what string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.step = n
	j.addLandmark(fmt.Sprintf("step %d: %s", n+1, what))
}

// note adds a line, unless it repeats the previous one.
func (j *journal) note(line string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	if line = "  " + line; len(j.lines) == 0 || j.lines[len(j.lines)-1] != line {
		j.lines = append(j.lines, line)
	}
}

func (j *journal) noteFault(what string) {
	j.mu.Lock()
	defer j.mu.Unlock()
	j.addLandmark("FAULT: " + what)
}

// addLandmark adds a line that is not indented. j.mu must be held.
func (j *journal) addLandmark(line string) {
	j.lines = append(j.lines, line)
	fmt.Fprintln(j.log, "---", line)
}

// add adds a write, and returns its ID with the step and nth filled in.
func (j *journal) add(w write) writeID {
	j.mu.Lock()
	defer j.mu.Unlock()
	w.step, w.nth = j.step, 1
	for _, earlier := range j.writes {
		if earlier.writeID == w.writeID {
			w.nth++
		}
	}
	j.writes = append(j.writes, w)
	j.lines = append(j.lines, "  "+w.String())
	return w.writeID
}

func (j *journal) allWrites() []write {
	j.mu.Lock()
	defer j.mu.Unlock()
	return slices.Clone(j.writes)
}

// trace returns the lines. Of a long series without a step or a fault, it leaves out the end.
func (j *journal) trace() (lines []string) {
	const longestSeries = 12
	j.mu.Lock()
	defer j.mu.Unlock()
	series := 0
	for _, line := range j.lines {
		if series++; !strings.HasPrefix(line, " ") {
			series = 0
		}
		if series <= longestSeries {
			lines = append(lines, line)
		} else if series == longestSeries+1 {
			lines = append(lines, "  and so on")
		}
	}
	return lines
}

// logBuffer keeps the end of the controller's log.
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
