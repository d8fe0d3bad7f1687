package child_test

import (
	"fmt"
	"runtime"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
)

// The configuration never changes here. A field manager loses a field when another writer changes or removes it.
func TestApplyWritesOnlyIfItHasLostAField(t *testing.T) {
	const (
		builtIn = "apps/v1"
		custom  = "example.com/v1"

		port80 = `'k:{"port":80,"protocol":"TCP"}'`
		port81 = `'k:{"port":81,"protocol":"TCP"}'`
		itemA  = `'k:{"name":"a"}'`
	)
	for name, test := range map[string]struct {
		apiVersion string
		spec       string
		owned      string // below f:spec
		cachedSpec string // if it differs from spec
		wantWrite  bool
	}{
		"all fields are owned": {
			apiVersion: builtIn, spec: `{a: 1, b: 2}`, owned: `{f:a: {}, f:b: {}}`,
		},
		"one field is lost": {
			apiVersion: builtIn, spec: `{a: 1, b: 2}`, owned: `{f:a: {}}`, wantWrite: true,
		},
		"a value is normalized": {
			apiVersion: builtIn, spec: `{cpu: 0.5}`, owned: `{f:cpu: {}}`, cachedSpec: `{cpu: 500m}`,
		},
		"another writer has added a field": {
			apiVersion: builtIn, spec: `{a: 1}`, owned: `{f:a: {}}`, cachedSpec: `{a: 1, b: 2}`,
		},
		"a Transform has dropped the spec of a built-in kind": {
			apiVersion: builtIn, spec: `{selector: {a: b}}`, owned: `{f:selector: {}}`, cachedSpec: `{}`,
		},
		"an atomic list is owned as a whole": {
			apiVersion: builtIn, spec: `{args: [a, b]}`, owned: `{f:args: {}}`,
		},
		"a list item omits a key that has a default": {
			apiVersion: builtIn,
			spec:       `{ports: [{port: 80}]}`,
			owned:      `{f:ports: {` + port80 + `: {.: {}, f:port: {}}}}`,
		},
		"a list item is lost": {
			apiVersion: builtIn,
			spec:       `{ports: [{port: 80}, {port: 81}]}`,
			owned:      `{f:ports: {` + port81 + `: {.: {}, f:port: {}}}}`,
			wantWrite:  true,
		},
		"a field of a list item is lost": {
			apiVersion: builtIn,
			spec:       `{ports: [{port: 80, name: http}]}`,
			owned:      `{f:ports: {` + port80 + `: {.: {}, f:port: {}}}}`,
			wantWrite:  true,
		},
		"all values of a set are owned": {
			apiVersion: custom, spec: `{tags: [a, b]}`, owned: `{f:tags: {'v:"a"': {}, 'v:"b"': {}}}`,
		},
		"a value of a set is lost": {
			apiVersion: custom,
			spec:       `{tags: [a, b]}`,
			owned:      `{f:tags: {'v:"a"': {}}}`,
			cachedSpec: `{tags: [a]}`,
			wantWrite:  true,
		},

		// In managedFields, an intact atomic map and an emptied free-form map look the same.
		"an atomic map has got a default": {
			apiVersion: custom,
			spec:       `{ref: {path: /}}`,
			owned:      `{f:ref: {}}`,
			cachedSpec: `{ref: {path: /, weight: 1}}`,
		},
		"a list item in an atomic map has got a default": {
			apiVersion: custom,
			spec:       `{ref: {to: [{path: /}]}}`,
			owned:      `{f:ref: {}}`,
			cachedSpec: `{ref: {to: [{path: /, weight: 1}]}}`,
		},
		"a null in an atomic map has got a default": {
			apiVersion: custom, spec: `{ref: {weight: null}}`, owned: `{f:ref: {}}`, cachedSpec: `{ref: {weight: 1}}`,
		},
		"a free-form list has got another item": {
			apiVersion: custom,
			spec:       `{values: {args: [a]}}`,
			owned:      `{f:values: {}}`,
			cachedSpec: `{values: {args: [a, b]}}`,
			wantWrite:  true,
		},
		"a free-form list has lost an item": {
			apiVersion: custom,
			spec:       `{values: {args: [a, b]}}`,
			owned:      `{f:values: {}}`,
			cachedSpec: `{values: {args: [a]}}`,
			wantWrite:  true,
		},
		"an empty free-form list has got an item": {
			apiVersion: custom,
			spec:       `{values: {args: []}}`,
			owned:      `{f:values: {}}`,
			cachedSpec: `{values: {args: [a]}}`,
			wantWrite:  true,
		},
		"an empty free-form string has got a value": {
			apiVersion: custom,
			spec:       `{values: {tag: ""}}`,
			owned:      `{f:values: {}}`,
			cachedSpec: `{values: {tag: one}}`,
			wantWrite:  true,
		},
		"a free-form map has been replaced by a string": {
			apiVersion: custom,
			spec:       `{values: {image: {}}}`,
			owned:      `{f:values: {}}`,
			cachedSpec: `{values: {image: one}}`,
			wantWrite:  true,
		},
		"a free-form map has lost its last key": {
			apiVersion: custom,
			spec:       `{values: {tag: one}}`,
			owned:      `{f:values: {}}`,
			cachedSpec: `{values: {}}`,
			wantWrite:  true,
		},
		"a free-form map in a list item has lost its last key": {
			apiVersion: custom,
			spec:       `{charts: [{name: a, values: {tag: one}}]}`,
			owned:      `{f:charts: {` + itemA + `: {.: {}, f:name: {}, f:values: {}}}}`,
			cachedSpec: `{charts: [{name: theirs, values: {tag: one}}, {name: a, values: {}}]}`,
			wantWrite:  true,
		},
	} {
		t.Run(name, func(t *testing.T) {
			manifest := `{apiVersion: ` + test.apiVersion + `, kind: Example, spec: ` + test.spec + `, status: {}}`
			cached := newChild(t, manifest, managedBy(ours(`{f:spec: `+test.owned+`}`)))
			if test.cachedSpec != "" {
				cached.Object["spec"] = parseYAML(test.cachedSpec)
			}
			child.NewTrimmer()(cached)
			var calls []call
			if test.wantWrite {
				calls = []call{{request: applyVersion7}}
			}
			set, server := newSet(t, calls, cached)

			_, err := set.Apply(t.Context(), newOwner(), parse(t, manifest))

			server.expectScriptDone(t)
			if err != nil {
				t.Errorf("got error %v, want none", err)
			}
		})
	}
}

