package compare

import (
	"encoding/base64"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

// In each case, a fourth run has the same manifests as the baseline runs. Nothing may differ, and
// everything has to be compared.
func TestWhatIsTheSameInAllRuns(t *testing.T) {
	for reason, manifests := range map[string][]string{
		"the namespace":          {foo("spec: {url: web.$NAMESPACE.svc}")},
		"a port":                 {foo("spec: {url: 'http://127.0.0.1:$PORT/', port: $PORT}")},
		"the current time":       {foo("status: {since: '$NOW', unix: $UNIX, message: 'at $NOW or $UNIX'}")},
		"the UID of an object":   {foo("spec: {}"), "kind: Pod, metadata: {name: b, ownerReferences: [{name: a, uid: $UID1}]}"},
		"a UID in a name":        {foo("spec: {secret: a-$UID1}"), "kind: Secret, metadata: {name: a-$UID1}"},
		"a hash in a name":       {"kind: Job, metadata: {name: a-$UNIX}"},
		"a generated name":       {"kind: Pod, metadata: {name: a-$RANDOM, generateName: a-}", foo("status: {pods: [{name: a-$RANDOM}]}")},
		"another owner's status": {"kind: Pod, metadata: {name: b}, status: {podIP: $RANDOM}"},
		"a generated name that other objects reuse": {
			"kind: Pod, metadata: {name: web-$RANDOM, generateName: web-}",
			"kind: Service, metadata: {name: web-$RANDOM}, spec: {selector: {pod: web-$RANDOM}}",
			"kind: PersistentVolumeClaim, metadata: {name: data-web-$RANDOM}",
		},
	} {
		b := baselineOf(t, manifests...)

		findings := b.CompareState(0, newTestRun(t, 4).state(manifests...))

		if len(findings)+len(b.NotCompared()) > 0 {
			t.Errorf("%s: got the findings %q, and %q not compared, want none",
				reason, describeAll(findings), b.NotCompared())
		}
	}
}

func TestCompareState(t *testing.T) {
	const a, b = "{name: a, value: x}", "{name: b, value: z}"
	for _, test := range []struct {
		reason, baseline, got string
		want                  []string
	}{
		{
			reason:   "a number with ten digits is not a time",
			baseline: "spec: {v: 1073741824}",
			got:      "spec: {v: 2147483648}",
			want:     []string{"Foo/a .spec.v: got 2147483648, expected 1073741824"},
		},
		{
			reason:   "a time far from the present",
			baseline: "spec: {v: '2030-01-01T00:00:00Z'}",
			got:      "spec: {v: '2031-01-01T00:00:00Z'}",
			want:     []string{`Foo/a .spec.v: got "2031-01-01T00:00:00Z", expected "2030-01-01T00:00:00Z"`},
		},
		{
			reason:   "a time that the scenario has set",
			baseline: "spec: {v: '2026-01-01T09:00:00Z'}",
			got:      "spec: {v: '$NOW'}",
			want:     []string{`Foo/a .spec.v: got "<time>", expected "2026-01-01T09:00:00Z"`},
		},
		{
			reason:   "a UUID of no object",
			baseline: "spec: {v: aaaaaaaa-0000-0000-0000-000000000000}",
			got:      "spec: {v: $UID1}",
			want:     []string{`Foo/a .spec.v: got "<UID of Foo/a>", expected "aaaaaaaa-0000-0000-0000-000000000000"`},
		},
		{
			reason:   "a string is not a number",
			baseline: "spec: {v: 1}",
			got:      "spec: {v: '1'}",
			want:     []string{`Foo/a .spec.v: got "1", expected 1`},
		},
		{reason: "an empty rule allows all", baseline: "spec: {x: 1}", got: "spec: {x: 1, ingress: [{}]}",
			want: []string{"Foo/a .spec.ingress[0]: got {}, expected none"}},
		{reason: "an empty selector selects all", baseline: "spec: {x: 1, selector: {}}", got: "spec: {x: 1}",
			want: []string{"Foo/a .spec.selector: got none, expected {}"}},
		{
			reason:   "an empty list",
			baseline: "spec: {x: 1}",
			got:      "spec: {x: 1, list: []}",
			want:     []string{"Foo/a .spec.list: got [], expected none"},
		},
		{
			reason:   "a map that gets its first key",
			baseline: "spec: {}",
			got:      "spec: {x: 1}",
			want:     []string{"Foo/a .spec.x: got 1, expected none"},
		},
		{reason: "null is the same as absent", baseline: "spec: {x: 1}", got: "spec: {x: 1, z: null}", want: nil},
		{
			reason:   "the order of named items",
			baseline: "spec: {env: [" + a + "," + b + "]}",
			got:      "spec: {env: [" + b + "," + a + "]}",
			want:     []string{"Foo/a .spec.env(order): got b, a, expected a, b"},
		},
		{
			reason:   "one more named item shifts no other",
			baseline: "spec: {env: [" + a + "," + b + "]}",
			got:      "spec: {env: [{name: c}," + a + "," + b + "]}",
			want:     []string{`Foo/a .spec.env[c].name: got "c", expected none`},
		},
		{
			reason:   "items with the same name",
			baseline: "spec: {m: [{name: a, p: 1}, {name: a, p: 2}]}",
			got:      "spec: {m: [{name: a, p: 2}, {name: a, p: 2}]}",
			want:     []string{"Foo/a .spec.m[0].p: got 2, expected 1"},
		},
		{
			reason:   "the order of conditions",
			baseline: "status: {conditions: [{type: A}, {type: B}]}",
			got:      "status: {conditions: [{type: B}, {type: A}]}",
			want:     nil,
		},
		{
			reason:   "a field that only begins with status",
			baseline: "statusCode: 1",
			got:      "statusCode: 2",
			want:     []string{"Foo/a .statusCode: got 2, expected 1"},
		},
		{reason: "a random value", baseline: "spec: {password: $RANDOM}", got: "spec: {password: other}", want: nil},
		{reason: "a random value that is missing", baseline: "spec: {x: 1, password: $RANDOM}", got: "spec: {x: 1}",
			want: []string{`Foo/a .spec.password: got none, expected "xk7p1"`}},
		{
			reason:   "a random key",
			baseline: "spec: {$RANDOM: a, stable: b}",
			got:      "spec: {$RANDOM: a, stable: b}",
			want:     nil,
		},
		{
			reason:   "a stable key beside a random one",
			baseline: "spec: {$RANDOM: a, stable: b}",
			got:      "spec: {$RANDOM: a, stable: c}",
			want:     []string{`Foo/a .spec.stable: got "c", expected "b"`},
		},
	} {
		got := baselineOf(t, foo(test.baseline)).CompareState(0, newTestRun(t, 4).state(foo(test.got)))

		if diff := cmp.Diff(test.want, describeAll(got)); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.reason, diff)
		}
	}
}

