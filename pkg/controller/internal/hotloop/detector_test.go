package hotloop

import (
	"fmt"
	"strings"
	"testing"
	"time"
)

// player feeds a Detector from a script. Each word of the script takes 10 ms:
//
//	run           a reconcile that is triggered by an event
//	due           a reconcile for a requeue that is due
//	fail          a reconcile that is due and fails
//	slow          a reconcile that takes EchoWindow
//	queued        a reconcile that first waits EchoWindow for a worker
//	run:FIELD     the reconcile (of any kind above) changes FIELD; only "spec" raises the generation
//	run:same      the reconcile sends the same patch as always
//	run:create    the reconcile recreates the object
//	run:new       the reconcile creates an object with a new name
//	run:delete    the reconcile deletes the object
//	echo          the event for the latest write arrives
//	batched       that event arrives, and is batched
//	set:FIELD     another client changes a field of the object
//	delete        another client deletes the object
//	other         an event for another object arrives
//	wait          EchoWindow passes
type player struct {
	Detector
	now         time.Time
	uid, name   string
	version     int
	echo        Event
	hasEnqueued bool // The result of Observe for the latest event.
}

func play(script string) *player {
	p := &player{now: time.Now(), uid: "uid"}
	for word := range strings.FieldsSeq(script) {
		p.now = p.now.Add(10 * time.Millisecond)
		switch verb, field, _ := strings.Cut(word, ":"); verb {
		case "echo":
			p.observe(p.echo)
		case "batched":
			p.echo.MayWait = true
			p.observe(p.echo)
		case "set":
			p.observe(p.change(field))
		case "delete":
			p.observe(p.change("delete"))
		case "other":
			p.observe(Event{UID: "other"})
		case "wait":
			p.now = p.now.Add(EchoWindow)
		default:
			p.reconcile(verb, field)
		}
	}
	return p
}

// change changes the object, and returns the resulting event.
func (p *player) change(field string) Event {
	isAdded := field == "new" || field == "create"
	if isAdded {
		p.uid += "+"
	}
	if field == "new" {
		p.name += "+"
	}
	p.version++
	return Event{
		UID: p.uid, Name: p.name, ResourceVersion: fmt.Sprint(p.version), Fields: []string{field}, Kind: "Widget",
		IsAdded: isAdded, IsDeleted: field == "delete", RaisesGeneration: field == "spec",
	}
}

func (p *player) observe(e Event) {
	e.Time = p.now
	p.hasEnqueued = p.Observe(e)
}

func (p *player) reconcile(verb, field string) {
	r := Reconcile{Enqueued: p.now, IsDue: verb == "due" || verb == "fail", HasFailed: verb == "fail"}
	if verb == "queued" {
		p.now = p.now.Add(EchoWindow)
	}
	r.Start = p.now
	p.Begin()
	if verb == "slow" {
		p.now = p.now.Add(EchoWindow)
	}
	if field != "" {
		p.echo, r.HasWritten = p.change(field), true
	}
	if field != "" && field != "delete" {
		r.Writes = []Write{{SentAt: p.now, UID: p.uid, ResourceVersion: p.echo.ResourceVersion}}
	}
	if field == "same" {
		r.Writes[0].PatchHash = 1
	}
	r.End = p.now
	p.End(r)
}

// verdict returns "none", or the kind of echo that keeps the loop going.
func (p *player) verdict() string {
	switch cause := p.Suspicion(); {
	case cause == nil:
		return "none"
	case cause.IsOwnWrite:
		return "own write"
	}
	return "revert"
}

// rounds repeats a script often enough for a loop to be suspected.
func rounds(script string) string { return strings.Repeat(script+" ", iterationThreshold+5) }

