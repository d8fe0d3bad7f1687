//go:build long

package faults

import (
	"cmp"
	"fmt"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/types"
)

// keyState is the state of one key at some point in time. The zero value means that the object does
// not exist or is outside the selector.
type keyState struct {
	version     string // the resourceVersion
	uid         types.UID
	terminating bool
}

func (s keyState) String() string {
	if s == (keyState{}) {
		return "nothing"
	}
	return fmt.Sprintf("version %s (UID %.8s, terminating: %t)", s.version, s.uid, s.terminating)
}

// revision is an entry in the API server's history of a key.
type revision struct {
	keyState
	write string // the ID of the latest write to the object
}

func (r revision) String() string { return fmt.Sprintf("%s, after the write %s", r.keyState, r.write) }

// observed says how a process came to know something.
type observed string

const (
	byGet     observed = "Get returned"
	byList    observed = "List returned"
	byHandler observed = "the handler received"
	wrote     observed = "completed the write"
	wroteLost observed = "lost the response to the write"
	deleted   observed = "completed the deletion of"
)

// observation is an entry in a process's log of a key.
type observation struct {
	how observed
	keyState
	write string // for wrote and wroteLost
}

func (o observation) String() string {
	return fmt.Sprintf("%s %s", o.how, cmp.Or(o.write, o.keyState.String()))
}

// checkHistory returns an error for the first observation in log that is inconsistent with the API
// server's history.
//
// It tracks the oldest revision that the lister and the handler are each still allowed to show. An
// observation must match a revision at or after that bound. The bound then moves up to the earliest
// matching revision.
func checkHistory(history []revision, log []observation) error {
	var (
		lister int // the oldest revision that a read is allowed to return
		// get is an additional bound for Get. Unlike List, Get can return an error while the
		// outcome of a write is unknown, so it never needs to return an older revision.
		get       int
		handler   int
		deletedAt = map[types.UID]int{} // the revision that the lister had when this process deleted the object
	)
	for n, o := range log {
		// A lister shows a deletion by its own process before it knows the deletion's
		// resourceVersion. Therefore, find compares only the versions.
		find := func(from int) int {
			if i := slices.IndexFunc(history[from:], func(r revision) bool { return r.version == o.version }); i >= 0 {
				return from + i
			}
			return -1
		}
		// written returns the revision that the write created. It returns -1, which raises no
		// bound, if the write failed or removed the last finalizer.
		written := func() int { return slices.IndexFunc(history, func(r revision) bool { return r.write == o.write }) }
		violation := func(want string, bound int) error {
			return fmt.Errorf("want %s\nthe log ends with:%s\nthe API server's history around there:%s",
				want, lines(log[max(0, n-7):n+1]), lines(history[max(0, bound-4):min(bound+4, len(history))]))
		}

		switch o.how {
		case wrote:
			lister = max(lister, written())
		case wroteLost:
			get = max(get, written())
		case deleted:
			deletedAt[o.uid] = max(find(0), deletedAt[o.uid])
		case byHandler:
			at := find(handler)
			if at < 0 {
				return violation("an event that is no older than "+history[handler].String(), handler)
			}
			handler, lister = at, max(lister, at)
		case byGet, byList:
			if o.how == byGet {
				lister = max(lister, get)
			}
			at := find(lister)
			if at < 0 {
				return violation("a read that is no older than "+history[lister].String(), lister)
			}
			// A deletion is forgotten if the object has left the selector in between.
			from, wasDeleted := deletedAt[o.uid]
			hasLeft := slices.ContainsFunc(history[min(from, at):at], func(r revision) bool { return r.version == "" })
			if wasDeleted && !hasLeft && !o.terminating {
				return violation("a read that shows the deletion", at)
			}
			lister = at
		}
	}
	return nil
}

func lines[T any](entries []T) (text string) {
	for _, entry := range entries {
		text += fmt.Sprintf("\n  %v", entry)
	}
	return text
}

func TestCheckHistory(t *testing.T) {
	one := keyState{version: "1", uid: "u"}
	two := keyState{version: "2", uid: "u"}
	absent := keyState{}
	oneDeleted := keyState{version: "1", uid: "u", terminating: true}
	history := []revision{{}, {one, "a"}, {two, "b"}}
	saw := func(how observed, s keyState) observation { return observation{how: how, keyState: s} }
	for reason, c := range map[string]struct {
		log     []observation
		allowed bool
	}{
		"a cache may lag and skip":            {[]observation{saw(byGet, absent), saw(byList, two)}, true},
		"a handler may lag behind the lister": {[]observation{saw(byGet, two), saw(byHandler, one)}, true},
		"a failed write promises nothing":     {[]observation{{how: wroteLost, write: "c"}, saw(byGet, one)}, true},
		"List may miss a lost write":          {[]observation{{how: wroteLost, write: "b"}, saw(byList, one)}, true},
		"an own deletion is shown early":      {[]observation{saw(deleted, one), saw(byGet, oneDeleted)}, true},
		"the lister goes back":                {[]observation{saw(byGet, two), saw(byList, one)}, false},
		"the handler goes back":               {[]observation{saw(byHandler, two), saw(byHandler, one)}, false},
		"the lister is older than an event":   {[]observation{saw(byHandler, two), saw(byGet, one)}, false},
		"a deletion that did not happen":      {[]observation{saw(byGet, one), saw(byGet, absent)}, false},
		"an own write is missed":              {[]observation{{how: wrote, write: "b"}, saw(byList, one)}, false},
		"Get misses a lost write":             {[]observation{{how: wroteLost, write: "b"}, saw(byGet, one)}, false},
		"an own deletion is missed":           {[]observation{saw(deleted, one), saw(byGet, two)}, false},
	} {
		if err := checkHistory(history, c.log); (err == nil) != c.allowed {
			t.Errorf("%s: got %v, want it allowed: %t", reason, err, c.allowed)
		}
	}
}
