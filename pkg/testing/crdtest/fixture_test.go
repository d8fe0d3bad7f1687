package crdtest

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/yaml"
)

// widget is a resource with one field, spec.value.
type widget[T any] struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Value T `json:"value"`
	} `json:"spec"`
}

func (*widget[T]) DeepCopyObject() runtime.Object { panic("not needed") }

func of[T any]() runtime.Object { return &widget[T]{TypeMeta: metav1.TypeMeta{Kind: "Widget"}} }

// panicky has an UnmarshalJSON with a bug.
type panicky byte

func (p *panicky) UnmarshalJSON(data []byte) error {
	*p = panicky(strings.Trim(string(data), `"`)[0])
	return nil
}

// union has an UnmarshalJSON method that requires the Type field.
type union struct {
	Type string `json:"type"`
	Size int8   `json:"size"`
}

func (u *union) UnmarshalJSON(data []byte) error {
	type plain union
	if err := json.Unmarshal(data, (*plain)(u)); err != nil || u.Type == "A" {
		return err
	}
	return errors.New("unknown type")
}

type timed struct {
	Timeout metav1.Duration `json:"timeout"`
}

func parse(t testing.TB, text string) (value map[string]any) {
	t.Helper()
	if err := yaml.Unmarshal([]byte(text), &value); err != nil {
		t.Fatalf("parse %s: %v", text, err)
	}
	return value
}

// version returns a served version of a CRD, whose spec has these properties.
func version(name string, properties map[string]any) string {
	return fmt.Sprintf(`{name: %s, served: true, storage: %t, schema: {openAPIV3Schema:
		{type: object, properties: {spec: {type: object, properties: %s}}}}}`, name, name == "v1", toJSON(properties))
}

func crdOf(kind, conversion string, versions ...string) string {
	return fmt.Sprintf(`
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[2]ss.example.com}
spec: {group: example.com, scope: Cluster, names: {kind: %[1]s, plural: %[2]ss}, conversion: {strategy: %[3]s}, versions: [%[4]s]}
`, kind, strings.ToLower(kind), conversion, strings.Join(versions, ","))
}

func write(t testing.TB, documents ...string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "crd.yaml")
	if err := os.WriteFile(file, []byte(strings.Join(documents, "\n---\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

// findingsOf checks a Widget whose spec.value has the schema.
func findingsOf(t testing.TB, object runtime.Object, schema map[string]any) []finding {
	t.Helper()
	findings, _, err := check(write(t, crdOf("Widget", "None", version("v1", map[string]any{"value": schema}))), object)
	if err != nil {
		t.Fatal(err)
	}
	return findings
}

// applyMarkers changes the schema of spec.value as controller-gen would for the markers of a finding. It returns false if
// the finding has a sentence instead.
func applyMarkers(t testing.TB, schema map[string]any, f finding) bool {
	t.Helper()
	path := strings.ReplaceAll(strings.TrimPrefix(f.field, "spec.value"), "[*]", ".*")
	if strings.HasPrefix(f.fix[0], marker+"items:") {
		path = path[:strings.LastIndex(path, ".")]
	}
	for _, step := range strings.Split(path, ".")[1:] {
		switch {
		case step != "*":
			schema = schema["properties"].(map[string]any)[step].(map[string]any)
		case schema["type"] == "array":
			schema = schema["items"].(map[string]any)
		default:
			schema = schema["additionalProperties"].(map[string]any)
		}
	}
	for _, line := range f.fix {
		name, value, _ := strings.Cut(strings.TrimPrefix(strings.TrimPrefix(line, marker), "items:"), "=")
		switch name {
		case "Type", "Format", "Pattern":
			schema[strings.ToLower(name)] = strings.Trim(value, "`")
		case "Minimum", "Maximum":
			schema[strings.ToLower(name)], _ = strconv.ParseInt(value, 10, 64)
		case "XIntOrString":
			schema[intOrString] = true
		case "XValidation:rule":
			schema["x-kubernetes-validations"] = []any{parse(t, "{rule: "+strings.Replace(value, ",message=", ", message: ", 1)+"}")}
		}
	}
	return strings.HasPrefix(f.fix[0], marker)
}

// recorder collects the failures of a test.
type recorder struct {
	testing.TB
	errors []string
}

func (r *recorder) Errorf(format string, args ...any) {
	r.errors = append(r.errors, fmt.Sprintf(format, args...))
}
