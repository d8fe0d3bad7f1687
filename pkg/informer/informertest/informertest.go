// Package informertest finds the values that a CustomResourceDefinition admits and its Go type cannot decode.
//
// One stored object with such a value stops every informer of client-go for that resource. The informers of package
// informer survive it, but cannot reconcile it. [CheckCRD] finds the field in a unit test, without a cluster:
//
//	func TestCRD(t *testing.T) {
//		informertest.CheckCRD(t, "../../config/crd/bases/example.com_backups.yaml", &v1.Backup{})
//	}
//
// For each field it tries common mistakes, the bounds and the enum of the schema, and strings that match the pattern.
// The API server's validator, from k8s.io/kube-openapi, decides whether a value is admitted, and the informers' decoder
// whether it decodes. That decoder agrees with client-go's, except that it refuses a Quantity that takes hours to parse.
// Every run tries the same values.
//
// # Limits
//
//   - It searches, and proves nothing: it can miss the one string that a type's own UnmarshalJSON refuses.
//   - It evaluates no CEL rules but those that it suggests. A finding is "unconfirmed" if the field has another rule, or
//     if a rule of an ancestor names it. Try the value with "kubectl apply --dry-run=server", and list the field as known
//     if it is refused.
//   - It knows nothing of webhooks and admission policies, or of objects that were stored under an earlier schema.
//   - It changes one field at a time, and does not see an allOf, anyOf, oneOf or not of the field's ancestors.
//   - It validates as Kubernetes 1.37 does. Versions before 1.36 ignore the formats int32 and float, so there such a field
//     also needs a Minimum and a Maximum.
package informertest

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
)

// CheckCRD fails the test once for each field in which the CRD admits a value that the type of object cannot decode. The
// failure has the field, such a value, the decode error and the validation that would refuse the value.
//
// The file is YAML or JSON, and may have other documents. The CRD is the one whose kind is the name of the Go type. All
// its served versions are checked, because an object that is written in one is read in the others. If a webhook converts
// them, only the version that the type's package is named after is checked. Where those names do not fit, set Kind and
// APIVersion in object. Nothing else in it is read.
//
// The known fields do not fail the test. They are written as in the failures, such as "spec.steps[*].timeout", where [*]
// is any item of a list or value of a map. An entry covers the fields below it too, so "status" covers the whole status.
// An entry without a finding fails the test, so that it cannot hide a later one.
//
// A file that cannot be read, or has no CRD for the type, fails the test with one error. CheckCRD never stops the test,
// and is safe to call from parallel tests.
func CheckCRD(t testing.TB, file string, object runtime.Object, known ...string) {
	t.Helper()
	findings, err := check(file, object)
	if err != nil {
		t.Errorf("check %s against %T: %v", file, object, err)
		return
	}
	for _, f := range findings {
		if !slices.ContainsFunc(known, f.isWithin) {
			t.Errorf("%s", f)
		}
	}
	for _, field := range known {
		if !slices.ContainsFunc(findings, func(f finding) bool { return f.isWithin(field) }) {
			t.Errorf("%s is listed as known, but %T has no finding there: remove it from the list", field, object)
		}
	}
}

// check returns at most one finding for each field.
func check(file string, object runtime.Object) ([]finding, error) {
	goType, kind, err := identify(object)
	if err != nil {
		return nil, err
	}
	crd, err := readCRD(file, kind.GroupKind())
	if err != nil {
		return nil, err
	}
	versions, err := crd.versionsFor(goType, kind)
	if err != nil {
		return nil, err
	}
	var findings []finding
	for _, version := range versions {
		s := search{goType: goType, names: jsonNames(goType), apiVersion: crd.Group + "/" + version.Name, kind: kind.Kind}
		found, err := s.run(version.Schema.OpenAPIV3Schema)
		if err != nil {
			return nil, err
		}
		for _, f := range found {
			if !slices.ContainsFunc(findings, func(other finding) bool { return other.field == f.field }) {
				f.schema = kind.Kind + " " + version.Name
				findings = append(findings, f)
			}
		}
	}
	return findings, nil
}

// finding is a value that is admitted and does not decode.
type finding struct {
	schema      string // the kind and the version
	field       string
	value       any
	object      any // the whole object, with the value in it
	reason      string
	fix         []string // markers, or a sentence if none would do
	unconfirmed bool
}

func (f finding) isWithin(field string) bool {
	rest, ok := strings.CutPrefix(f.field, field)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}

func (f finding) String() string {
	text := fmt.Sprintf("%s: %s admits %s, which does not decode: %s", f.field, f.schema, toJSON(f.value), f.reason)
	if f.unconfirmed {
		text += "\nunconfirmed: a CEL rule may refuse it. If it does in a dry run of an object like this, list the field as known:\n\t" +
			string(toJSON(f.object))
	}
	return text + "\nto refuse it:\n\t" + strings.Join(f.fix, "\n\t")
}
