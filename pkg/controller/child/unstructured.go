package child

import (
	"encoding/base64"
	"fmt"
	"maps"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Unstructured is a configuration of any kind for Apply. Decode YAML or JSON into it, or convert an object:
// Unstructured(object.Object). Apply does not modify it, and accepts numbers of any Go type.
//
// A field that is null, as a template renders "annotations:" without entries, counts as absent. So null cannot be stored
// in a custom resource. Only a key of a ConfigMap or Secret stays, with an empty value.
type Unstructured map[string]any

// IsApplyConfiguration implements runtime.ApplyConfiguration.
func (Unstructured) IsApplyConfiguration() {}

// normalize returns a copy of a child or a configuration on which the accessors of unstructured work. They fail silently
// on a null or a value of the wrong type, and DeepCopy panics on an int. It also returns the JSON of the original.
func normalize(original any) (*unstructured.Unstructured, []byte, error) {
	child := &unstructured.Unstructured{}
	data, err := json.Marshal(original)
	if err == nil {
		err = json.Unmarshal(data, &child.Object)
	}
	if err != nil {
		return nil, nil, controller.TerminalError(fmt.Errorf("convert the child to JSON: %w", err))
	}
	if child.GetAPIVersion() == "v1" {
		keepKeysWithoutValue(child.Object)
	}
	dropUnset(child.Object)

	metadata, _ := child.Object["metadata"].(map[string]any)
	maps.DeleteFunc(metadata, func(_ string, value any) bool { return isEmpty(value) })
	for _, field := range []string{"labels", "annotations"} {
		if _, _, err := unstructured.NestedStringMap(child.Object, "metadata", field); err != nil {
			return nil, nil, controller.TerminalError(
				fmt.Errorf("metadata.%s of a child must be a map of strings, so quote numbers and booleans: %w", field, err))
		}
	}
	return child, data, nil
}

// keepKeysWithoutValue replaces null by "" in the data of a ConfigMap or Secret. A pod does not start without its key.
func keepKeysWithoutValue(content map[string]any) {
	for _, field := range []string{"data", "binaryData", "stringData"} {
		values, _ := content[field].(map[string]any)
		for key, value := range values {
			if value == nil {
				values[key] = ""
			}
		}
	}
}

// moveStringData moves the stringData of a Secret to its data. The API server would do that too, but without recording
// a field manager, so the keys would never be reverted or removed.
func moveStringData(content map[string]any) {
	values, found := content["stringData"].(map[string]any)
	if !found {
		return
	}
	for key, value := range values {
		encoded := base64.StdEncoding.EncodeToString(fmt.Append(nil, value))
		_ = unstructured.SetNestedField(content, encoded, "data", key) // fails only if data is no map, which the API server reports
	}
	delete(content, "stringData")
}

// dropUnset removes the fields that are null, at any depth. An apply would take such a field away from other writers.
// It also removes the empty protocol of a port. That is a list key with a default, so the next apply would add the port again.
func dropUnset(value any) {
	switch value := value.(type) {
	case map[string]any:
		if value["protocol"] == "" && (value["port"] != nil || value["containerPort"] != nil) {
			delete(value, "protocol")
		}
		for name, field := range value {
			if field == nil {
				delete(value, name)
			}
			dropUnset(field)
		}
	case []any:
		for _, item := range value {
			dropUnset(item)
		}
	}
}

func isEmpty(value any) bool {
	switch value := value.(type) {
	case map[string]any:
		return len(value) == 0
	case []any:
		return len(value) == 0
	default:
		return value == ""
	}
}

// contentOf returns the fields of an object as maps and slices. The result may share memory with o.
func contentOf(o informer.Object) map[string]any {
	content, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o) // cannot fail: it was decoded from a response
	return content
}

// lookUp returns the value at path. A path that leads through anything but maps is not found.
func lookUp(content map[string]any, path []string) (value any, found bool) {
	value, found, err := unstructured.NestedFieldNoCopy(content, path...)
	return value, found && err == nil
}