func TestOnlyTheSetsOwnApplyCountsAsOwnership(t *testing.T) {
	for name, modify := range map[string]func(*metav1.ManagedFieldsEntry){
		"another manager": func(entry *metav1.ManagedFieldsEntry) { entry.Manager = "intruder" },
		"an update":       func(entry *metav1.ManagedFieldsEntry) { entry.Operation = metav1.ManagedFieldsOperationUpdate },
		"a subresource":   func(entry *metav1.ManagedFieldsEntry) { entry.Subresource = "scale" },
	} {
		t.Run(name, func(t *testing.T) {
			entry := ours(settingsFields)
			modify(&entry)
			set, server := newSet(t, []call{{request: applyVersion7}}, newChild(t, settings, managedBy(entry)))

			if _, err := set.Apply(t.Context(), newOwner(), parse(t, settings)); err != nil {
				t.Fatal(err)
			}

			server.expectScriptDone(t)
		})
	}
}

// Whoever can write a child chooses the number of its field managers.
func TestApplyAllocatesInProportionToTheFieldManagers(t *testing.T) {
	allocatedBytes := func(managers int) uint64 {
		var entries []metav1.ManagedFieldsEntry
		for n := range managers {
			entries = append(entries, theirs(fmt.Sprintf(`{f:data: {f:key-%d: {}}}`, n)))
		}
		set, _ := newSet(t, []call{{request: applyVersion7}}, newChild(t, settings, managedBy(entries...)))

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		if _, err := set.Apply(t.Context(), newOwner(), parse(t, settings)); err != nil {
			t.Fatal(err)
		}
		runtime.ReadMemStats(&after)
		return after.TotalAlloc - before.TotalAlloc
	}

	if few, many := allocatedBytes(500), allocatedBytes(5000); many > 20*few {
		t.Errorf("got %d bytes for 500 field managers and %d for 5,000, want at most 20 times as many", few, many)
	}
}