func TestCompareObjects(t *testing.T) {
	const first, second = "kind: Pod, metadata: {name: a-xxxxx, generateName: a-}", "kind: Pod, metadata: {name: a-zzzzz, generateName: a-}"
	const outdated = "kind: Foo, metadata: {name: a, generation: 3}, status: {observedGeneration: 2}"
	const current = "kind: Foo, metadata: {name: a, generation: 2}, status: {observedGeneration: 2}"
	for _, test := range []struct{ baseline, got, want []string }{
		{[]string{first}, []string{first, second}, []string{"Pod/a-*: 2 exist, expected 1"}},
		{[]string{first}, nil, []string{"Pod/a-*: is missing"}},
		{nil, []string{first}, []string{"Pod/a-*: exists, but is not expected"}},
		{[]string{"kind: Pod, metadata: {name: a-deadbeef}"}, []string{"kind: Pod, metadata: {name: a-deadbeef00}"},
			[]string{"Pod/a-*: exists, but is not expected", "Pod/a-deadbeef: is missing"}},
		{[]string{first + ", rules: [{a: 1}]", second}, []string{first + ", rules: [{a: 1}]", second + ", rules: [{}]"},
			[]string{"Pod/a-* .rules[0]: got {}, expected none"}},
		{[]string{current}, []string{outdated}, []string{"Foo/a .status.observedGeneration: got <outdated>, expected <current>"}},
	} {
		got := baselineOf(t, test.baseline...).CompareState(0, newTestRun(t, 4).state(test.got...))

		if diff := cmp.Diff(test.want, describeAll(got)); diff != "" {
			t.Errorf("%q (-want +got):\n%s", test.got, diff)
		}
	}
}

func TestRecreatedPodKeepsItsGeneratedName(t *testing.T) {
	r := newTestRun(t, 1)
	deleted := r.objects("kind: Pod, metadata: {name: web-5p9r2, generateName: web-, uid: $UID1}")[0]
	r.SetDeleted(deleted, true)
	got := []string{r.Text("web-5p9r2")}

	recreated := r.objects("kind: Pod, metadata: {name: web-5p9r2, uid: $UID2}")[0]
	r.SetDeleted(recreated, false)

	got = append(got, r.Text("web-5p9r2"), r.NameOf(recreated), r.Text(string(deleted.GetUID())), r.Text(string(recreated.GetUID())))
	want := []string{"<deleted web-*>", "web-*", "Pod/web-*", "<UID of deleted Pod/web-*>", "<UID of Pod/web-*>"}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("a reference before and after, the name, and the two UIDs (-want +got):\n%s", diff)
	}
}

