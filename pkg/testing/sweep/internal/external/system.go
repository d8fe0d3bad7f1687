package external

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// Config describes the external system of one run. Variables such as $PORT1 are already replaced.
type Config struct {
	// URL is the address of the system. Listen is the address of the proxy, or empty.
	URL, Listen string
	// StatePath is the path below URL that returns the state. It is used if StateCommand is nil.
	StatePath string
	// StateCommand runs a program that prints the state.
	StateCommand func(ctx context.Context, stdout io.Writer) error
	// Timeout limits each call, and each read of the state.
	Timeout time.Duration

	// Owners holds the normalized names of the objects that the steps write.
	Owners     []string
	Normalizer *compare.Normalizer
	Ignore     compare.IgnoreList
}

// Run connects a System to its run. The functions are called concurrently, and must not call the
// System.
type Run struct {
	// Step returns the index of the current step.
	Step func() int
	// Fail aborts the run.
	Fail func(error)
	// NoteChange resets the idle time.
	NoteChange func()
	// NoteRequest keeps the run from being idle until done is called, unless the key is repeated.
	NoteRequest func(key string) (done func())
	// Discount subtracts a period from the idle time.
	Discount func(time.Duration)
	// RecordWrite records a call that has changed the given fields of the state.
	RecordWrite func(id WriteID, paths []string)
	// TraceChange adds a change of the state to the trace.
	TraceChange func(text string, paths []string)
	// TraceFailure adds a failed call to the trace. Only detail is redacted.
	TraceFailure func(text, detail string)
}

// Error reports that the external system does not work.
type Error struct{ Err error }

func (e Error) Error() string { return e.Err.Error() }
func (e Error) Unwrap() error { return e.Err }

func errorf(format string, args ...any) error {
	return Error{fmt.Errorf("external: "+format, args...)}
}

// System follows the state of an external system during one run. It is safe for concurrent use.
type System struct {
	config      Config
	run         Run
	client      *client
	credentials credentials
	openCalls   atomic.Int32 // the calls that wait for their turn or for their answer

	// mu serializes the calls and the reads of the state, so that each change can be attributed to
	// one call. It also guards the following fields.
	mu          sync.Mutex
	isConnected bool           // true once the state has been read
	items       []compare.Item // the latest state
	log         Log
}

// New returns a System. It sends nothing until Connect is called.
func New(config Config, run Run) (*System, error) {
	client, err := newClient(config.URL, config.Timeout)
	return &System{config: config, run: run, client: client, log: Log{Counts: map[compare.Field]int{}}}, err
}

// State reads and returns the current items. If the system does not work, State fails the run, and
// returns the last known items.
func (s *System) State(ctx context.Context) []compare.Item {
	s.mu.Lock()
	defer s.mu.Unlock()
	if err := s.refreshOutsideCall(ctx); err != nil {
		s.run.Fail(err)
	}
	return s.items
}

// Log returns what has happened so far.
func (s *System) Log() Log {
	s.mu.Lock()
	defer s.mu.Unlock()
	return Log{slices.Clone(s.log.Calls), slices.Clone(s.log.writes), maps.Clone(s.log.Counts), s.log.HadItems}
}

// Credentials returns the values that the report must redact.
func (s *System) Credentials() []string { return s.credentials.list() }

// refreshOutsideCall reads the state, and traces the changes that no call has made.
func (s *System) refreshOutsideCall(ctx context.Context) error {
	changes, err := s.refresh(ctx)
	s.traceChanges(changes, ", outside a call")
	return err
}

func (s *System) traceChanges(changes []compare.ItemChange, suffix string) {
	for _, change := range changes {
		s.run.TraceChange(change.Verb+" "+change.Name+suffix, change.Paths)
	}
}

// refresh reads the state, and returns the changes since the last read that are not in the ignore
// list. Such a change resets the idle time. The caller must hold s.mu.
func (s *System) refresh(ctx context.Context) (changes []compare.ItemChange, _ error) {
	start := time.Now()
	items, err := s.readState(ctx)
	if err != nil {
		return nil, err
	}
	// A repeated call counts as idle time, but not while a slow state holds up the controller.
	if s.openCalls.Load() > 0 {
		s.run.Discount(time.Since(start))
	}
	for _, item := range items {
		s.credentials.addJSON(item.Fields, false)
	}
	s.config.Normalizer.NameItems(items, s.config.Owners)
	for _, change := range compare.ItemChanges(s.items, items) {
		for i, path := range change.Paths {
			change.Paths[i] = s.config.Normalizer.Text(path)
		}
		if s.isConnected && !s.config.Ignore.IgnoresChange(change.Name, change.Paths) {
			changes = append(changes, change)
			s.count(change)
			s.run.NoteChange()
		}
	}
	s.items = items
	s.isConnected = true
	s.log.HadItems = s.log.HadItems || len(items) > 0
	return changes, nil
}

// count counts a creation or a deletion, whether or not a call has made it, because chance decides
// whether a timer of the system fires during a call. Without a proxy, nothing is counted: the state
// is then read too rarely to see a short-lived item in every run.
func (s *System) count(change compare.ItemChange) {
	switch {
	case s.config.Listen == "":
	case change.Verb == "create":
		s.log.Counts[compare.Field{Object: change.Name, Path: compare.Creations}]++
	case change.Verb == "delete":
		s.log.Counts[compare.Field{Object: change.Name, Path: compare.Deletions}]++
	}
}
