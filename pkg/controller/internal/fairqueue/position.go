package fairqueue

import "slices"

// LenOf returns the number of queued keys with the given priority.
func (q *Queue) LenOf(priority int) int { return q.levels[priority].queued }

// Ahead returns the number of earlier keys with the priority and the namespace of a queued item.
func (i *Item) Ahead() int { return i.flow.tickets.countBefore(i.ticket) }

// OtherNamespaces returns the number of other namespaces that have queued keys with the priority of
// a queued item.
func (q *Queue) OtherNamespaces(i *Item) int {
	flows := len(i.flow.level.waiting)
	for _, f := range q.skipped {
		if f.level == i.flow.level {
			flows++
		}
	}
	return flows - 1
}

// tickets gives the keys of a flow consecutive numbers, so that the keys ahead of a key can be
// counted without visiting them.
type tickets struct {
	first, next uint64   // the lowest ticket in use, and the next ticket to issue
	gaps        []uint64 // the tickets between first and next that were removed, sorted
}

func (t *tickets) issue() uint64 {
	t.next++
	return t.next - 1
}

func (t *tickets) remove(ticket uint64) {
	if ticket != t.first {
		n, _ := slices.BinarySearch(t.gaps, ticket)
		t.gaps = slices.Insert(t.gaps, n, ticket)
		return
	}
	for t.first++; len(t.gaps) > 0 && t.gaps[0] == t.first; t.first++ {
		t.gaps = t.gaps[1:]
	}
}

// countBefore returns the number of lower tickets that are in use.
func (t *tickets) countBefore(ticket uint64) int {
	gaps, _ := slices.BinarySearch(t.gaps, ticket)
	return int(ticket-t.first) - gaps
}
