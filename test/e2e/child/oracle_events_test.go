package child

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// mention is one field in an Event with the reason FieldRemoved or FieldKept.
type mention struct{ reason, path, manager string }

var mentionPattern = regexp.MustCompile(`(\.\S+) \(set by field manager "([^"]+)"\)`)

// takeFieldEvents drains the recorder, and returns the Events about removed and kept fields.
func (r *run) takeFieldEvents() (events []string) {
	for len(r.events.Events) > 0 {
		if event := <-r.events.Events; strings.HasPrefix(strings.Fields(event)[1], "Field") {
			events = append(events, event)
		}
	}
	return events
}

// parseEvents returns the fields that events name. It returns an error unless each Event is a
// Warning that names existing fields, each with a field manager that had set it.
func (d *model) parseEvents(events []string) (mentions []mention, _ error) {
	paths := map[string]string{}
	for path := range d.has {
		paths[d.fieldPath(path).String()] = path
	}
	for _, event := range events {
		matches := mentionPattern.FindAllStringSubmatch(event, -1)
		if len(matches) == 0 || !strings.HasPrefix(event, "Warning ") {
			return nil, fmt.Errorf("got %q, want a Warning that names a field and its writer", event)
		}
		for _, match := range matches {
			m := mention{strings.Fields(event)[1], paths[match[1]], match[2]}
			if m.path == "" || len(d.byName[m.manager].within(m.path)) == 0 {
				return nil, fmt.Errorf("%s has not set %s, but got %q", m.manager, match[1], event)
			}
			mentions = append(mentions, m)
		}
	}
	return mentions, nil
}

// checkEvents checks that each shared field that was removed or kept has its Event, and that each
// Event has such a cause. removed holds what the takeover has removed, and after is the result.
func (d *model) checkEvents(events []string, removed pathSet, after object) finding {
	mentions, err := d.parseEvents(events)
	if err != nil {
		return finding{class: baseless, detail: err.Error()}
	}
	remains, leaves, kept := pathsOf(after.Object), leavesOf(after.Object), pathSet{}
	for _, path := range d.shared() {
		if remains[path] && !removed.covers(path) && staysSilently(path) == "" {
			kept[path] = true
		}
	}

	named := map[string]pathSet{"FieldRemoved": {}, "FieldKept": {}}
	for _, m := range mentions {
		// An excluded port can be an item that a plain apply removes too, with another writer's fields.
		isGoneAsAWhole := !remains[m.path] && (len(removed.within(m.path)) > 0 || d.excluded[m.path] != "")
		switch {
		case m.reason == "FieldRemoved" && (removed.covers(m.path) || isGoneAsAWhole):
		case m.reason == "FieldKept" && len(kept.within(m.path)) > 0:
		case m.reason == "FieldKept" && d.unrecorded[m.path] && remains[m.path] && !d.configured[m.path]:
		default:
			return finding{class: baseless, path: m.path, detail: fmt.Sprint(events)}
		}
		named[m.reason][m.path] = true
	}

	for _, path := range d.has.sorted() {
		// A removed field needs no Event if its default has the same value.
		isLost := removed.covers(path) && d.isTheirValue(path) && !reflect.DeepEqual(d.live[path], leaves[path])
		if (isLost && !named["FieldRemoved"].covers(path)) || (kept[path] && !named["FieldKept"].covers(path)) {
			return finding{class: silent, path: path, detail: fmt.Sprintf("kept: %t, Events: %v", kept[path], events)}
		}
	}
	return finding{}
}

// isTheirValue reports whether path is, or is inside, a value that another writer manages as a whole.
// A struct that the writer has left empty is no such value if we manage fields in it.
func (d *model) isTheirValue(path string) bool {
	return slices.ContainsFunc(prefixesOf(path), func(p string) bool {
		return d.theirs[p] && len(d.theirs.within(p)) == 1 && (p == path || !d.ours[path])
	})
}
