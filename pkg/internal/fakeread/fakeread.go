// Package fakeread lets package controllertest answer the reads of an informer that has not
// started, without exporting a way to do that from package informer.
package fakeread

import (
	"context"

	"k8s.io/client-go/tools/cache"
)

// Func stands in for a read from the API server. It stores the current version of the object with
// the given key in the informer's cache.
type Func func(informer cache.SharedIndexInformer, key cache.ObjectName) error

type contextKey struct{}

// NewContext returns a context that carries read.
func NewContext(ctx context.Context, read Func) context.Context {
	return context.WithValue(ctx, contextKey{}, read)
}

// FromContext returns the Func that ctx carries, or nil.
func FromContext(ctx context.Context) Func {
	read, _ := ctx.Value(contextKey{}).(Func)
	return read
}
