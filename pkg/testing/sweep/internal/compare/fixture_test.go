package compare

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/yaml"
)

var present = time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)

// testRun simulates one run of a sweep. Each run has a different namespace, time and random value.
type testRun struct {
	*testing.T
	*Normalizer
	number int
}

func newTestRun(t *testing.T, number int) testRun {
	n := NewNormalizer(fmt.Sprint("sweep-run", number), present, "2026-01-01T09:00:00Z deadbeef")
	n.AddPort(fmt.Sprint(20000+number), "$PORT1")
	return testRun{t, n, number}
}

// objects parses YAML flow mappings without their braces. These variables differ between runs:
// $NAMESPACE, $PORT, $NOW, $UNIX, $RANDOM (five characters) and $UID1 to $UID9. An object without
// a UID gets one that depends on its position.
func (r testRun) objects(manifests ...string) (objects []*unstructured.Unstructured) {
	r.Helper()
	uid := func(n int) string { return fmt.Sprintf("%08d-0000-0000-0000-%012d", r.number, n) }
	now := present.Add(time.Duration(r.number) * time.Second)
	variables := []string{
		"$NAMESPACE", r.namespace, "$PORT", fmt.Sprint(20000 + r.number), "$RANDOM", fmt.Sprint("xk7p", r.number),
		"$NOW", now.Format(time.RFC3339), "$UNIX", fmt.Sprint(now.Unix()),
	}
	for n := 1; n <= 9; n++ {
		variables = append(variables, fmt.Sprint("$UID", n), uid(n))
	}
	for i, manifest := range manifests {
		o := &unstructured.Unstructured{}
		if err := yaml.Unmarshal([]byte("{apiVersion: v1, "+strings.NewReplacer(variables...).Replace(manifest)+"}"), o); err != nil {
			r.Fatal(err)
		}
		if o.GetUID() == "" {
			o.SetUID(types.UID(uid(i + 1)))
		}
		r.AddObject(o)
		objects = append(objects, o)
	}
	return objects
}

// state returns the state of objects. The controller writes the status of Foo/a only.
func (r testRun) state(manifests ...string) FieldValues {
	r.Helper()
	return NewFieldValues(Snapshot{Objects: r.objects(manifests...), WritesStatus: map[string]bool{"Foo/a": true}}, r.Normalizer, nil)
}

// baselineOf returns the baseline of three runs of one step, which all lead to the same manifests.
func baselineOf(t *testing.T, manifests ...string) *Baseline {
	t.Helper()
	var runs [][]Observation
	for number := 1; number <= 3; number++ {
		runs = append(runs, []Observation{{State: newTestRun(t, number).state(manifests...)}})
	}
	b, err := NewBaseline(runs, nil)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// foo returns the manifest of Foo/a with more fields.
func foo(fields string) string { return "kind: Foo, metadata: {name: a}, " + fields }

func describeAll(findings []Finding) (lines []string) {
	for _, f := range findings {
		lines = append(lines, f.Describe(strings.Clone))
	}
	return lines
}

func names(fields []Field) (lines []string) {
	for _, f := range fields {
		lines = append(lines, f.String())
	}
	return lines
}
