package external

import (
	"cmp"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
)

// Call describes a request to the external system, so that it can be recognized in another run.
//
// The sweep does not know the API, so it treats a call as a set of words. The words that occur in
// the calls of every baseline run are the vocabulary. All other words, such as random tokens, do
// not help to recognize a call.
type Call struct {
	Step int
	// method is an HTTP method, or "TCP". path is the path of the URL, or the name of a TCP call.
	method, path string
	// words holds the distinct words of the call, sorted and joined with spaces. It can contain
	// credentials, and must not be printed.
	words string
}

var callWord = regexp.MustCompile(`[^\s"'{}\[\]()<>,:;=&?/\\]+`)

func wordsIn(text string) string {
	return strings.Join(sets.List(sets.New(callWord.FindAllString(text, -1)...)), " ")
}

// String returns the method and the path, which can contain a credential.
func (c Call) String() string { return c.method + " " + c.path }

// IsTCP reports whether the call was made in another protocol than HTTP.
func (c Call) IsTCP() bool { return c.method == tcpMethod }

// MayWrite reports whether the method of the call allows a change that shows only later.
func (c Call) MayWrite() bool { return !slices.Contains([]string{"GET", "HEAD", tcpMethod}, c.method) }

// contains reports whether the call has all the words of other.
func (c Call) contains(other Call) bool {
	return sets.New(strings.Fields(c.words)...).HasAll(strings.Fields(other.words)...)
}

// WriteID identifies a call that has changed the state, by its first change.
type WriteID struct {
	Step       int
	Verb, Item string
	// Nth distinguishes writes that are equal in all other fields. It starts at 1.
	Nth int
}

// Log holds what has happened in the external system during one run.
type Log struct {
	// Calls holds each distinct call, in order.
	Calls  []Call
	writes []write
	// Counts holds how often each item was created and deleted.
	Counts map[compare.Field]int
	// HadItems is true if the state ever had an item.
	HadItems bool
}

type write struct {
	id   WriteID
	call Call
}

// nextID returns id with Nth set as if the write were added now.
func (l *Log) nextID(id WriteID) WriteID {
	id.Nth = 1
	for _, earlier := range l.writes {
		if earlier.id == id {
			id.Nth++
		}
	}
	return id
}

// Baseline says how to recognize the calls that the controller sent in the runs without faults.
type Baseline struct {
	vocabulary sets.Set[string]
	// writes maps each write of all runs to its call, with only the words that it always had.
	writes map[WriteID]Call
	// others maps the signature of each call to the call under whose name the report shows it.
	others map[signature]Call
}

// signature identifies a call in all runs. It must not be printed.
type signature struct {
	step  int
	words string
}

// NewBaseline learns from the logs of the runs without faults.
func NewBaseline(logs []Log) Baseline {
	b := Baseline{writes: map[WriteID]Call{}, others: map[signature]Call{}}
	for _, w := range logs[0].writes {
		b.writes[w.id] = w.call
	}
	for i, log := range logs {
		words := sets.New[string]()
		for _, c := range log.Calls {
			words.Insert(strings.Fields(c.words)...)
		}
		if i > 0 {
			words = words.Intersection(b.vocabulary)
		}
		b.vocabulary = words
		for id, c := range b.writes {
			j := slices.IndexFunc(log.writes, func(w write) bool { return w.id == id })
			if j < 0 {
				delete(b.writes, id)
				continue
			}
			c.words = keepWords(c.words, sets.New(strings.Fields(log.writes[j].call.words)...))
			b.writes[id] = c
		}
	}
	for _, log := range logs {
		for _, c := range log.Calls {
			b.others[b.signatureOf(c)] = cmp.Or(b.others[b.signatureOf(c)], b.withoutRandomWords(c))
		}
	}
	return b
}

func keepWords(words string, kept sets.Set[string]) string {
	return strings.Join(slices.DeleteFunc(strings.Fields(words), func(word string) bool { return !kept.Has(word) }), " ")
}

func (b Baseline) signatureOf(c Call) signature {
	return signature{c.Step, keepWords(c.words, b.vocabulary)}
}

// withoutRandomWords returns the call with only the words of the vocabulary.
func (b Baseline) withoutRandomWords(c Call) Call {
	c.words = b.signatureOf(c).words
	c.path = callWord.ReplaceAllStringFunc(c.path, func(word string) string {
		if c.IsTCP() || b.vocabulary.Has(word) {
			return word
		}
		return "*"
	})
	return c
}

// CallOf returns the call that makes the given write in every run.
func (b Baseline) CallOf(id WriteID) Call { return b.writes[id] }

// OtherCalls returns the calls of a baseline run that do not get their faults as a write. The order
// and the value of each call are the same in all runs.
func (b Baseline) OtherCalls(log Log) (calls []Call) {
	seen := sets.New[signature]()
	for _, w := range log.writes {
		// A write that only some runs have can be a timer that has fired during the call.
		if _, isCommon := b.writes[w.id]; isCommon {
			seen.Insert(b.signatureOf(w.call))
		}
	}
	for _, c := range log.Calls {
		if signature := b.signatureOf(c); !seen.Has(signature) {
			seen.Insert(signature)
			calls = append(calls, b.others[signature])
		}
	}
	slices.SortFunc(calls, func(a, b Call) int {
		return cmp.Or(a.Step-b.Step, strings.Compare(a.String(), b.String()), strings.Compare(a.words, b.words))
	})
	return calls
}
