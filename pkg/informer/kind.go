package informer

import (
	"fmt"
	"reflect"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/steadwatch/steadwatch/pkg/internal/kinds"
)

// kindCheck checks that a resource serves the kind of an informer's Go type. Objects of another
// kind often decode without an error, into objects that look empty.
//
// Only a scheme knows the kind of a Go type. The name of the type proves nothing, because a slim
// type can have any name. A type that client-go's scheme does not know therefore passes the check.
type kindCheck struct {
	objectType reflect.Type
	kinds      []schema.GroupVersionKind // the kinds under which the Go type is registered
	resource   schema.GroupVersionResource
}

func newKindCheck(objectType reflect.Type, resource schema.GroupVersionResource) kindCheck {
	return kindCheck{objectType: objectType, kinds: kinds.Of(objectType), resource: resource}
}

// checkResource returns an error if the resource belongs to another kind in client-go's scheme. It
// needs no request. It returns nil if the scheme does not know the resource.
func (c kindCheck) checkResource() error {
	for kind := range scheme.Scheme.KnownTypes(c.resource.GroupVersion()) {
		if plural, _ := meta.UnsafeGuessKindToResource(c.resource.GroupVersion().WithKind(kind)); plural == c.resource {
			return c.checkKind(kind)
		}
	}
	return nil
}

// checkList returns an error if a list of the given kind, such as PodList, holds objects of another
// kind. The error is a BadRequest, because a retry cannot help.
func (c kindCheck) checkList(listKind string) error {
	if kind, isRegular := strings.CutSuffix(listKind, "List"); isRegular && kind != "" {
		if err := c.checkKind(kind); err != nil {
			return apierrors.NewBadRequest(err.Error())
		}
	}
	return nil
}

func (c kindCheck) checkKind(kind string) error {
	served := c.resource.GroupVersion().WithKind(kind)
	if len(c.kinds) == 0 || slices.Contains(c.kinds, served) {
		return nil
	}
	return fmt.Errorf("the Go type %v has the kind %s in %v, but the resource %s serves the kind %s in %v: "+
		"pass the resource of the Go type",
		c.objectType, c.kinds[0].Kind, c.kinds[0].GroupVersion(), c.resource.Resource, served.Kind, served.GroupVersion())
}
