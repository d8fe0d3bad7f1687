package informer

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// alwaysKept lists the fields that an informer keeps in addition to Options.Fields. These are all
// fields of the metadata except the annotations and the managedFields, which are usually large.
var alwaysKept = []string{
	"metadata.name", "metadata.generateName", "metadata.namespace", "metadata.selfLink", "metadata.uid",
	"metadata.resourceVersion", "metadata.generation", "metadata.creationTimestamp", "metadata.deletionTimestamp",
	"metadata.deletionGracePeriodSeconds", "metadata.labels", "metadata.ownerReferences", "metadata.finalizers",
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
	d := i.source.decoder
	omitted := slices.DeleteFunc(slices.Clone(paths), func(path string) bool { return !d.mask.Omits(d.objectType, path) })
	if len(omitted) > 0 {
		return fmt.Errorf("the informer for %v does not cache %s: extend its option Fields",
			i.Resource().GroupResource(), strings.Join(omitted, " and "))
	}
	return nil
}
