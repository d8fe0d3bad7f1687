package sweep

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"k8s.io/apimachinery/pkg/util/sets"
)

// stateOf returns the state of objects of one API version, which are YAML flow mappings without their braces.
func stateOf(t *testing.T, namespace string, objects ...string) state {
	t.Helper()
	parsed, err := parseObjects("{apiVersion: v1, "+strings.Join(objects, "}\n---\n{apiVersion: v1, ")+"}", namespace)
	if err != nil {
		t.Fatal(err)
	}
	return newState(namespace, parsed, nil, map[string]bool{"Foo/a": true})
}

func TestStateOmitsWhatDiffersBetweenRuns(t *testing.T) {
	run := func(namespace string, n int, finalizers string) state {
		uid := fmt.Sprintf("%08d-0000-0000-0000-000000000000", n)
		return stateOf(t, namespace,
			fmt.Sprintf(`kind: Foo, metadata: {name: a, namespace: $NAMESPACE, uid: %s, generation: %d, finalizers: [%s]},
			  status: {observedGeneration: %[2]d, since: "2026-01-0%[2]dT00:00:00Z", pod: a-xxxx%[2]d, url: "a.$NAMESPACE.svc"}`,
				uid, n, finalizers),
			fmt.Sprintf(`kind: Pod, metadata: {name: a-xxxx%d, generateName: a-, uid: pod, ownerReferences: [{name: a, uid: %s}]},
			  status: {podIP: 10.0.0.%[1]d}`, n, uid),
			fmt.Sprintf(`kind: Job, metadata: {name: a-%08x, uid: job}`, n))
	}
	if got := differingFields(run("sweep-one", 1, "x, z"), run("sweep-two", 2, "z, x")); len(got) > 0 {
		t.Errorf("got the differences %q, want none", got)
	}
}

func TestLeftovers(t *testing.T) {
	const a, b = "kind: Pod, metadata: {name: a, uid: u1}", "kind: Pod, metadata: {name: b, uid: u2}"
	for name, test := range map[string]struct{ reference, got, want []string }{
		"one more object":  {[]string{a}, []string{a, b}, []string{"Pod/b"}},
		"one object less":  {[]string{a, b}, []string{a}, nil},
		"another object":   {[]string{a}, []string{b}, nil},
		"one more field":   {[]string{a}, []string{a + ", spec: {x: 1}"}, []string{"Pod/a .spec.x"}},
		"another value":    {[]string{a + ", spec: {x: 2}"}, []string{a + ", spec: {x: 1}"}, nil},
		"another kind too": {[]string{a}, []string{"kind: Job, metadata: {name: a, uid: u3}"}, []string{"Job/a"}},
	} {
		ref := &reference{outcomes: []outcome{{state: stateOf(t, "ns", test.reference...)}}}
		var got []string
		for _, d := range leftovers(ref.compareState(0, stateOf(t, "ns", test.got...))) {
			got = append(got, d.field.String())
		}
		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}
}

func TestIgnore(t *testing.T) {
	f := field{"Foo/a", ".status.conditions[Ready].message"}
	for pattern, want := range map[string]bool{
		"Foo/a": true, "Foo/*": true, ".status": true, ".status.conditions": true, "Foo/* .status.conditions[*].message": true,
		"Foo/": false, "Bar/*": false, ".stat": false, ".message": false, "Foo/b .status": false,
	} {
		list, err := newIgnoreList([]string{pattern})
		if got := list.has(f); err != nil || got != want {
			t.Errorf("%q: got %t, %v, want %t", pattern, got, err, want)
		}
	}
}

func TestValuesOfSecretsAreNotShown(t *testing.T) {
	d := difference{field: field{"Secret/a", ".data.pin"}, got: []string{"MQ=="}, want: []string{"Mg=="}}
	if got, want := d.describe(strings.Clone), "Secret/a .data.pin: got another value than without faults"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestRandomKeysAndValues(t *testing.T) {
	run := func(random, replicas string) state {
		return stateOf(t, "ns", fmt.Sprintf("kind: Foo, metadata: {name: a, uid: u1}, spec: {replicas: %s, password: %s},"+
			"status: {pods: [{name: web-%[2]s}]}", replicas, random))
	}
	ref := &reference{outcomes: []outcome{{state: run("xx", "1")}}, varying: sets.New[field](), optional: sets.New[field]()}
	if err := ref.merge(ref.outcomes[0], outcome{state: run("yy", "1")}); err != nil {
		t.Fatal(err)
	}
	if got := ref.compareState(0, run("zz", "2")); len(got) != 1 || got[0].path != ".spec.replicas" {
		t.Errorf("another run: got %v, want a difference in the replicas alone", got)
	}
	if got := ref.regenerated(run("zz", "1"), run("ww", "1")); len(got) != 1 || got[0].path != ".spec.password" {
		t.Errorf("after a restart: got %v, want a difference in the password alone", got)
	}
}
