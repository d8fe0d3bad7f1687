package informer

import (
	"encoding/json"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/runtime"

	"github.com/steadwatch/steadwatch/pkg/internal/wire"
)

// alwaysKept lists the fields that an informer decodes in addition to Options.Fields. These are all
// fields of the metadata except the annotations and the managedFields, which are usually large.
var alwaysKept = []string{
	"metadata.name", "metadata.generateName", "metadata.namespace", "metadata.selfLink", "metadata.uid",
	"metadata.resourceVersion", "metadata.generation", "metadata.creationTimestamp", "metadata.deletionTimestamp",
	"metadata.deletionGracePeriodSeconds", "metadata.labels", "metadata.ownerReferences", "metadata.finalizers",
}

// partialMark is the generateName of every object that Options.Fields has made incomplete. The API
// server refuses to store an object whose generateName contains a slash, and quotes the value in
// its error. All objects share this string, so the mark needs no memory.
const partialMark = "the informer's option Fields has left out fields: write with Patch/Apply"

const generateNamePath = "metadata.generateName"

// flowControlPackages is the prefix of the Go packages of FlowSchema and
// PriorityLevelConfiguration. The API server ignores the metadata in an update of their status, and
// so ignores partialMark. An informer therefore always keeps their whole status.
const flowControlPackages = "k8s.io/api/flowcontrol/"

const annotationsPath = "metadata.annotations"

// splitAnnotationKeys takes the paths of the form metadata.annotations['key'] out of
// Options.Fields. A mask cannot select the keys of a map, so the returned paths select all
// annotations instead, and the decoder removes the annotations that are not in keys. keys is nil if
// there is nothing to remove.
func splitAnnotationKeys(fields []string) (paths, keys []string) {
	for _, path := range fields {
		rest, hasPrefix := strings.CutPrefix(path, annotationsPath+"['")
		if key, hasSuffix := strings.CutSuffix(rest, "']"); hasPrefix && hasSuffix {
			keys = append(keys, key)
			path = annotationsPath
		}
		paths = append(paths, path)
	}
	if slices.Contains(fields, "metadata") || slices.Contains(fields, annotationsPath) {
		return paths, nil
	}
	return paths, keys
}

// trimAnnotations removes the annotations that Options.Fields does not list.
func (d *decoder) trimAnnotations(o Object) {
	if d.annotationKeys == nil {
		return
	}
	var kept map[string]string
	for _, key := range d.annotationKeys {
		if value, found := o.GetAnnotations()[key]; found {
			if kept == nil {
				kept = map[string]string{}
			}
			kept[key] = value
		}
	}
	o.SetAnnotations(kept)
}

// omits reports whether Options.Fields leaves out anything at or below a path.
func (d *decoder) omits(path string) bool {
	path = strings.NewReplacer("['", ".", "']", "").Replace(path)
	key, isAnnotation := strings.CutPrefix(path, annotationsPath+".")
	switch {
	case d.mask != nil && path == generateNamePath:
		return true
	case d.annotationKeys != nil && (isAnnotation || path == annotationsPath):
		return !slices.Contains(d.annotationKeys, key)
	}
	return d.mask.Omits(d.objectType, path)
}

// newMask returns the mask for Options.Fields in objects of the given struct type. It returns nil,
// which selects everything, if fields is empty.
func newMask(objectType reflect.Type, fields []string) (wire.Mask, error) {
	if len(fields) == 0 {
		return nil, nil
	}
	if !isBuiltIn(objectType) {
		return nil, fmt.Errorf("the option Fields works only for the Go types of k8s.io/api, and not for %v: "+
			"use a Transform, or a slimmer Go type that has only the fields that you read", objectType)
	}
	if slices.Contains(fields, generateNamePath) {
		return nil, fmt.Errorf("invalid Fields: %q cannot be cached, because it holds the mark that makes Update refuse a partial object: "+
			"remove the path, and let a Transform copy the value to a label or an annotation", generateNamePath)
	}
	if strings.HasPrefix(objectType.PkgPath(), flowControlPackages) {
		fields = slices.Concat(fields, []string{"status"})
	}
	mask := wire.Mask{}
	for _, path := range slices.Concat(alwaysKept, fields) {
		if err := mask.Add(objectType, path); err != nil {
			return nil, fmt.Errorf("invalid Fields: %w", err)
		}
	}
	return mask, nil
}

// CheckFields returns an error if Options.Fields leaves out any of the given paths, or a part of
// one. It ignores a path that the type of the objects does not have. Call it during the setup of
// code that reads from an informer whose options somebody else has chosen. It cannot tell what a
// Transform removes.
func (i *Informer) CheckFields(paths ...string) error {
	omitted := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !i.source.decoder.omits(path) })
	if len(omitted) > 0 {
		return fmt.Errorf("the informer for %v does not cache %s: extend its option Fields",
			i.Resource().GroupResource(), strings.Join(omitted, " and "))
	}
	return nil
}

// AsCached returns a copy of o as the informer would cache it if a watch delivered o. The copy has
// the informer's Go type, and has passed through Options.Fields and the transforms. If o cannot be
// decoded into that type, or if a transform fails, the result is an *UndecodableError.
//
// A unit test that fills a cache through GetIndexer calls AsCached, so that it sees the same fields
// as production. AsCached returns an error only if o cannot be encoded as JSON.
func (i *Informer) AsCached(o Object) (Object, error) {
	if undecodable, ok := o.(*UndecodableError); ok {
		return undecodable.DeepCopyObject().(Object), nil
	}
	data, err := json.Marshal(o)
	if err != nil {
		return nil, fmt.Errorf("encode %s: %w", o.GetName(), err)
	}
	raw := wire.Raw{Encoding: wire.EncodingOf(runtime.ContentTypeJSON), Data: data}
	return i.source.decoder.transform(i.source.decoder.decode(raw), raw), nil
}
