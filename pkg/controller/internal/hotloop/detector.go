package hotloop

import (
	"slices"
	"time"
)

const (
	// EchoWindow is how long after a write an event can still be an echo of that write. It is
	// also the longest that a reconcile, or the gap between two repetitions, may take in a hot loop.
	EchoWindow = 3 * time.Second
	// MaxPerReconcile is how many writes, and how many events, a Detector follows during one
	// reconcile. Any further event is new work.
	MaxPerReconcile = 1000

	// iterationThreshold is the number of repetitions after which a key is suspected.
	iterationThreshold = 20
	// maxFailuresWithoutWrite is how many reconciles in a row may fail without writing, and leave the key
	// suspected. An occasional conflict must not end a suspicion, but a lasting error has to.
	maxFailuresWithoutWrite = 3
)

// state is one of the states in the package comment.
type state int

const (
	notSuspected state = iota // The key is not suspected.
	delayed                   // The key is suspected, and echoes wait for its requeue.
	probing                   // The key is suspected, and echoes enqueue it to test whether it still loops.
)

// Reconcile describes a reconcile that has ended.
type Reconcile struct {
	Enqueued, Start, End time.Time
	// IsDue is true if the time for a retry, a RequeueAfter or the end of a delay had come, so that
	// the reconcile would also have run without an event.
	IsDue     bool
	HasFailed bool
	// HasWritten is true if any write has succeeded. Unlike Writes, it includes deletions.
	HasWritten bool
	Writes     []Write
}

func (r Reconcile) isSlow() bool { return r.End.Sub(r.Start) >= EchoWindow }

// Cause describes what keeps a loop going.
type Cause struct {
	// Trigger is the Event.Trigger of a recent echo. It is never nil.
	Trigger any
	// IsOwnWrite is true if that echo is an own write, and false if it is a revert.
	IsOwnWrite bool
}

// Detector follows the events and the reconciles of one key. The zero value is ready to use. A
// Detector is not safe for concurrent use.
type Detector struct {
	state      state
	iterations int
	deadline   time.Time // The next repetition has to be enqueued by this time.
	cause      *Cause    // The cause of the latest repetition.
	// failuresWithoutWrite counts the latest reconciles that have all failed without writing.
	failuresWithoutWrite int

	history history
	// triggeredBy is the highest kind among the events that the next reconcile has to handle.
	triggeredBy eventKind
	// pendingIterations lists the reconciles that have met the first two conditions for a repetition,
	// oldest first. The echo of any write of such a reconcile confirms it as a repetition.
	pendingIterations []writtenVersions

	// An event can arrive before the response to its write, so events that arrive during a
	// reconcile are buffered until End has received the writes.
	isReconciling bool
	buffered      []Event
}

// Suspicion returns the cause of the loop, or nil if the key is not suspected. Only End changes
// whether the key is suspected. After End, the caller must requeue a suspected key, because no
// echo may enqueue it.
func (d *Detector) Suspicion() *Cause {
	if d.state == notSuspected {
		return nil
	}
	return d.cause
}

// NeedsFields reports whether Observe needs the Fields and the Trigger of an object's events. That
// is the case only for objects that the key has written recently.
func (d *Detector) NeedsFields(uid string) bool { return d.history.objects[uid] != nil }

// Observe records an event and reports whether it enqueues the key now. If it does not, the event
// is not lost: either a reconcile is running and End decides, or the key is suspected and has been
// requeued.
func (d *Detector) Observe(e Event) (enqueues bool) {
	switch {
	case !d.isReconciling:
		d.handle(e)
	case len(d.buffered) < MaxPerReconcile:
		d.buffered = append(d.buffered, e)
		return false
	default:
		d.noteNewWork()
	}
	return d.needsReconcile()
}

// Begin records the start of a reconcile.
func (d *Detector) Begin() { d.isReconciling = true }

