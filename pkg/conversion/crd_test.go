package conversion

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// configure returns a CRD whose two versions have the given schemas for the spec.
func configure(t *testing.T, moves, v1, v2 string) (*unstructured.Unstructured, error) {
	t.Helper()
	crd := &unstructured.Unstructured{}
	if err := yaml.Unmarshal(fmt.Appendf(nil, `{kind: CustomResourceDefinition, metadata: {name: sites.example.com}, spec: {versions: [
		{name: v1, schema: {openAPIV3Schema: {properties: {spec: %s}}}},
		{name: v2, schema: {openAPIV3Schema: {properties: {spec: %s}}}}]}}`, v1, v2), &crd.Object); err != nil {
		t.Fatal(err)
	}
	if moves != "" {
		crd.SetAnnotations(map[string]string{AnnotationPrefix + "v2": moves})
	}
	return crd, Configure(crd, types.NamespacedName{Namespace: "shop", Name: "conversion"})
}

// object returns the schema of an object with the given properties and further keywords.
func object(properties string, keywords ...string) string {
	return fmt.Sprintf("{%s}", strings.Join(append(keywords, "type: object", "properties: {"+properties+"}"), ", "))
}

func TestConfigureNamesEachMistake(t *testing.T) {
	const a, b, c, d = "a: {type: string}", "b: {type: string}", "c: {type: string}", "d: {type: string}"
	const defaulted = ": {type: string, default: x}"
	list := func(key string) string {
		return object(fmt.Sprintf("l: {type: array, x-kubernetes-list-map-keys: [%s], items: %s}", key, object(key+": {type: string}")))
	}
	for name, test := range map[string]struct{ moves, v1, v2, want string }{
		"equal versions":    {"", object(a), object(a, "description: other"), ""},
		"rename":            {"spec.a:spec.b", object(a), object(b), ""},
		"swap":              {"spec.a:spec.x,spec.b:spec.a,spec.x:spec.b", object(a + "," + b), object(a + "," + b), ""},
		"wrap":              {"spec.a:spec.a.c", object(a), object("a: " + object(c)), ""},
		"key of a list":     {"spec.l.*.a:spec.l.*.b", list("a"), list("b"), ""},
		"nest, required":    {"spec.a:spec.b.c", object(a, "required: [a]"), object("b: "+object(c, "required: [c]"), "required: [b]"), ""},
		"nest, default":     {"spec.a:spec.b.c", object("a" + defaulted), object("b: " + object("c"+defaulted, "default: {}")), ""},
		"parent's default":  {"spec.a:spec.b", object(a, "default: {a: x}"), object(b, "default: {b: x}"), ""},
		"rule of a parent":  {"spec.a:spec.b", object(a, "x-kubernetes-validations: [a]"), object(b, "x-kubernetes-validations: [b]"), ""},
		"no move":           {"", object(a), object(b), "spec.a of v1 is lost in v2"},
		"new field":         {"spec.a:spec.b", object(a), object(b + "," + c), "spec.c of v2 is lost in v1"},
		"misspelled source": {"spec.A:spec.b", object(a), object(b), "there is no spec.A to move"},
		"misspelled target": {"spec.a:spec.B", object(a), object(b), "spec.a (moved to spec.B) of v1 is lost in v2"},
		"two into one":      {"spec.a:spec.c,spec.b:spec.c", object(a + "," + b), object(c), "spec.b collides with spec.a"},
		"below a scalar":    {"spec.a:spec.b.c", object(a + "," + b), object(b), "spec.a collides with spec.b"},
		"unknown fields":    {"spec.a:spec.b", object(a, "x-kubernetes-preserve-unknown-fields: true"), object(b), "unknown fields"},
		"type":              {"spec.a:spec.b", object(a), object("b: {type: integer}"), `"string", but spec.b of v2 has "integer"`},
		"default":           {"spec.a:spec.b", object("a" + defaulted), object(b), `spec.a of v1 has the default "x"`},
		"stale default":     {"spec.a:spec.b", object(a, "default: {a: x}"), object(b, "default: {a: x}"), `spec of v1 has the default`},
		"bound":             {"spec.a:spec.b", object("a: {type: string, maxLength: 5}"), object(b), "spec.a of v1 has the maxLength 5"},
		"rule":              {"spec.a:spec.b", object("a: {type: string, x-kubernetes-validations: [a]}"), object(b), "-validations"},
		"required":          {"spec.a:spec.b", object(a), object(b, "required: [b]"), "spec.b of v2 is required or has a default"},
		"hidden default":    {"spec.a:spec.b.c", object("a" + defaulted), object("b: " + object("c"+defaulted)), "spec.a of v1 is"},
		"required sibling": {
			"spec.a:spec.b.c", object(a + ", b: " + object(d, "required: [d]")), object("b: " + object(c+","+d, "required: [d]")),
			"spec.b.d of v2 is required",
		},
		"no colon":      {"spec.a", object(a), object(b), "want OLD:NEW"},
		"metadata":      {"spec.a:metadata.name", object(a), object(b), "metadata is the same in all versions"},
		"into a status": {"spec.a:status.a", object(a), object(b), "cannot enter or leave the status"},
		"out of a list": {"spec.l.*.a:spec.a", list("a"), object(a), "cannot enter or leave a list"},
	} {
		t.Run(name, func(t *testing.T) {
			crd, err := configure(t, test.moves, test.v1, test.v2)
			if (err == nil) != (test.want == "") || (err != nil && !strings.Contains(err.Error(), test.want)) {
				t.Errorf("got the error %v, want %q", err, test.want)
			}
			if got, want := IsConfigured(crd), test.want == "" && test.moves != ""; got != want {
				t.Errorf("got IsConfigured = %v, want %v", got, want)
			}
		})
	}
}

func TestConfigureNamesAPathThatHasNotFollowedAMove(t *testing.T) {
	spec := func(name string) string {
		return object(fmt.Sprintf("%s: {}, l: {items: %s}, m: {additionalProperties: {}}, u: %s",
			name, object(name+": {}"), object("k: {}", keywordUnknownFields+": true")))
	}
	column := func(path string) string { return "additionalPrinterColumns: [{jsonPath: '" + path + "'}]" }
	for setting, want := range map[string]string{
		"subresources: {scale: {specReplicasPath: .spec.a}}": "v2 has no field .spec.a for its specReplicasPath",
		"selectableFields: [{jsonPath: .spec.a}]":            "v2 has no field .spec.a for its selectableFields",
		column(`.spec.l[?(@.b=="x")].a`):                     "for its additionalPrinterColumns",

		"subresources: {scale: {specReplicasPath: .spec.b}}": "",
		column(`.spec.l[?(@.b=="x")].b`):                     "",
		column(".metadata.creationTimestamp"):                "",
		column(`.spec.m.example\.com/key`):                   "",
		column(".spec.u.unknown"):                            "",
		column(".spec..b"):                                   "",
	} {
		crd, err := configure(t, "spec.a:spec.b,spec.l.*.a:spec.l.*.b", spec("a"), spec("b"))
		v2 := crd.Object["spec"].(map[string]any)["versions"].([]any)[1].(map[string]any)
		if err := errors.Join(err, yaml.Unmarshal([]byte(setting), &v2)); err != nil {
			t.Fatal(err)
		}
		err = Configure(crd, types.NamespacedName{})
		if (err == nil) != (want == "") || (err != nil && !strings.Contains(err.Error(), want)) {
			t.Errorf("%s: got the error %v, want %q", setting, err, want)
		}
	}
}
