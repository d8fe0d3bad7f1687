package controller

import (
	"bytes"
	"encoding/json"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unicode"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// The bounds of a Trigger.
const (
	maxFields     = 20
	maxTextLength = 200 // bytes
)

const generationField = ".metadata.generation"

// bookkeeping has the fields that change without anybody writing them. client-go clears the kind only in some cached objects.
var bookkeeping = []string{".apiVersion", ".kind", generationField, ".metadata.managedFields", ".metadata.resourceVersion"}

// changes are the fields in which two versions of an object differ.
type changes struct {
	paths     []string
	firstName string // the last name in the first path
}

// compareObjects runs for every event, so it walks the objects as they are. To convert them to maps would take many times as long.
func compareObjects(before, after metav1.Object) changes {
	content := func(o metav1.Object) reflect.Value {
		if u, ok := o.(runtime.Unstructured); ok {
			return reflect.ValueOf(u.UnstructuredContent())
		}
		return reflect.ValueOf(o)
	}
	var c changes
	c.compare("", "", content(before), content(after))
	if len(c.paths) == 0 && before.GetGeneration() != after.GetGeneration() { // all that a metadata informer shows of a new spec
		c.paths = []string{generationField}
	}
	return c
}

// compare adds what differs at or below a path, whose last name is name. A value is invalid where its object lacks the path.
func (c *changes) compare(path, name string, a, b reflect.Value) {
	if len(c.paths) == maxFields || slices.Contains(bookkeeping, path) {
		return
	}
	a, b = dereference(a), dereference(b)
	if a.Kind() == reflect.Map && !b.IsValid() { // the first key of a map has the same path as any other
		b = reflect.Zero(a.Type())
	} else if b.Kind() == reflect.Map && !a.IsValid() {
		a = reflect.Zero(b.Type())
	}

	hasParts := a.IsValid() && b.IsValid() && a.Type() == b.Type() && len(path) < maxTextLength && !isScalar(a.Type())
	switch {
	case hasParts && a.Kind() == reflect.Struct:
		c.compareStructs(path, name, a, b)
	case hasParts && a.Kind() == reflect.Map:
		c.compareMaps(path, a, b)
	case hasParts && a.Kind() == reflect.Slice && a.Len() == b.Len():
		for n := range a.Len() {
			if !isEqual(a.Index(n), b.Index(n)) {
				c.compare(path+"["+strconv.Itoa(n)+"]", name, a.Index(n), b.Index(n))
			}
		}
	case !isEqual(a, b):
		if len(c.paths) == 0 {
			c.firstName = name
		}
		c.paths = append(c.paths, printable(path))
	}
}

func (c *changes) compareStructs(path, name string, a, b reflect.Value) {
	for n := range a.NumField() {
		if !a.Field(n).CanInterface() || isEqual(a.Field(n), b.Field(n)) {
			continue
		}
		field := a.Type().Field(n)
		switch jsonName, _, _ := strings.Cut(field.Tag.Get("json"), ","); {
		case jsonName == "" && field.Anonymous:
			c.compare(path, name, a.Field(n), b.Field(n))
		case jsonName == "":
			c.compare(path+"."+field.Name, field.Name, a.Field(n), b.Field(n))
		case jsonName != "-":
			c.compare(path+"."+jsonName, jsonName, a.Field(n), b.Field(n))
		}
	}
}

func (c *changes) compareMaps(path string, a, b reflect.Value) {
	var keys []reflect.Value
	for key, value := range a.Seq2() {
		if !isEqual(value, b.MapIndex(key)) {
			keys = append(keys, key)
		}
	}
	for key := range b.Seq() {
		if !a.MapIndex(key).IsValid() {
			keys = append(keys, key)
		}
	}
	slices.SortFunc(keys, func(x, y reflect.Value) int { return strings.Compare(x.String(), y.String()) })
	for _, key := range keys {
		c.compare(path+"."+key.String(), key.String(), a.MapIndex(key), b.MapIndex(key))
	}
}

// dereference follows pointers and interfaces. The result is invalid for nil.
func dereference(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

// isScalar reports whether a type has parts in Go that it does not have in JSON, as a Time, a Quantity and a []byte do.
func isScalar(t reflect.Type) bool {
	isBytes := t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8
	return isBytes || reflect.PointerTo(t).Implements(reflect.TypeFor[json.Marshaler]())
}

func isEqual(a, b reflect.Value) bool {
	switch {
	case !a.IsValid() || !b.IsValid():
		return a.IsValid() == b.IsValid()
	case a.CanAddr() && b.CanAddr(): // without a copy
		return reflect.DeepEqual(a.Addr().Interface(), b.Addr().Interface())
	}
	return reflect.DeepEqual(a.Interface(), b.Interface())
}

// printable truncates untrusted text, and replaces what a terminal would interpret.
func printable(text string) string {
	text = strings.Map(func(r rune) rune {
		if unicode.IsPrint(r) {
			return r
		}
		return '?'
	}, text)
	if len(text) > maxTextLength {
		return strings.ToValidUTF8(text[:maxTextLength-len("…")], "") + "…"
	}
	return text
}

// lastManager returns the field manager that has turned one version of an object into the next, or "" if their managedFields do not
// tell. fieldName is the name of a field that has changed.
func lastManager(before, after []metav1.ManagedFieldsEntry, fieldName string) string {
	var gained, latest []string // the managers that have gained time or fields, and those of fieldName that have written last
	for _, entry := range after {
		n := slices.IndexFunc(before, func(e metav1.ManagedFieldsEntry) bool {
			return e.Manager == entry.Manager && e.Operation == entry.Operation && e.Subresource == entry.Subresource
		})
		fields := entry.FieldsV1.GetRawBytes()
		if n < 0 || before[n].Time.Before(entry.Time) || len(before[n].FieldsV1.GetRawBytes()) < len(fields) {
			gained = append(gained, entry.Manager)
		}
		isOutdated := slices.ContainsFunc(after, func(e metav1.ManagedFieldsEntry) bool { return entry.Time.Before(e.Time) })
		if entry.Time != nil && !isOutdated && bytes.Contains(fields, []byte(`"f:`+fieldName+`"`)) {
			latest = append(latest, entry.Manager)
		}
	}
	switch {
	case len(gained) == 1:
		return gained[0]
	case len(gained) == 0 && len(latest) == 1: // times are whole seconds, so a second write within one leaves no trace
		return latest[0]
	}
	return ""
}
