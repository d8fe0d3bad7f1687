package listindex

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"k8s.io/apimachinery/pkg/util/yaml"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"
)

var seed = flag.Uint64("seed", 1, "the seed of the tests with random input")

// newOwned returns the set of the given path elements, which are written as in managedFields.
func newOwned(t *testing.T, elements ...string) *fieldpath.Set {
	t.Helper()
	owned := fieldpath.NewSet()
	for _, text := range elements {
		element, err := fieldpath.DeserializePathElement(text)
		if err != nil {
			t.Fatal(err)
		}
		owned.Members.Insert(element)
	}
	return owned
}

func TestFind(t *testing.T) {
	const sctp, tcp = `k:{"port":80,"protocol":"SCTP"}`, `k:{"port":80,"protocol":"TCP"}`
	for name, test := range map[string]struct {
		owned []string
		items string
		want  []string // "" if the item matches nothing
	}{
		"a key":                  {[]string{`k:{"name":"a"}`}, `[{name: b}, {name: a, image: x}]`, []string{"", `k:{"name":"a"}`}},
		"a set":                  {[]string{`v:1`, `v:"2"`}, `[1, "1", 2, "2"]`, []string{`v:1`, "", "", `v:"2"`}},
		"a large integer":        {[]string{`v:9007199254740993`}, `[9007199254740993]`, []string{`v:9007199254740992`}},
		"an omitted key field":   {[]string{tcp}, `[{port: 80}, {port: 81}]`, []string{tcp, ""}},
		"a claimed element":      {[]string{sctp, tcp}, `[{port: 80}, {port: 80, protocol: SCTP}]`, []string{tcp, sctp}},
		"only a claimed element": {[]string{sctp}, `[{port: 80}, {port: 80, protocol: SCTP}]`, []string{"", sctp}},
		"no list elements":       {[]string{`f:a`, `i:0`}, `[a, {a: 1}]`, []string{"", ""}},
	} {
		t.Run(name, func(t *testing.T) {
			var items []any
			if err := yaml.Unmarshal([]byte(test.items), &items); err != nil {
				t.Fatal(err)
			}
			matcher := Cache{}.NewMatcher(newOwned(t, test.owned...), items)
			for i, item := range items {
				got := ""
				if element := matcher.Find(item); element != nil {
					got, _ = fieldpath.SerializePathElement(*element) // cannot fail: it was deserialized
				}
				if got != test.want[i] {
					t.Errorf("%v: got %q, want %q", item, got, test.want[i])
				}
			}
		})
	}
}

// Several lists share one index, and all their Matchers are created before the first lookup. No
// Matcher may affect another.
func TestFindAgreesWithALinearSearch(t *testing.T) {
	t.Logf("-seed %d", *seed)
	random := rand.New(rand.NewPCG(*seed, 0))
	for range 20 {
		keyFields, values := 2+random.IntN(3), 1+random.Int64N(12)
		owned := fieldpath.NewSet()
		for range 1 + random.IntN(300) {
			var key []any
			for field := range keyFields {
				key = append(key, fmt.Sprint(field), random.Int64N(values))
			}
			owned.Members.Insert(fieldpath.KeyElementByFields(key...))
		}
		cache := Cache{}
		lists := make([][]any, 1+random.IntN(4))
		var matchers []Matcher
		for i := range lists {
			for range random.IntN(60) {
				item := map[string]any{}
				for range random.IntN(3 * keyFields) {
					item[fmt.Sprint(random.IntN(keyFields))] = random.Int64N(values)
				}
				lists[i] = append(lists[i], item)
			}
			matchers = append(matchers, cache.NewMatcher(owned, lists[i]))
		}

		for i, items := range lists {
			for _, item := range items {
				if got, want := matchers[i].Find(item), search(owned, items, item); fmt.Sprint(got) != fmt.Sprint(want) {
					t.Fatalf("%v in %v: got %v, want %v", item, items, got, want)
				}
			}
		}
	}
}

// search implements the rule of the package comment without an index. The items have only key fields.
func search(owned *fieldpath.Set, items []any, item any) *fieldpath.PathElement {
	for element := range owned.Members.All() {
		agrees := func(item any) bool {
			for _, field := range *element.Key {
				if value, isSet := item.(map[string]any)[field.Name]; isSet && value != field.Value.Unstructured() {
					return false
				}
			}
			return true
		}
		claims := func(item any) bool { return len(item.(map[string]any)) == len(*element.Key) && agrees(item) }
		if claims(item) || (agrees(item) && !slices.ContainsFunc(items, claims)) {
			return &element
		}
	}
	return nil
}
