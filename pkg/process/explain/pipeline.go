package explain

import (
	"regexp"
	"slices"
	"strings"
	"time"
)

// These constants limit how many objects and reconcile outcomes are sent to the web page.
const (
	maxListedObjects  = 100
	maxListedOutcomes = 20
)

// pipeline is the response of /debug/pipeline. It holds the data that the web page shows for one
// controller. The scripts in the directory page depend on the field names.
type pipeline struct {
	overview
	Age         time.Duration // the time that has passed since Now
	Controllers []string      // the names of all controllers

	// Objects holds the diagnoses that match the filter, with the most severe first, but after
	// Best. It skips the first Offset of the Matches, and holds at most Limit.
	Objects                []diagnosis
	Matches, Offset, Limit int
	// Best is the key of the object that the filter's text names, whatever its verdict is, or else
	// of the first match. It is empty if there is neither, or if Naming is namesNothing.
	Best   string
	Naming naming
	// Hidden is the number of objects that have the filter's text, but another verdict.
	Hidden int
}

// naming says why the text of a filter is not the name of an object. It is "" if an object has that
// name, or if the text has no name in it, as in "shop/".
type naming string

const (
	// namesNothing means that the text has the form of a whole key or of TYPE/NAME. No similar
	// object may take the place of the object that the user has asked for.
	namesNothing naming = "missing"
	// namesAPart means that the text can be a part of a key or of a cause.
	namesAPart naming = "part"
)

// filter selects the objects that the web page lists. The zero value selects the first objects.
type filter struct {
	verdict verdict
	text    string // what the user has typed: a part of the key or of the cause, or TYPE/NAME
	offset  int    // the number of matches to skip
}

// search holds the diagnoses that match a filter.
type search struct {
	filter  filter
	matches []*diagnosis
	best    string // see pipeline.Best
	naming  naming // see pipeline.Naming
	hidden  int    // see pipeline.Hidden
}

// pipeline returns the part of the list that f selects. An offset beyond the last match selects
// the last page.
func (l *objectList) pipeline(f filter) pipeline {
	last := l.lastSearch.Load()
	if last == nil || last.filter != f {
		last = l.search(f)
		l.lastSearch.Store(last)
	}
	matches := last.matches
	lastPage := max(len(matches)-1, 0) / maxListedObjects * maxListedObjects
	p := pipeline{
		overview: l.overview,
		Age:      time.Since(l.Now),
		Objects:  []diagnosis{}, // nil would be encoded as null
		Matches:  len(matches),
		Offset:   min(max(f.offset, 0), lastPage),
		Limit:    maxListedObjects,
		Best:     last.best,
		Naming:   last.naming,
		Hidden:   last.hidden,
	}
	for _, d := range matches[p.Offset:min(p.Offset+p.Limit, len(matches))] {
		p.Objects = append(p.Objects, d.sanitized())
	}
	return p
}

// search finds the diagnoses that have the verdict and the text of f, in any case.
func (l *objectList) search(f filter) *search {
	text := strings.ToLower(strings.TrimSpace(f.text))
	// The part before a slash can be a type as well as a namespace, so both readings match.
	prefix, name, hasSlash := strings.Cut(text, "/")
	hasType := hasSlash && namesResource(prefix, l.Kind)
	if !hasType {
		name = text
	}
	result := &search{filter: f}
	var best *diagnosis
	bestRank := 0
	for n := range l.diagnoses {
		d := &l.diagnoses[n]
		hasText := text == "" || strings.Contains(l.searchTexts()[n], text) || (hasType && strings.Contains(strings.ToLower(d.Key), name))
		if !hasText {
			continue
		}
		rank := 2 * exactness(d.Key, text, name)
		if f.verdict == "" || f.verdict == d.Verdict {
			result.matches = append(result.matches, d)
			rank++ // decides only between objects that are named equally well
		} else {
			result.hidden++
		}
		if rank > bestRank {
			best, bestRank, result.best = d, rank, d.Key
		}
	}
	if n := slices.Index(result.matches, best); n > 0 {
		copy(result.matches[1:], result.matches[:n])
		result.matches[0] = best
	}
	switch {
	case text == "", strings.HasSuffix(text, "/"), best != nil && exactness(best.Key, text, name) > 0:
	case isWholeName(text, best):
		result.best, result.naming = "", namesNothing
	default:
		result.naming = namesAPart
	}
	return result
}

// pathOfNames matches NAMESPACE/NAME, TYPE/NAME and TYPE/NAMESPACE/NAME.
var pathOfNames = regexp.MustCompile(`^[^\s/]+(/[^\s/]+){1,2}$`)

// isWholeName reports whether text has a form that identifies one object. A text without a slash
// has that form if it is in the key of a cluster-scoped object. firstMatch can be nil.
func isWholeName(text string, firstMatch *diagnosis) bool {
	if firstMatch != nil && !strings.Contains(firstMatch.Key, "/") && strings.Contains(strings.ToLower(firstMatch.Key), text) {
		return true
	}
	return pathOfNames.MatchString(text)
}

// exactness returns 2 if the user has typed the whole key, 1 for the whole name, and otherwise 0.
// withoutType is text without the TYPE/ at its start, if it has one.
func exactness(key, text, withoutType string) int {
	switch {
	case strings.EqualFold(key, text), strings.EqualFold(key, withoutType):
		return 2
	case strings.EqualFold(key[strings.IndexByte(key, '/')+1:], withoutType):
		return 1
	}
	return 0
}

// namesResource reports whether word is the singular or the plural of resource, as kubectl prints
// and accepts them. It ignores the API group of both.
func namesResource(word, resource string) bool {
	word, _, _ = strings.Cut(word, ".")
	plural, _, _ := strings.Cut(resource, ".")
	return slices.Contains([]string{word, word + "s", word + "es", strings.TrimSuffix(word, "y") + "ies"}, plural)
}
