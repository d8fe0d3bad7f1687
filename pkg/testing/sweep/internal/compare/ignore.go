package compare

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// IgnoreList holds the parsed entries of a scenario's ignore list.
type IgnoreList []IgnoreEntry

// IgnoreEntry is one entry of an IgnoreList.
type IgnoreEntry struct {
	Text       string // the original, unparsed entry
	expression *regexp.Regexp
}

// ParseIgnoreList parses the entries of Scenario.Ignore. An entry names an object
// ("ConfigMap/lock"), a field of any object (".status.lastSync"), or both ("Foo/*
// .status.attempts"). An entry for a field also covers all nested fields. A * matches any text
// without a space.
func ParseIgnoreList(entries []string) (list IgnoreList, _ error) {
	const endOfField = `($|[ .\[(])`
	for _, entry := range entries {
		expression := strings.ReplaceAll(regexp.QuoteMeta(entry), `\*`, `\S*`)
		switch object, _, hasPath := strings.Cut(entry, " "); {
		case strings.HasPrefix(entry, "."), strings.HasPrefix(entry, "("):
			expression = `\S+ ` + expression + endOfField
		case !strings.Contains(object, "/"):
			return nil, fmt.Errorf("invalid ignore entry %q: want Kind/name, .path or both, as in \"Foo/* .status.attempts\"", entry)
		case hasPath:
			expression += endOfField
		default:
			expression += `($| )`
		}
		list = append(list, IgnoreEntry{entry, regexp.MustCompile("^" + expression)})
	}
	return list, nil
}

// Matches reports whether the entry matches the field f.
func (e IgnoreEntry) Matches(f Field) bool { return e.expression.MatchString(f.String()) }

// Matches reports whether any entry of the list matches the field f.
func (l IgnoreList) Matches(f Field) bool {
	return slices.ContainsFunc(l, func(e IgnoreEntry) bool { return e.Matches(f) })
}

// IgnoresChange reports whether all the changed fields of an object are ignored. If paths is empty,
// the change is the object's creation or deletion.
func (l IgnoreList) IgnoresChange(object string, paths []string) bool {
	if len(paths) == 0 {
		return l.Matches(Field{Object: object})
	}
	return !slices.ContainsFunc(paths, func(path string) bool { return !l.Matches(Field{object, path}) })
}

// FilterLeftovers is like Filter, but an entry that spells out one of the leaks accepts no other.
// The entry for an item named * would otherwise hide the leaks of all named items in its list.
func (l IgnoreList) FilterLeftovers(leaks []Finding) (kept []Finding, ignored []Field) {
	exact := sets.New[string]()
	for _, leak := range leaks {
		exact.Insert(leak.Field.String())
	}
	for _, leak := range leaks {
		accepts := func(e IgnoreEntry) bool {
			return e.Text == leak.Field.String() || (!exact.Has(e.Text) && e.Matches(leak.Field))
		}
		if slices.ContainsFunc(l, accepts) {
			ignored = append(ignored, leak.Field)
		} else {
			kept = append(kept, leak)
		}
	}
	return kept, ignored
}

// Filter applies the ignore list to findings. kept holds the findings that match no entry, and
// ignored holds the fields of the findings that were removed.
func (l IgnoreList) Filter(findings []Finding) (kept []Finding, ignored []Field) {
	for _, f := range findings {
		rollouts := Field{f.Object, Rollouts}
		switch {
		case l.Matches(f.Field):
			ignored = append(ignored, f.Field)
		case f.Kind == RolledOutByUpgrade && l.Matches(rollouts):
			ignored = append(ignored, rollouts)
		default:
			kept = append(kept, f)
		}
	}
	return kept, ignored
}
