package informer

import (
	"testing"
)

// A change that no watch has delivered, beside an object that is undecodable: one more list delivers it.
func TestMissedChange(t *testing.T) {
	bad, old := widget("bad", "b", 8, invalidSpec), widget("a", "u", 9, validSpec)
	for name, now := range map[string]func(n int) []string{
		"created":              func(int) []string { return []string{bad, old, widget("b", "v", 11, validSpec)} },
		"deleted":              func(int) []string { return []string{bad} },
		"deleted, undecodable": func(int) []string { return []string{old} },
		"changed all the time": func(n int) []string { return []string{bad, widget("a", "u", min(10+n, 14), validSpec)} },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := newAPI(t, func(n int) string {
				if n == 1 {
					return widgetList(10, bad, old)
				}
				return widgetList(14, now(n)...)
			})
			i := start[*Widget](t, a.config(), widgets, Options{})
			eventually(t, "sync", i.HasSynced)
			i.CheckConsistency()
			eventually(t, "the change", func() bool { return i.LastSyncResourceVersion() == "14" })
			if n := a.count(false); n != 4 { // twice the metadata
				t.Error(n, "lists")
			}
			eventually(t, "the next watch", func() bool { return a.count(true) == 2 })
			i.CheckConsistency() // nothing is missing any more
			eventually(t, "one more list", func() bool { return a.count(false) == 5 })
		})
	}
}
