package child

import (
	"encoding/json"
	"errors"
	"fmt"

	kjson "sigs.k8s.io/json"

	"github.com/steadwatch/steadwatch/pkg/controller"
)

// Convert turns from, a value of an API type, into its apply configuration, and stores the result
// in *to. Use it to pass a part of an owner's spec to [Set.Apply]. from can be a struct, a pointer
// or a slice:
//
//	err := child.Convert(spec.Env, &container.Env)
//	err := child.Convert(spec.Resources, &container.Resources)
//	err := child.Convert(spec.Template, &deploymentSpec.Template)
//
// Convert replaces all of *to, so call the With methods afterward. The result shares no memory with
// from, so from can be part of a cached object.
//
// The value is converted through JSON, with these results:
//
//   - If from is nil, a nil pointer or a nil slice, *to becomes its zero value. That is nil for a
//     pointer or a slice, so the field is not applied.
//   - A zero value that JSON omits is not applied, such as hostNetwork: false. Neither is a zero
//     metav1.Time, nor a field of from that holds an empty list or map. A pointer to a zero value
//     is applied, such as runAsUser: 0.
//   - Any other zero value that JSON does not omit is applied, and the Set then owns it. Examples
//     are resources: {} in a container, and targetPort: 0 in a Service port. The API server
//     defaults such a value as usual. To leave the field to other writers, set it to nil in *to.
//   - A metav1.Time is truncated to whole seconds, as the API server would store it.
//
// If the JSON of from has a field that *to cannot hold, Convert leaves *to unchanged, and returns a
// terminal error that names both types and the field. Usually the two types do not correspond.
// However, no apply configuration has metadata.managedFields or metadata.selfLink. Clear these two
// fields if from was copied from a live object. A field that JSON omits causes no error, so test
// your call with a value whose fields are set.
func Convert[T any](from any, to *T) error {
	if err := convert(from, to); err != nil {
		return controller.TerminalError(fmt.Errorf("convert %T to %T: %w", from, *new(T), err))
	}
	return nil
}

func convert[T any](from any, to *T) error {
	if to == nil {
		return errors.New("the target is nil: pass the address of a field or a variable")
	}
	data, err := json.Marshal(from)
	if err != nil {
		return err
	}
	var converted T
	unknownFields, err := kjson.UnmarshalStrict(data, &converted, kjson.DisallowUnknownFields)
	if err != nil {
		return fmt.Errorf("%w: use the apply configuration of the same type", err)
	}
	if len(unknownFields) > 0 {
		return fmt.Errorf("%w: use the apply configuration of the same type, or clear the field", unknownFields[0])
	}
	*to = converted
	return nil
}
