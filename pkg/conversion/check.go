package conversion

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/util/sets"
)

// versionPair compares a version with a version that has the original fields.
type versionPair struct {
	original, version string
	moves             []move
	problems          sets.Set[string]
}

func (p *versionPair) report(format string, args ...any) {
	p.problems.Insert(fmt.Sprintf(format, args...))
}

// check compares the OpenAPI schemas of both versions. It also sets Kept in the moves.
func (p *versionPair) check(original, version map[string]any) error {
	p.problems = sets.New[string]()
	expected, actual := parseSchema(original, ""), parseSchema(version, "")
	parents := map[*field][]*schema{}
	for n := range p.moves {
		m := &p.moves[n]
		from, to, err := expected.move(*m)
		if err != nil {
			return fmt.Errorf("%s has the move %s, but %w", p.version, m, err)
		}
		parents[&m.From], parents[&m.To] = from, to
	}
	// Only the last move shows which parents remain.
	for end, list := range parents {
		for end.Kept < len(list) && !list[end.Kept].isTransient {
			end.Kept++
		}
	}
	p.compare(expected, actual)
	if p.problems.Len() == 0 {
		p.checkPresence(parseSchema(original, ""), actual, p.original, p.version)
		p.checkPresence(actual, parseSchema(original, ""), p.version, p.original)
	}
	if p.problems.Len() > 0 {
		return errors.New(strings.Join(sets.List(p.problems), "\n"))
	}
	return nil
}

// compare reports the differences between the original schema after the moves, and the schema of
// the version.
func (p *versionPair) compare(expected, actual *schema) {
	const lost = "%s of %s is lost in %s: add the field there, or declare a move"
	for keyword := range sets.KeySet(expected.keywords).Union(sets.KeySet(actual.keywords)) {
		want, got := toJSON(expected.keywords[keyword]), toJSON(actual.keywords[keyword])
		switch {
		case want == got:
		case keyword == keywordRules && expected.containsMove: // the rules name the fields
		case keyword == keywordDefault && expected.isTransient && got == "{}":
			// This default only lets the defaults of the children apply.
		default:
			p.report("%s of %s has the %s %s, but %s of %s has %s: make them equal",
				expected.path, p.original, keyword, want, actual.path, p.version, got)
		}
	}
	for name, child := range expected.children {
		if actual.children[name] == nil {
			p.report(lost, child.describe(join(actual.path, name)), p.original, p.version)
		} else {
			p.compare(child, actual.children[name])
		}
	}
	for name, child := range actual.children {
		if expected.children[name] == nil {
			p.report(lost, child.path, p.version, p.original)
		}
	}
}

// describe returns the original path of s, and its path after the moves if that differs.
func (s *schema) describe(moved string) string {
	if s.path == moved {
		return moved
	}
	return s.path + " (moved to " + moved + ")"
}

// checkPresence reports each field of target that is required or has a default, but can be missing
// after a conversion from source. A conversion adds a parent only for a field that is present, so
// it is enough to convert the smallest object around each field.
func (p *versionPair) checkPresence(source, target *schema, from, to string) {
	moves := versionMoves{p.version: p.moves}
	var visit func(s *schema, path []string)
	visit = func(s *schema, path []string) {
		object := source.smallestValue(path)
		moves.convert(object, from, to)
		for _, missing := range target.missingFields(object) {
			p.report("%s of %s is required or has a default, but can be missing in %s: "+
				"require the field and its parents in both versions or in neither, and give the parents of a default the default {}",
				missing, to, from)
		}
		for name, child := range s.children {
			visit(child, append(slices.Clip(path), name))
		}
	}
	visit(source, nil)
}

// smallestValue returns an object that has the field at path, and the fields that are always set.
// Moves ignore types, so a list is represented by an object with the member "*".
func (s *schema) smallestValue(path []string) *value {
	members := map[string]*value{}
	for name, child := range s.children {
		if len(path) > 0 && name == path[0] {
			members[name] = child.smallestValue(path[1:])
		} else if child.isAlwaysSet() {
			members[name] = child.smallestValue(nil)
		}
	}
	return &value{members: members}
}

// missingFields returns the paths of the fields that should always be set, but that v lacks.
func (s *schema) missingFields(v *value) (missing []string) {
	for name, child := range s.children {
		if member := v.asObject()[name]; member != nil {
			missing = append(missing, child.missingFields(member)...)
		} else if child.isAlwaysSet() {
			missing = append(missing, child.path)
		}
	}
	return missing
}
