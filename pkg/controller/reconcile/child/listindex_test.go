package child_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
)

// longLists holds, for each kind of list, the format strings for item number i and for its entry in
// managedFields.
var longLists = map[string]struct{ apiVersion, item, owned string }{
	"keyed":           {"apps/v1", `{name: v%d}`, `'k:{"name":"v%d"}': {.: {}, f:name: {}}`},
	"omitted key":     {"apps/v1", `{port: 1%d}`, `'k:{"port":1%d,"protocol":"TCP"}': {.: {}, f:port: {}}`},
	"empty sublists":  {"apps/v1", `{name: v%d, env: []}`, `'k:{"name":"v%d"}': {.: {}, f:name: {}}`},
	"custom resource": {"example.com/v1", `{name: v%d}`, `'k:{"name":"v%d"}': {.: {}, f:name: {}}`},
	"set":             {"example.com/v1", `v%d`, `'v:"v%d"': {}`},
}

// idleApply returns a function that applies an up-to-date child with one of longLists.
func idleApply(t testing.TB, name string, length int) func() {
	var items, owned []string
	for i := range length {
		items = append(items, fmt.Sprintf(longLists[name].item, 100_000+i))
		owned = append(owned, fmt.Sprintf(longLists[name].owned, 100_000+i))
	}
	manifest := child.Unstructured(parseYAML(`{apiVersion: ` + longLists[name].apiVersion +
		`, kind: Example, metadata: {name: x}, spec: {list: [` + strings.Join(items, ", ") + `]}}`))
	cached, server := newInformer(), &scriptedServer{script: []call{{request: applyCreate}}}
	set := child.NewSetOn(ownerKind, noOwners(), cached, server.client, fieldManager)
	created, err := set.Apply(t.Context(), newOwner(), manifest)
	if err != nil {
		t.Fatal(err)
	}
	entry := ours(`{f:spec: {f:list: {` + strings.Join(owned, ", ") + `}}}`)
	if err := cached.GetIndexer().Add(changed(created, managedBy(entry))); err != nil {
		t.Fatal(err)
	}
	return func() {
		if _, err := set.Apply(t.Context(), newOwner(), manifest); err != nil { // the script allows no further request
			t.Fatal(err)
		}
	}
}

// Comparing an item with a path element allocates, so this test counts allocations instead of
// measuring time.
func TestIdleApplyIsLinearInTheLengthOfAList(t *testing.T) {
	if testing.Short() {
		t.Skip("applies lists with thousands of items")
	}
	for name := range longLists {
		t.Run(name, func(t *testing.T) {
			short := testing.AllocsPerRun(1, idleApply(t, name, 500))
			long := testing.AllocsPerRun(1, idleApply(t, name, 2000))
			if long > 6*short {
				t.Errorf("got %.0f allocations for 500 items and %.0f for 2,000, want about 4 times as many",
					short, long)
			}
		})
	}
}

func BenchmarkIdleApply(b *testing.B) {
	for name := range longLists {
		for _, length := range []int{1000, 10_000} {
			if name == "omitted key" {
				length = min(length, 7500) // Apply refuses the managedFields of 10,000 such items
			}
			b.Run(fmt.Sprint(name, "/", length), func(b *testing.B) {
				apply := idleApply(b, name, length)
				for b.Loop() {
					apply()
				}
			})
		}
	}
}
