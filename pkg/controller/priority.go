package controller

import (
	"cmp"
	"fmt"
	"time"
)

// Priority decides a key's share of the workers' time. See Options.Shares.
type Priority int

const (
	// Low is for objects that have not changed lately: the initial list, resyncs, retries and Result.RequeueAfter.
	Low Priority = iota
	// Normal is for objects whose children or dependencies have changed, and for requeues within a minute of a change.
	Normal
	// High is for changes that a user is waiting for: a new object, a new spec or a deletion.
	High
)

// The defaults of Options.Shares.
const (
	DefaultHighShare   = 16
	DefaultNormalShare = 4
	DefaultLowShare    = 1
)

// recentChangeWindow is how long after a change the requeues of a key have Normal priority. Somebody is probably waiting for a
// new object that polls, or for a retry after a conflict. A key that goes on failing must not outrank the initial list.
const recentChangeWindow = time.Minute

// String returns the name of the constant.
func (p Priority) String() string {
	switch p {
	case Low:
		return "Low"
	case Normal:
		return "Normal"
	case High:
		return "High"
	}
	return fmt.Sprintf("Priority(%d)", int(p))
}

// MarshalText returns the same as String, so that JSON has the name instead of a number.
func (p Priority) MarshalText() ([]byte, error) { return []byte(p.String()), nil }

// clamp returns the nearest of the three priorities.
func (p Priority) clamp() Priority { return min(max(p, Low), High) }

// withDefaultShares returns a share of at least 1 for each priority.
func withDefaultShares(shares map[Priority]int) map[Priority]int {
	return map[Priority]int{
		High:   max(cmp.Or(shares[High], DefaultHighShare), 1),
		Normal: max(cmp.Or(shares[Normal], DefaultNormalShare), 1),
		Low:    max(cmp.Or(shares[Low], DefaultLowShare), 1),
	}
}
