// Command podschema adjusts the schema of spec.template, spec.strategy and spec.ports in the generated WebApp CRD, in place. Markers
// cannot do that, because the types belong to Kubernetes.
package main

import (
	"cmp"
	"log"
	"math"
	"os"

	"sigs.k8s.io/yaml"
)

type object = map[string]any

// quantity matches the strings that resource.ParseQuantity accepts, with a bounded exponent.
const quantity = `^[+-]?([0-9]+(\.[0-9]*)?|\.[0-9]+)([KMGTPE]i|[numkMGTPE]|[eE][+-]?[0-9]{1,2})?$`

// maxItems bounds each list of structs in a template. An empty struct takes three bytes of JSON and up to hundreds in memory,
// so without a bound, a few objects would exhaust the controller's. No real application comes near these.
func maxItems(list string) int {
	switch list {
	case "env":
		return 10_000
	case "volumes", "volumeMounts", "items", "ports":
		return 1000
	case "containers", "initContainers":
		return 64
	}
	return 256
}

func main() {
	if err := run(os.Args[1]); err != nil {
		log.Fatal(err)
	}
}

func run(file string) error {
	data, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	var crd object
	if err := yaml.Unmarshal(data, &crd); err != nil {
		return err
	}
	for _, version := range at(crd, "spec")["versions"].([]any) {
		spec := at(version, "schema", "openAPIV3Schema", "properties", "spec", "properties")
		// As a CEL rule, this would exceed the cost limit of Kubernetes 1.33.
		targetPort := at(spec, "ports", "items", "properties", "targetPort")
		targetPort["minimum"], targetPort["maximum"] = 1, math.MaxUint16

		strategy := at(spec, "strategy", "properties")
		at(strategy, "type")["enum"] = []string{"RollingUpdate", "Recreate"}
		for _, amount := range at(strategy, "rollingUpdate", "properties") { // a number of pods, or a percentage
			at(amount)["minimum"], at(amount)["maximum"], at(amount)["pattern"] = 0, math.MaxInt32, `^[0-9]{1,9}%$`
		}

		template := at(spec, "template", "properties")
		delete(at(template, "spec", "properties"), "ephemeralContainers") // not allowed in a template
		adjust(at(template, "metadata"))
		adjust(at(template, "spec"))
	}
	if data, err = yaml.Marshal(crd); err != nil {
		return err
	}
	return os.WriteFile(file, append([]byte("---\n"), data...), 0o644)
}

// at returns the object at a path, or nil.
func at(value any, path ...string) object {
	o, _ := value.(object)
	for _, name := range path {
		o, _ = o[name].(object)
	}
	return o
}

func adjust(schema object) {
	if schema == nil {
		return
	}
	// With descriptions, the CRD exceeds the 256 KiB annotation that client-side apply stores it in.
	delete(schema, "description")

	switch intOrString := schema["x-kubernetes-int-or-string"] == true; {
	case intOrString && schema["pattern"] != nil:
		// A Deployment accepts "cpu: 0.5", but a CRD has no type for "number or string". So allow every type, and
		// rule out booleans, objects and arrays with constraints that none of them meets.
		clear(schema)
		schema["x-kubernetes-preserve-unknown-fields"] = true
		schema["pattern"], schema["maxLength"] = quantity, 64
		schema["minimum"], schema["maximum"] = 0, 1e18
		schema["not"] = object{"enum": []bool{true, false}}
		schema["minProperties"], schema["maxProperties"] = 1, 0
		schema["minItems"], schema["maxItems"] = 1, 0
	case intOrString: // a larger number would fail to decode
		schema["minimum"], schema["maximum"] = 0, math.MaxInt32
	case schema["format"] == "int32": // which Kubernetes 1.33 does not enforce
		schema["minimum"], schema["maximum"] = cmp.Or[any](schema["minimum"], math.MinInt32), cmp.Or[any](schema["maximum"], math.MaxInt32)
	}

	for name, property := range at(schema, "properties") {
		if at(property, "items")["type"] == "object" && at(property)["maxItems"] == nil {
			at(property)["maxItems"] = maxItems(name)
		}
		adjust(at(property))
	}
	adjust(at(schema, "items"))
	adjust(at(schema, "additionalProperties"))
}
