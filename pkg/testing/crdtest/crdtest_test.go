package crdtest

import (
	"fmt"
	"net/netip"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
	gateway "sigs.k8s.io/gateway-api/apis/v1"

	platform "github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

const (
	generatedIntOrString = `anyOf: [{type: integer}, {type: string}], x-kubernetes-int-or-string: true`
	generatedQuantity    = generatedIntOrString +
		`, pattern: '^(\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))(([KMGTPE]i)|[numkMGTPE]|([eE](\+|-)?(([0-9]+(\.[0-9]*)?)|(\.[0-9]+))))?$'`
	schemaless = `x-kubernetes-preserve-unknown-fields: true`
)

// mismatches lists schemas that accept a value that the Go type cannot decode. The system tests
// also try them on a real API server.
var mismatches = map[string]struct {
	object runtime.Object
	schema string // of spec.value
	want   string // the field below spec.value, and the value
	good   string // a value that the fixed schema must still admit
	fixed  string // the schema that follows the advice, if that is a sentence
}{
	"duration":             {of[metav1.Duration](), `type: string`, `="1d"`, `1h30m0.5s`, ""},
	"duration with format": {of[metav1.Duration](), `type: string, format: duration`, `="1d"`, `1h`, ""},
	"duration overflows":   {of[metav1.Duration](), `type: string, pattern: '^[0-9]+m$', maxLength: 10`, `="397999695m"`, `90m`, ""},
	"duration in an enum": {
		of[metav1.Duration](), `type: string, enum: [1h, 1w]`, `="1w"`, `1h`, `type: string, enum: [1h]`},
	"nullable duration": {
		of[metav1.Duration](), `type: string, pattern: '^1h$', nullable: true`, `=null`, `1h`, `type: string, enum: [1h]`},
	"quantity":             {of[resource.Quantity](), generatedQuantity, `="1e1.5"`, `500Mi`, ""},
	"int32 without format": {of[int32](), `type: integer`, `=2147483648`, `2147483647`, ""},
	"int32 as int64":       {of[int32](), `type: integer, format: int64, maximum: 5`, `=-2147483649`, `5`, ""},
	"int32 as number":      {of[int32](), `type: number`, `=1.5`, `5`, ""},
	"uint16":               {of[uint16](), `type: integer, format: int32, minimum: 0`, `=65536`, `65535`, ""},
	"ignored format":       {of[uint32](), `type: integer, format: uint32`, `=-1`, `4294967295`, ""},
	"float32":              {of[float32](), `type: number`, `=1e+39`, `1.5`, ""},
	"string as integer":    {of[string](), `type: integer`, `=1`, `x`, ""},
	"list for a format":    {of[string](), `type: string, format: ipv4`, `=[]`, `192.0.2.1`, ""},
	"bytes":                {of[[]byte](), `type: string, format: byte`, `=["x"]`, `eA==`, ""},
	"IntOrString":          {of[intstr.IntOrString](), generatedIntOrString, `=2147483648`, `25%`, ""},
	"IntOrString almost whole": {
		of[intstr.IntOrString](), `x-kubernetes-int-or-string: true, minimum: 0, maximum: 9`, `=1.0000000001`, `9`, ""},
	"time": {of[metav1.Time](), `type: string, format: date-time`, `="2026-01-01t00:00:00z"`, `"2026-02-28T10:00:00+01:00"`, ""},
	"micro time": {
		of[metav1.MicroTime](), `type: string, format: date-time`, `="2026-01-01T00:00:00Z"`, `"2026-02-28T10:00:00.000001Z"`, ""},
	"conditions": {
		of[[]metav1.Condition](),
		`type: array, items: {type: object, required: [lastTransitionTime],
			properties: {lastTransitionTime: {type: string, format: date-time}}}`,
		`[*].lastTransitionTime="2026-01-01t00:00:00z"`, `[{lastTransitionTime: "2026-02-28T10:00:00Z"}]`, ""},
	"IntOrStrings": {
		of[[]intstr.IntOrString](), `type: array, maxItems: 1000, items: {` + generatedIntOrString + `}`, `[*]=2147483648`, `[a, 1]`, ""},
	"times without MaxItems": {
		of[[]metav1.Time](), `type: array, items: {type: string, format: date-time}`, `[*]="2026-01-01t00:00:00z"`, `[]`, ""},
	"bytes without MaxProperties": {
		of[map[string][]byte](), `type: object, additionalProperties: {type: string, format: byte}`, `[*]=["x"]`, `{a: eA==}`, ""},
	"durations": {of[[]metav1.Duration](), `type: array, items: {type: string}`, `[*]="1d"`, `[1s]`, ""},
	"map of lists": {
		of[map[string][]int8](), `type: object, additionalProperties: {type: array, items: {type: integer}}`, `[*][*]=128`, `{a: [1]}`, ""},
	"beside a required field": {
		of[timed](), `type: object, required: [name], properties: {name: {type: string, pattern: '^a-[0-9]{3}$'}, timeout: {type: string}}`,
		`.timeout="1d"`, `{name: a-123, timeout: 1s}`, ""},
	"schemaless": {of[[]string](), schemaless, `="1d"`, `[a]`, `type: array, items: {type: string}`},
	"unknown field": {
		of[timed](), `type: object, ` + schemaless, `={"timeout":"x"}`, `{}`, `type: object`},
	"object for a list": {
		of[[]string](), `type: object, required: [a], properties: {a: {type: boolean}}`, `={"a":true}`, `[a]`,
		`type: array, items: {type: string}`},
	"resource without a kind": {
		of[unstructured.Unstructured](), `type: object, ` + schemaless, `={}`, `{apiVersion: v1, kind: Pod}`,
		`type: object, x-kubernetes-embedded-resource: true, ` + schemaless},
	"own UnmarshalText": {of[netip.Addr](), `type: string`, `="1d"`, `192.0.2.1`, `type: string, enum: [192.0.2.1]`},
	"own UnmarshalJSON": {
		of[union](), `type: object, required: [type], properties: {type: {type: string, enum: [A]}, size: {type: integer}}`,
		`.size=128`, `{type: A}`, `type: object, required: [type], properties: {type: {type: string, enum: [A]}}`},
	"panic": {of[panicky](), `type: string`, `=""`, `x`, `type: string, pattern: '^[a-z]+$'`},
}

// plant returns the only finding of a mismatch, and the schema that follows its advice.
func plant(t *testing.T, name string) (finding, map[string]any) {
	t.Helper()
	test := mismatches[name]
	schema := parse(t, "{"+test.schema+"}")
	findings := findingsOf(t, test.object, schema)
	if len(findings) != 1 {
		t.Fatalf("%s: got the findings %v, want one", name, findings)
	}
	if test.fixed != "" {
		return findings[0], parse(t, "{"+test.fixed+"}")
	}
	if !applyMarkers(t, schema, findings[0]) {
		t.Fatalf("%s: got the advice %q, want markers", name, findings[0].fix)
	}
	return findings[0], schema
}

func TestFindsMismatchUntilItIsFixed(t *testing.T) {
	for name, test := range mismatches {
		t.Run(name, func(t *testing.T) {
			found, fixed := plant(t, name)
			got, want := fmt.Sprintf("%s=%s", found.field, toJSON(found.value)), "spec.value"+test.want
			if got != want || found.unconfirmed {
				t.Errorf("got %s, want the confirmed finding %s", found, want)
			}
			if findings := findingsOf(t, test.object, fixed); len(findings) > 0 {
				t.Errorf("after %q: got %v, want no finding", found.fix, findings)
			}
		})
	}
}

func TestFindsNothing(t *testing.T) {
	for name, test := range map[string]struct {
		object runtime.Object
		schema string
	}{
		"int32 is enforced":         {of[int32](), `type: integer, format: int32`},
		"bounds":                    {of[uint8](), `type: integer, minimum: 0, maximum: 256, exclusiveMaximum: true`},
		"too short to overflow":     {of[metav1.Duration](), `type: string, pattern: '^[0-9]+h$', maxLength: 7`},
		"null for a pointer":        {of[*metav1.Duration](), `type: string, pattern: '^1h$', nullable: true`},
		"a field is pruned":         {of[timed](), `type: object`},
		"a field is not in Go":      {of[timed](), `type: object, properties: {other: {type: string}}`},
		"field names have a case":   {of[timed](), `type: object, properties: {Timeout: {type: string}}`},
		"an unknown format":         {of[string](), `type: string, format: color`},
		"anything for RawExtension": {of[runtime.RawExtension](), schemaless},
		"a default":                 {of[union](), `type: object, properties: {type: {type: string, enum: [A], default: A}}`},
	} {
		if findings := findingsOf(t, test.object, parse(t, "{"+test.schema+"}")); len(findings) > 0 {
			t.Errorf("%s: got %v, want no finding", name, findings)
		}
	}
}

func TestUnconfirmed(t *testing.T) {
	const schema = `{type: array, x-kubernetes-validations: [%s], items: {type: object,
		properties: {timeout: {type: string, x-kubernetes-validations: [%s]}}}}`
	for name, test := range map[string]struct {
		onList, onField string
		want            bool
	}{
		"no rule":                   {"", "", false},
		"on the field":              {"", `{rule: "duration(self) > duration('0s')"}`, true},
		"an ancestor names it":      {`{rule: "self.all(s, s.timeout != '1d')"}`, "", true},
		"an ancestor names another": {`{rule: "self.all(s, s.timeouts > 0)"}`, "", false},
		"a transition rule":         {"", `{rule: self == oldSelf}`, false},
		"one that runs on a create": {"", `{rule: oldSelf.hasValue(), optionalOldSelf: true}`, true},
	} {
		findings := findingsOf(t, of[[]timed](), parse(t, fmt.Sprintf(schema, test.onList, test.onField)))
		if len(findings) != 1 || strings.Contains(findings[0].String(), "unconfirmed") != test.want {
			t.Errorf("%s: got %v, want one finding with unconfirmed=%t", name, findings, test.want)
		}
	}
}

func TestCheckCRD(t *testing.T) {
	loose, strict := parse(t, `value: {type: number}`), parse(t, `value: {type: integer, format: int32}`)
	one := write(t, crdOf("Widget", "None", version("v1", loose)))
	several := func(conversion string) string {
		return write(t, "# nothing", "{apiVersion: v1, kind: Service, spec: {versions: 1}}", crdOf("Gadget", "None", version("v1", loose)),
			crdOf("Widget", conversion, version("v1", strict), version("v2", loose), version("v3", loose)))
	}
	unserved := write(t, crdOf("Widget", "None", version("v1", strict), strings.Replace(version("v2", loose), "true", "false", 1)))
	worse := write(t, crdOf("Widget", "None", version("v1", parse(t, `value: {type: integer}`)), version("v2", loose)))
	in := func(apiVersion string) runtime.Object {
		return &widget[int32]{TypeMeta: metav1.TypeMeta{Kind: "Widget", APIVersion: apiVersion}}
	}
	const message = "spec.value: Widget v1 admits 1.5, which does not decode: invalid syntax (int32)\nto reject this value:\n" +
		"\t+kubebuilder:validation:Type=integer\n\t+kubebuilder:validation:Minimum=-2147483648\n" +
		"\t+kubebuilder:validation:Maximum=2147483647"

	for name, test := range map[string]struct {
		file   string
		object runtime.Object
		known  []string
		want   []string // a part of each failure
	}{
		"a finding":             {one, in(""), nil, []string{message}},
		"known":                 {one, in(""), []string{"spec.value"}, nil},
		"its parent is known":   {one, in(""), []string{"spec"}, nil},
		"stale entry":           {one, in(""), []string{"spec.val"}, []string{message, "spec.val is listed as known, but"}},
		"another version":       {several("None"), in(""), nil, []string{"Widget v2 admits", "If a patch adds a webhook, set APIVersion"}},
		"a worse version":       {worse, in(""), nil, []string{"Widget v2 admits 1.5", "set APIVersion"}},
		"only APIVersion":       {several("None"), in("example.com/v1"), nil, nil},
		"a later APIVersion":    {several("None"), in("example.com/v3"), nil, []string{"Widget v3 admits"}},
		"an unserved version":   {unserved, in(""), nil, nil},
		"unserved APIVersion":   {unserved, in("example.com/v2"), nil, []string{`serves no version "v2"`}},
		"a webhook converts":    {several("Webhook"), in("example.com/v1"), nil, nil},
		"which version":         {several("Webhook"), in(""), nil, []string{`no version "crdtest": set APIVersion`}},
		"no such version":       {one, in("example.com/v9"), nil, []string{`in the object to one of [example.com/v1]`}},
		"another group":         {one, in("example.org/v1"), nil, []string{"the file contains [Widget.example.com]"}},
		"wrong type":            {one, &platform.WebApp{}, []string{"spec"}, []string{"expected exactly one CRD of kind WebApp"}},
		"nil":                   {one, (*platform.WebApp)(nil), nil, []string{"pass a pointer"}},
		"unstructured":          {one, &unstructured.Unstructured{}, nil, []string{"pass a pointer"}},
		"missing file":          {"missing.yaml", in(""), []string{"spec"}, []string{"no such file"}},
		"not YAML":              {write(t, "a: ["), in(""), nil, []string{"yaml: line 1"}},
		"version has no schema": {write(t, crdOf("Widget", "None", "{name: v1}")), in(""), nil, []string{"v1 has no schema"}},
	} {
		r := &recorder{TB: t}
		CheckCRD(r, test.file, test.object, test.known...)
		if !slices.EqualFunc(r.errors, test.want, strings.Contains) {
			t.Errorf("%s: got the failures %q, want %q", name, r.errors, test.want)
		}
	}
}

// The package of widget is named crdtest.
func TestOwnVersionIsNamedAfterThePackage(t *testing.T) {
	loose := parse(t, `value: {type: number}`)
	for _, conversion := range []string{"None", "Webhook"} {
		findings, _, err := check(write(t, crdOf("Widget", conversion, version("v1", loose), version("crdtest", loose))), of[int32]())
		if err != nil || len(findings) != 1 || findings[0].kindAndVersion != "Widget crdtest" {
			t.Errorf("%s: got %v and the error %v, want one finding in the version crdtest", conversion, findings, err)
		}
	}
}

// The Gateway API CRDs are carefully validated, so a finding in a spec is most likely a bug in this
// package.
func TestGatewayAPI(t *testing.T) {
	if testing.Short() {
		t.Skip("checks every field of ten large CRDs")
	}
	module, err := exec.Command("go", "list", "-m", "-f", "{{.Dir}}", "sigs.k8s.io/gateway-api").Output()
	if err != nil {
		t.Fatal(err)
	}
	for resource, object := range map[string]runtime.Object{
		"backendtlspolicies": &gateway.BackendTLSPolicy{}, "gatewayclasses": &gateway.GatewayClass{}, "gateways": &gateway.Gateway{},
		"grpcroutes": &gateway.GRPCRoute{}, "httproutes": &gateway.HTTPRoute{}, "listenersets": &gateway.ListenerSet{},
		"referencegrants": &gateway.ReferenceGrant{}, "tcproutes": &gateway.TCPRoute{}, "tlsroutes": &gateway.TLSRoute{},
		"udproutes": &gateway.UDPRoute{},
	} {
		known := []string{"status"} // lastTransitionTime
		if resource == "referencegrants" {
			known = nil
		}
		file := filepath.Join(strings.TrimSpace(string(module)), "config/crd/standard/gateway.networking.k8s.io_"+resource+".yaml")
		r := &recorder{TB: t}
		CheckCRD(r, file, object, known...)
		// The Go types also have the experimental fields, which the standard CRDs lack.
		experimental := regexp.MustCompile(`(useDefaultGateways|defaultScope|sessionPersistence|externalAuth|retry), which .* prune`)
		for _, failure := range slices.DeleteFunc(r.errors, experimental.MatchString) {
			t.Error(failure)
		}
	}
}

func BenchmarkWebApp(b *testing.B) {
	for b.Loop() {
		CheckCRD(b, "../../../manifests/crd/platform.tejo.dev_webapps.yaml", &platform.WebApp{}, "spec.drainTimeout")
	}
}

func TestPrunedFieldsAreNamed(t *testing.T) {
	crd, err := os.ReadFile("../../../manifests/crd/platform.tejo.dev_webapps.yaml")
	if err != nil {
		t.Fatal(err)
	}
	r := &recorder{TB: t}
	CheckCRD(r, write(t, strings.ReplaceAll(string(crd), " readyReplicas:", " oldName:")), &platform.WebApp{}, "spec")
	if want := "the field status.readyReplicas, which the API server would prune"; !strings.Contains(fmt.Sprint(r.errors), want) {
		t.Errorf("got the failures %v, want %q", r.errors, want)
	}
}