func TestWhatIsSuspected(t *testing.T) {
	for _, test := range []struct{ name, round, want string }{
		{"each write triggers the next", "run:a echo", "own write"},
		{"each write triggers the next, and the reconcile fails", "fail:a echo", "own write"},
		{"each spec triggers the next, and gets a status", "run:spec echo set:status", "own write"},
		{"each write triggers the next after a batch", "run:a batched", "none"},
		{"a loop waits long for a worker", "queued:a echo", "own write"},
		{"two handlers deliver each event of a loop", "run:a echo echo", "own write"},
		{"another writer sets the field back", "run:a echo run set:a", "revert"},
		{"another writer sets the field back, and the key resends its patch", "run:same echo set:same", "revert"},
		{"another writer deletes the object", "run:create echo run delete", "revert"},
		{"another writer changes the object, and then deletes it", "run:create echo set:status delete", "revert"},
		{"the key deletes its own object", "run:create echo run:delete echo", "revert"},

		{"a user edits another field", "run:a echo set:b", "none"},
		{"a user edits the spec", "run:status echo set:spec", "none"},
		{"a user edits the field more often than the key does", "run:a echo set:a set:a", "none"},
		{"another object is busy", "run:a echo other", "none"},
		{"the reconcile reads new work before its event arrives", "run:a other echo run", "none"},
		{"one object after another is created", "run:new echo", "none"},
		{"one object after another is created and deleted", "run:new echo delete", "none"},
		{"a patch without effect returns a user's version", "run:same echo", "none"},
		{"the key waits for the status before its next step", "run:spec echo run set:status", "none"},
		{"a poller", "due:a echo run", "none"},
		{"a poller that is late", "due:a echo", "none"},
		{"a slow reconcile", "slow:a echo", "none"},
		{"a slow watch", "run:a wait echo", "none"},
		{"a slow other writer", "run:a echo run wait set:a", "none"},
		{"a slow deleter", "run:create echo run wait delete", "none"},
		{"iterations that are far apart", "due:a echo run:a echo run wait", "none"},
	} {
		if got := play(rounds(test.round)).verdict(); got != test.want {
			t.Errorf("%s: got the verdict %q, want %q", test.name, got, test.want)
		}
	}
}

// A controller that uses server-side apply sends the same patch in every reconcile. The first patch
// that the Detector sees often changes nothing, so no event arrives for it.
func TestFightIsSuspectedAfterAPatchWithoutEffect(t *testing.T) {
	if got := play("run:same set:same " + rounds("run:same echo set:same")).verdict(); got != "revert" {
		t.Errorf("got the verdict %q, want a revert", got)
	}
}

// The first reconcile that the Detector sees is number 2 in the package comment's example.
func TestLoopOfThePackageComment(t *testing.T) {
	until := func(reconcile int) string { return strings.Repeat("run:a echo ", reconcile-1) }
	for script, want := range map[string]state{
		until(23):                                  notSuspected,
		until(24):                                  delayed,
		until(24) + "wait due:a echo":              probing,
		until(24) + "wait due:a echo run":          probing,
		until(24) + "wait due:a echo run:a":        probing,
		until(24) + "wait due:a echo run:a echo":   delayed,
		until(24) + "wait due:a echo run wait due": notSuspected,
	} {
		if got := play(script).state; got != want {
			t.Errorf("%s: got the state %d, want %d", script, got, want)
		}
	}
}

