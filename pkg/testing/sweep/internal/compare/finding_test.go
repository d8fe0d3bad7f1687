package compare

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
)

func TestIgnoreList(t *testing.T) {
	message, creations := Field{"Foo/a", ".status.conditions[Ready].message"}, Field{"Foo/a", Creations}
	for _, test := range []struct {
		entry string
		field Field
		want  bool
	}{
		{"Foo/a", message, true}, {"Foo/*", message, true}, {".status", message, true}, {".status.conditions", message, true},
		{"Foo/* .status.conditions[*].message", message, true},
		{"Foo/", message, false}, {"Bar/*", message, false}, {".stat", message, false}, {".message", message, false},
		{"Foo/b .status", message, false}, {"Foo/a (creations)", message, false},
		{"Foo/a (creations)", creations, true}, {"Foo/a (*)", creations, true}, {"(creations)", creations, true},
		{"Foo/a (creations)", Field{Object: "Foo/a"}, false}, {"Foo/a (deletions)", creations, false},
		{".spec.env", Field{"Foo/a", ".spec.env(order)"}, true},
	} {
		list, err := ParseIgnoreList([]string{test.entry})
		if got := list.Matches(test.field); err != nil || got != test.want {
			t.Errorf("%q for %s: got %t, %v, want %t", test.entry, test.field, got, err, test.want)
		}
	}
}

func TestOnlyValuesAreRedacted(t *testing.T) {
	redact := strings.NewReplacer("example", Hidden).Replace
	field := Field{"Foo/example", ".metadata.annotations.example.com/createdAt"}
	const prefix = "Foo/example .metadata.annotations.example.com/createdAt: "
	for want, f := range map[string]Finding{
		prefix + `got "<hidden>", expected none`: {Field: field, Got: []string{`"example"`}},
		prefix + `.example is "<hidden>"`: {
			Kind:    Failed,
			Field:   field,
			Message: ".example is",
			Detail:  `"example"`,
		},
		"Secret/a .data.pin: got <hidden>, expected none": {
			Field: Field{"Secret/a", ".data.pin"},
			Got:   []string{`"1"`},
		},
	} {
		if got := f.Describe(redact); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

// findingsIn returns a finding for each word, which has the form Object.path or Object.
func findingsIn(words string) (findings []Finding) {
	for word := range strings.FieldsSeq(words) {
		object, path, _ := strings.Cut(word, ".")
		findings = append(findings, Finding{Field: Field{object, path}})
	}
	return findings
}

func TestGroup(t *testing.T) {
	for _, test := range []struct {
		reason string
		runs   []string
		want   [][]int
	}{
		{"runs with the same findings", []string{"A.x B", "A.x B"}, [][]int{{0, 1}}},
		{"a bug whose findings vary", []string{"A B C", "A B C D", "B C D E F"}, [][]int{{0, 1, 2}}},
		{"a bug that strikes more often", []string{"A.x[1]", "A.x[1] A.x[2] A.x[3]"}, [][]int{{0, 1}}},
		{"a later bug with one finding of an earlier bug", []string{"A B C", "A B C D", "B", "B"}, [][]int{{0, 1}, {2, 3}}},
		{"an earlier bug with one finding of a later bug", []string{"B", "A B C"}, [][]int{{0}, {1}}},
		{"two bugs whose runs share a field", []string{"S.ready A", "S.ready B", "S.ready B"}, [][]int{{0}, {1, 2}}},
		{"two fields of one object", []string{"A.x", "A.y"}, [][]int{{0}, {1}}},
		{"a run with two known bugs joins nothing together", []string{"A B", "C", "A B C"}, [][]int{{0, 2}, {1}}},
	} {
		var runs [][]Finding
		for _, run := range test.runs {
			runs = append(runs, findingsIn(run))
		}

		var got [][]int
		for _, cause := range Group(runs) {
			got = append(got, cause.Runs)
		}

		if diff := cmp.Diff(test.want, got); diff != "" {
			t.Errorf("%s (-want +got):\n%s", test.reason, diff)
		}
	}
}

func TestCauseHoldsEachFindingOnce(t *testing.T) {
	got := Group([][]Finding{findingsIn("A B"), findingsIn("A B C"), findingsIn("A B C")})[0].New

	if diff := cmp.Diff([][]Finding{findingsIn("A B"), findingsIn("C"), {}}, got); diff != "" {
		t.Errorf("the new findings of each run (-want +got):\n%s", diff)
	}
}

func TestConditionTakesOneLine(t *testing.T) {
	baseline := baselineOf(t, foo("status: {conditions: [{type: Ready, status: 'True', reason: Up}]}"))
	state := newTestRun(t, 4).state(
		foo(`status: {conditions: [{type: Ready, status: 'False', reason: Down}, {type: Bad, status: 'True'}]}`))

	got := describeAll(MergeConditions(baseline.CompareState(0, state)))

	want := []string{
		`Foo/a .status.conditions[Bad]: got type="Bad" status="True", expected none`,
		`Foo/a .status.conditions[Ready]: got status="False" reason="Down", expected status="True" reason="Up"`,
	}
	if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("the findings (-want +got):\n%s", diff)
	}
}

func TestMissingAndSurplusObjectAreTwoCauses(t *testing.T) {
	pod, one := Field{Object: "Pod/a"}, []string{""}

	if got := Group([][]Finding{{{Field: pod, Got: one}}, {{Field: pod, Want: one}}}); len(got) != 2 {
		t.Errorf("got %d causes, want 2", len(got))
	}
}

func TestWithoutNondeterminism(t *testing.T) {
	invariant := Finding{Kind: Failed, Field: Field{Object: "the invariant"}}

	phase := func(value string) Finding { return Finding{Field: Field{"C", "phase"}, Got: []string{value}} }

	got := WithoutNondeterminism(append(findingsIn("A B.x"), invariant, phase("Failed")),
		append(findingsIn("A B.y"), invariant, phase("Pending")))

	if diff := cmp.Diff(append(findingsIn("B.x"), invariant, phase("Failed")), got); diff != "" {
		t.Errorf("only A has also occurred without a fault, and depends on the baseline (-want +got):\n%s", diff)
	}
}