// End records the end of a reconcile. It reports whether the events that have arrived since Begin
// enqueue the key now.
func (d *Detector) End(r Reconcile) (enqueues bool) {
	d.advanceState(r)
	changes := d.history.addWrites(r)
	if len(changes) > 0 && d.mayBeIteration(r) {
		d.pendingIterations = append(d.pendingIterations, changes)
		if len(d.pendingIterations) > iterationThreshold { // The events of some writes never reach the queue.
			d.pendingIterations = d.pendingIterations[1:]
		}
	}

	events := d.buffered
	d.isReconciling, d.buffered, d.triggeredBy = false, nil, noEvent
	for _, e := range events {
		d.handle(e)
	}
	d.history.prune(r)

	if d.state == notSuspected && d.iterations >= iterationThreshold && d.cause != nil {
		d.state = delayed
	}
	return d.needsReconcile()
}

// advanceState makes the transitions that depend on the time of a reconcile: from delayed to
// probing, and back to counting from zero.
func (d *Detector) advanceState(r Reconcile) {
	if r.HasFailed && !r.HasWritten {
		d.failuresWithoutWrite++
	} else {
		d.failuresWithoutWrite = 0
	}

	switch {
	case r.isSlow():
		d.state, d.iterations = notSuspected, 0
	case d.state != notSuspected && 0 < d.failuresWithoutWrite && d.failuresWithoutWrite <= maxFailuresWithoutWrite:
		d.state = delayed
	case d.state == delayed && !r.IsDue:
		// New work has triggered the reconcile, and the delay goes on.
	case d.state == delayed && r.HasWritten:
		d.state, d.deadline = probing, r.End.Add(EchoWindow)
	case r.Enqueued.After(d.deadline):
		d.state, d.iterations = notSuspected, 0
	case d.state == delayed:
		d.state = probing
	}
}

// mayBeIteration reports whether a reconcile meets the first two conditions for a repetition.
func (d *Detector) mayBeIteration(r Reconcile) bool {
	switch {
	case r.isSlow():
		return false
	case d.triggeredBy == revert:
		return true
	case d.triggeredBy == ownWrite:
		return !r.IsDue || r.HasFailed
	}
	return false
}

// handle classifies an event, and counts a repetition if the event confirms one.
func (d *Detector) handle(e Event) {
	kind, precedingRevert := d.history.classify(e)
	if kind == newWork {
		d.noteNewWork()
		return
	}
	d.triggeredBy = max(d.triggeredBy, kind)

	if kind == ownWrite {
		d.countIteration(e)
	}
	if precedingRevert != nil { // The write was only a reaction, and the revert is the real cause.
		d.setCause(*precedingRevert, false)
	}
}

// countIteration counts a repetition if an unconfirmed reconcile has made the write of this echo.
func (d *Detector) countIteration(echo Event) {
	version := objectVersion{echo.UID, echo.ResourceVersion}
	n := slices.IndexFunc(d.pendingIterations, func(written writtenVersions) bool { return written[version] })
	if n < 0 {
		return
	}
	d.pendingIterations = d.pendingIterations[n+1:]
	d.iterations++
	d.deadline = echo.Time.Add(EchoWindow)
	d.setCause(echo, true)
	if d.state == probing {
		d.state = delayed
	}
}

// noteNewWork records an event that is not an echo.
func (d *Detector) noteNewWork() {
	d.triggeredBy, d.iterations, d.pendingIterations = newWork, 0, nil
}

// setCause makes an echo the cause of the loop, unless the echo has no description.
func (d *Detector) setCause(echo Event, isOwnWrite bool) {
	if echo.Trigger != nil {
		d.cause = &Cause{Trigger: echo.Trigger, IsOwnWrite: isOwnWrite}
	}
}

// needsReconcile reports whether the events since the previous reconcile enqueue the key now.
func (d *Detector) needsReconcile() bool {
	switch d.triggeredBy {
	case noEvent:
		return false
	case newWork:
		return true
	}
	echoesWait := d.state == delayed || d.state == probing && len(d.pendingIterations) > 0
	return !echoesWait
}
