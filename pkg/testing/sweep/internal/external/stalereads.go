package external

import (
	"bytes"
	"net/http"
	"slices"
	"time"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// staleReads simulates an external system whose reads do not show a write at once. A request is
// the text of a call, with its method, URL and body.
type staleReads struct {
	duration time.Duration     // how long the reads stay stale after the first stale answer
	answers  map[string]answer // the last answer to each read before the write

	write   string         // the request of the write, or "" before the write
	created []compare.Item // the items that the write has created
	end     time.Time      // zero before the first stale answer

	isInjected bool // true once the run has recorded the fault
}

// start hides the changes of a write from the following reads.
func (s *staleReads) start(request string, changes []compare.ItemChange) {
	s.write = request
	for _, change := range changes {
		if change.Verb == "create" {
			s.created = append(s.created, change.Item)
		}
	}
}

// answerTo returns the outdated answer to a read and true, or false if the read gets the current
// answer. A read that was sent before the write gets the same answer again. Any other read gets
// status 404 if it asks for an item that the write has created.
func (s *staleReads) answerTo(request string, current answer) (_ answer, isStale bool) {
	if s.write == "" {
		s.answers[request] = current
		return answer{}, false
	}
	if request == s.write || (!s.end.IsZero() && time.Now().After(s.end)) {
		return answer{}, false
	}
	old, isKnown := s.answers[request]
	if !isKnown && slices.ContainsFunc(s.created, func(item compare.Item) bool { return item.IsMentionedIn(request) }) {
		old, isKnown = failedCall(http.StatusNotFound), true
	}
	if !isKnown || (old.code == current.code && bytes.Equal(old.body, current.body)) {
		return answer{}, false
	}
	if s.end.IsZero() {
		s.end = time.Now().Add(s.duration)
	}
	return old, true
}
