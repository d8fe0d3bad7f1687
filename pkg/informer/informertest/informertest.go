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
//     if a rule of an ancestor names it. The failure then says how to ask an API server.
//   - Each rule that it suggests is within the API server's cost limit for one rule. It does not add up the costs of all
//     rules in the CRD, whose limit is ten times as high.
//   - It takes every type but Kubernetes' own for one that you can add markers to.
//   - It knows nothing of webhooks and admission policies, or of objects that were stored under an earlier schema.
//   - It changes one field at a time, and does not see an allOf, anyOf, oneOf or not of the field's ancestors.
//   - It validates as Kubernetes 1.37 does. Versions before 1.36 ignore the formats int32 and float, so there such a field
//     also needs a Minimum and a Maximum.
package informertest

import (
	"path"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"
)

// CheckCRD fails the test if the CRD admits a value that the type of object cannot decode. Each field with such a value is
// one finding, and each finding is in exactly one failure:
//
//   - A value that a person may well write, such as "1d" for a metav1.Duration, comes first. Its failure has the field, the
//     value, the decode error and the markers that would refuse the value.
//   - Fields that admit only improbable values, such as 2147483648 for an IntOrString, share one failure for each kind of
//     value. It lists the fields and their markers.
//   - Fields inside a type of Kubernetes, such as a pod template, share one failure for each type. No marker can be added
//     there, so it has their number and the entries that make them known.
//
// The file is YAML or JSON, and may have other documents. The CRD is the one whose kind is the name of the Go type, or the
// Kind of object if that is set. If object has an APIVersion, only that version is checked, and the CRD must serve it.
// Otherwise all served versions are, because an object that is written in one is read in the others; or, if the CRD names
// a conversion webhook, only the version that the type's package is named after. Nothing else in object is read.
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
	isKnown := func(f finding) bool { return slices.ContainsFunc(known, f.isWithin) }
	for _, failure := range report(slices.DeleteFunc(slices.Clone(findings), isKnown)) {
		t.Errorf("%s", failure)
	}
	for _, field := range known {
		if !slices.ContainsFunc(findings, func(f finding) bool { return f.isWithin(field) }) {
			t.Errorf("%s is listed as known, but %T has no finding there: remove it from the list", field, object)
		}
	}
}

// check returns at most one finding for each field.
func check(file string, object runtime.Object) ([]finding, error) {
	goType, kind, err := typeAndKind(object)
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
			f.kindAndVersion = kind.Kind + " " + version.Name
			f.fromOtherVersion = len(versions) > 1 && version.Name != path.Base(goType.PkgPath())
			switch i := slices.IndexFunc(findings, func(other finding) bool { return other.field == f.field }); {
			case i < 0:
				findings = append(findings, f)
			case f.isPlausible() && !findings[i].isPlausible():
				findings[i] = f
			}
		}
	}
	return findings, nil
}

// finding is a value that is admitted and does not decode.
type finding struct {
	kindAndVersion   string // the kind and the version
	fromOtherVersion bool   // than the one that the Go type's package is named after, when several were checked
	field            string
	enclosing        kubernetesType

	value         any
	whyImprobable string // what makes the value improbable, if anything does
	reason        string
	fix           []string // markers, or a sentence if none would do

	unconfirmed bool
	valid       any                 // a value that is admitted and decodes, or nil if none was found
	objectWith  func(value any) any // returns a whole object that has a value in the field
}

func (f finding) isPlausible() bool { return f.whyImprobable == "" }

func (f finding) isWithin(field string) bool {
	rest, ok := strings.CutPrefix(f.field, field)
	return ok && (rest == "" || rest[0] == '.' || rest[0] == '[')
}
