package wire

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// Mask selects fields of a protobuf message. It maps the number of each selected field to the Mask
// for the content of that field. A nil Mask selects everything. A Mask that is not modified is safe
// for concurrent use.
type Mask map[protowire.Number]Mask

// Protobuf encodes a map as a list of entries. Each entry is a message with these two fields.
const mapKey, mapValue protowire.Number = 1, 2

// noField is a number that no field of any message has.
const noField protowire.Number = 0

// Add selects a path, such as "spec.containers.image", in the struct type t. The type must have
// generated protobuf methods. As in kubectl explain, a path consists of JSON names, and passes
// through lists and maps without an index or a key.
//
// If the path does not exist, Add returns an error that lists the fields at that level.
func (m Mask) Add(t reflect.Type, path string) error {
	names := strings.Split(path, ".")
	steps, found, available := resolve(t, names)
	if found < len(names) {
		parent := strings.Join(slices.Concat([]string{t.Name()}, names[:found]), ".")
		if len(available) == 0 {
			return fmt.Errorf("%q: %s has no fields to choose from: end the path there", path, parent)
		}
		return fmt.Errorf("%q: %s has no field %q: choose from %s", path, parent, names[found], strings.Join(available, ", "))
	}
	m.add(steps)
	return nil
}

func (m Mask) add(steps []step) {
	first, rest := steps[0], steps[1:]
	if first.isMapValue {
		m[mapKey] = nil
	}
	below, isSelected := m[first.number]
	switch {
	case len(rest) == 0:
		m[first.number] = nil
	case !isSelected:
		m[first.number] = Mask{}
		m[first.number].add(rest)
	case below != nil:
		below.add(rest)
	}
}

// Omits reports whether m leaves out anything at or below a path in the struct type t. The path can
// continue into a field that has no fields of its own, for example with the key of an annotation.
// Omits returns false if t has no such field, because there is then nothing to leave out.
func (m Mask) Omits(t reflect.Type, path string) bool {
	if m == nil {
		return false
	}
	names := strings.Split(path, ".")
	steps, found, available := resolve(t, names)
	if found < len(names) && len(available) > 0 {
		return false
	}
	for _, s := range steps {
		below, isSelected := m[s.number]
		if below == nil {
			return !isSelected // the field is either left out or selected as a whole
		}
		m = below
	}
	return true // only a part of the last field is selected
}

// step leads from a protobuf message into one of its fields.
type step struct {
	number     protowire.Number
	isMapValue bool // the message is an entry of a map
}

// resolve follows JSON names from the type t, and returns the steps to the last field that it has
// found, and how many of the names it has found. If it cannot find a name, available lists the
// names that exist at that level.
func resolve(t reflect.Type, names []string) (steps []step, found int, available []string) {
	for ; found < len(names); found++ {
		fields := fieldsOf(t)
		f, exists := fields[names[found]]
		if !exists {
			return steps, found, slices.Sorted(maps.Keys(fields))
		}
		steps = append(steps, f.steps...)
		t = f.goType
	}
	return steps, found, nil
}

// field is a field of a JSON object. It can take several steps to reach the field in protobuf,
// because an inlined struct and an entry of a map are messages of their own.
type field struct {
	steps  []step
	goType reflect.Type
}

// fieldsOf returns the fields of t by their JSON names. For a pointer, a list or a map, it returns
// the fields of the elements. It returns nil for a type with its own JSON form, such as a Quantity.
func fieldsOf(t reflect.Type) map[string]field {
	switch kind := t.Kind(); {
	case kind == reflect.Pointer, kind == reflect.Slice:
		return fieldsOf(t.Elem())
	case kind == reflect.Map:
		return prependSteps([]step{{number: mapValue, isMapValue: true}}, fieldsOf(t.Elem()))
	case kind != reflect.Struct, reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]()):
		return nil
	}
	fields := map[string]field{}
	for f := range t.Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		switch {
		case f.Type == reflect.TypeFor[metav1.TypeMeta]():
			// kubectl explain lists these two fields, but protobuf does not encode them.
			absent := field{[]step{{number: noField}}, reflect.TypeFor[string]()}
			fields["apiVersion"] = absent
			fields["kind"] = absent
		case name == "" && f.Anonymous:
			maps.Copy(fields, prependSteps(stepsTo(f), fieldsOf(f.Type)))
		case stepsTo(f) != nil:
			fields[name] = field{stepsTo(f), f.Type}
		}
	}
	return fields
}

// stepsTo returns the step into f, which it reads from a struct tag such as
// `protobuf:"bytes,2,opt,name=spec"`. It returns nil if f has no such tag.
func stepsTo(f reflect.StructField) []step {
	_, afterType, _ := strings.Cut(f.Tag.Get("protobuf"), ",")
	text, _, _ := strings.Cut(afterType, ",")
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil {
		return nil
	}
	return []step{{number: protowire.Number(number)}}
}

// prependSteps puts the given steps in front of the steps of each field, and returns fields.
func prependSteps(steps []step, fields map[string]field) map[string]field {
	for name, f := range fields {
		fields[name] = field{slices.Concat(steps, f.steps), f.goType}
	}
	return fields
}

// Unmarshal is like [Raw.Unmarshal], but decodes only the selected fields. It spends almost no time
// on the other fields, and does not notice if their content is invalid.
//
// JSON is the exception. It is decoded completely and converted to protobuf first, so that both
// encodings result in the same object.
func (m Mask) Unmarshal(raw Raw, into runtime.Object) error {
	if m == nil {
		return raw.Unmarshal(into)
	}
	message, err := raw.Encoding.toProtobuf(raw.Data, into)
	if err != nil {
		return err
	}
	const typicalSize = 1024
	selected, err := m.appendSelected(make([]byte, 0, min(len(message), typicalSize)), message)
	if err != nil {
		return err
	}
	return into.(protobufMessage).Unmarshal(selected)
}

// appendSelected appends the selected fields of message to selected.
func (m Mask) appendSelected(selected, message []byte) (_ []byte, err error) {
	for len(message) > 0 {
		number, wireType, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		switch below, isSelected := m[number]; {
		case below != nil && wireType == protowire.BytesType:
			selected = protowire.AppendTag(selected, number, wireType)
			start := len(selected)
			if selected, err = below.appendSelected(selected, contentOf(message)); err != nil {
				return nil, err
			}
			// The length precedes the content, but is known only now.
			var buffer [binary.MaxVarintLen64]byte
			selected = slices.Insert(selected, start, protowire.AppendVarint(buffer[:0], uint64(len(selected)-start))...)
		case isSelected:
			selected = append(selected, message[:size]...)
		}
		message = message[size:]
	}
	return selected, nil
}