func TestWhatHappensToASuspectedKey(t *testing.T) {
	const (
		own      = "run:a echo"
		reverted = "run:a echo set:a"
		spec     = "run:spec echo"
		recreate = "run:delete echo run:create echo"
	)
	for _, test := range []struct {
		name, round, then string
		wantEnqueued      bool // whether the last event enqueues the key
		want              string
	}{
		{name: "an own write waits", round: own, wantEnqueued: false, want: "own write"},
		{name: "a revert waits", round: reverted, wantEnqueued: false, want: "revert"},
		{name: "a spec response waits", round: spec, then: "set:status", wantEnqueued: false, want: "own write"},
		{name: "an edit enqueues the key", round: own, then: "set:b", wantEnqueued: true, want: "own write"},
		{
			name:         "an edit does not end the delay",
			round:        own,
			then:         "set:b run:a echo",
			wantEnqueued: false,
			want:         "own write",
		},
		{
			name:         "after the delay, one echo enqueues the key",
			round:        own,
			then:         "wait due:a echo",
			wantEnqueued: true,
			want:         "own write",
		},
		{
			name:         "the echo after that waits",
			round:        own,
			then:         "wait due:a echo run:a echo",
			wantEnqueued: false,
			want:         "own write",
		},
		{
			name:         "an echo waits while an iteration is pending",
			round:        spec,
			then:         "wait due:spec echo run:spec set:status",
			wantEnqueued: false,
			want:         "own write",
		},
		{
			name:         "a failure keeps its backoff",
			round:        own,
			then:         "wait fail:a echo",
			wantEnqueued: false,
			want:         "own write",
		},
		{
			name:         "a failure without a write ends nothing",
			round:        own,
			then:         "wait fail wait due:a echo run:a echo",
			wantEnqueued: false,
			want:         "own write",
		},
		{
			name:         "a repair is followed by the next delay at once",
			round:        reverted,
			then:         "wait due:a echo",
			wantEnqueued: false,
			want:         "revert",
		},
		{
			name:         "a deletion after a long delay is an echo",
			round:        recreate,
			then:         "wait wait due:delete echo run:create echo",
			wantEnqueued: false,
			want:         "revert",
		},

		{
			name:         "the suspicion ends if the key stops writing",
			round:        own,
			then:         "wait due other",
			wantEnqueued: true,
			want:         "none",
		},
		{
			name:         "it ends if the key writes only because time has passed",
			round:        own,
			then:         "wait due:a echo run wait due:a echo",
			wantEnqueued: true,
			want:         "none",
		},
		{
			name:         "it ends if the other writer has left",
			round:        reverted,
			then:         "wait due:a echo wait due other",
			wantEnqueued: true,
			want:         "none",
		},
		{
			name:         "it ends if the key only writes new work",
			round:        own,
			then:         "wait due:a echo " + strings.Repeat("run:a other echo run ", 100),
			wantEnqueued: true,
			want:         "none",
		},
		{
			name:         "it ends if the key only fails",
			round:        own,
			then:         "wait fail wait fail wait fail wait fail other",
			wantEnqueued: true,
			want:         "none",
		},
		{name: "it ends if a reconcile is slow", round: own, then: "slow:a echo", wantEnqueued: true, want: "none"},
	} {
		p := play(rounds(test.round) + test.then)

		if got := p.verdict(); got != test.want || p.hasEnqueued != test.wantEnqueued {
			t.Errorf("%s: got the verdict %q and an enqueued key: %t, want %q and %t",
				test.name, got, p.hasEnqueued, test.want, test.wantEnqueued)
		}
	}
}

func TestEventDuringAReconcileWaitsForItsEnd(t *testing.T) {
	for _, events := range []int{0, 1, MaxPerReconcile + 1} {
		var d Detector
		d.Begin()
		for n := range events {
			if got, want := d.Observe(Event{}), n == MaxPerReconcile; got != want {
				t.Fatalf("event %d: got that it enqueues the key: %t, want %t", n, got, want)
			}
		}
		if got, want := d.End(Reconcile{}), events > 0; got != want {
			t.Errorf("after %d events: got that End enqueues the key: %t, want %t", events, got, want)
		}
	}
}

func TestOldObjectsAreForgotten(t *testing.T) {
	p := play(strings.Repeat("run:new echo delete wait ", 100))

	if got := len(p.history.objects) + len(p.history.deletions); got > 4 {
		t.Errorf("got %d objects and deletions, want only those from the last two reconciles", got)
	}
}

// IgnoreStatusUpdates drops the events for status updates, so these iterations stay pending forever.
func TestPendingIterationsAreBounded(t *testing.T) {
	p := play("run:a echo " + strings.Repeat("due:a echo run:status ", 100))

	if got := len(p.pendingIterations); got != iterationThreshold {
		t.Errorf("got %d pending iterations, want the latest %d", got, iterationThreshold)
	}
}

func TestDelay(t *testing.T) {
	for keys, shortest := range map[int]time.Duration{
		1: 2 * time.Second, 5: 2 * time.Second, 25: 10 * time.Second, 1000: 29500 * time.Millisecond,
	} {
		seen := map[time.Duration]bool{}
		for range 100 {
			got := Delay(keys)
			if seen[got] = true; got < shortest || got > shortest+500*time.Millisecond {
				t.Fatalf("%d keys: got %v, want %v and up to 500ms more", keys, got, shortest)
			}
		}
		if len(seen) == 1 {
			t.Errorf("%d keys: got the same delay 100 times, want jitter", keys)
		}
	}
}