func TestSecretWithTheNamespaceIsCompared(t *testing.T) {
	stateOf := func(number int, user string) FieldValues {
		r := newTestRun(t, number)
		url := base64.StdEncoding.EncodeToString([]byte(user + "@db." + r.namespace))
		return r.state("kind: Secret, metadata: {name: a}, data: {url: '" + url + "'}")
	}
	b, err := NewBaseline([][]Observation{{{State: stateOf(1, "new")}}, {{State: stateOf(2, "new")}}}, nil)
	if err != nil {
		t.Fatal(err)
	}

	got := describeAll(append(b.CompareState(0, stateOf(3, "new")), b.CompareState(0, stateOf(4, "old"))...))

	if diff := cmp.Diff([]string{"Secret/a .data.url: differs from the expected value"}, got); diff != "" {
		t.Errorf("a run with the right value and one with the old value (-want +got):\n%s", diff)
	}
}

func TestRandomFieldsAreListedAndMustSurviveARestart(t *testing.T) {
	manifest := foo("spec: {replicas: 1, password: $RANDOM}, status: {pods: [{name: web-$RANDOM}]}")
	b := baselineOf(t, manifest)

	if diff := cmp.Diff([]string{"Foo/a .spec.password", "Foo/a .status.pods[*].name"}, names(b.NotCompared())); diff != "" {
		t.Errorf("the fields that are not compared (-want +got):\n%s", diff)
	}
	got := b.CompareRestart(newTestRun(t, 4).state(manifest), newTestRun(t, 5).state(manifest))
	if diff := cmp.Diff([]string{"Foo/a .spec.password: changed when the controller restarted"}, describeAll(got)); diff != "" {
		t.Errorf("after a restart (-want +got):\n%s", diff)
	}
}

func TestBaselineRunsMustHaveTheSameObjects(t *testing.T) {
	runs := [][]Observation{{{State: newTestRun(t, 1).state(foo("spec: {}"))}}, {{State: FieldValues{}}}}
	ignore, _ := ParseIgnoreList([]string{"Foo/a"})

	_, err := NewBaseline(runs, nil)
	_, errIfIgnored := NewBaseline(runs, ignore)

	if err == nil || !strings.Contains(err.Error(), "after step 1: the number of Foo/a objects is 1 in one") || errIfIgnored != nil {
		t.Errorf("got %v, and %v if the object is ignored, want an error that names it, and nil", err, errIfIgnored)
	}
}

func TestCompareCounts(t *testing.T) {
	created, deleted := Field{"Secret/a", Creations}, Field{"Secret/a", Deletions}
	b, err := NewBaseline([][]Observation{{{Counts: map[Field]int{created: 1}}}, {{Counts: map[Field]int{created: 2}}}}, nil)
	if err != nil {
		t.Fatal(err)
	}

	got := describeAll(b.CompareCounts(0, map[Field]int{created: 2, deleted: 1}))

	if diff := cmp.Diff([]string{"Secret/a (deletions): got 1, expected 0"}, got); diff != "" {
		t.Errorf("only what has happened more often than in any baseline run (-want +got):\n%s", diff)
	}
}

func TestFilterSkippedStep(t *testing.T) {
	const a, b = "kind: Pod, metadata: {name: a}", "kind: Pod, metadata: {name: b}"
	for _, test := range []struct {
		reason                string
		baseline, got, missed []string // missed is the state of the run that skipped the step.
		want                  []string
	}{
		{reason: "one more object is left over", baseline: []string{a}, got: []string{a, b}, want: []string{"Pod/b"}},
		{reason: "one object less is history", baseline: []string{a, b}, got: []string{a}, want: nil},
		{reason: "another object is history", baseline: []string{a}, got: []string{b}, want: nil},
		{
			reason:   "an object of another kind is left over",
			baseline: []string{a},
			got:      []string{"kind: Job, metadata: {name: a}"},
			want:     []string{"Job/a"},
		},
		{
			reason:   "one more field is left over",
			baseline: []string{a},
			got:      []string{a + ", spec: {x: 1}"},
			want:     []string{"Pod/a .spec.x"},
		},
		{
			reason:   "another value is history",
			baseline: []string{a + ", x: 2"},
			got:      []string{a + ", x: 1"},
			missed:   []string{a + ", x: 0"},
			want:     nil,
		},
		{
			reason:   "a value that missing the step leaves right",
			baseline: []string{a + ", x: 2"},
			got:      []string{a + ", x: 1"},
			missed:   []string{a + ", x: 2"},
			want:     []string{"Pod/a .x"},
		},
	} {
		baseline, skipped := baselineOf(t, test.baseline...), SkippedStep{}
		if test.missed != nil {
			skipped.States = map[int]FieldValues{0: newTestRun(t, 4).state(test.missed...)}
		}
		findings := baseline.CompareState(0, newTestRun(t, 5).state(test.got...))

		kept, causedBySkip := baseline.FilterSkippedStep(0, findings, skipped)

		var got []string
		for _, f := range kept {
			got = append(got, f.Field.String())
		}
		if diff := cmp.Diff(test.want, got); diff != "" || len(kept)+len(causedBySkip) != len(findings) {
			t.Errorf("%s: got %q as caused by the skipped step, and the findings (-want +got):\n%s",
				test.reason, causedBySkip, diff)
		}
	}
}
