// Package finalizer adds and removes a finalizer with a generated client. Its functions are safe
// for concurrent use.
//
//	// Before you create anything that needs to be cleaned up:
//	app, err := finalizer.Add(ctx, client, app, "example.com/dns")
//
//	// When app is being deleted, after you have cleaned up:
//	err = finalizer.Remove(ctx, client, app, "example.com/dns")
//
// Both functions send a merge patch, so they need the RBAC verb patch. The patch contains only
// metadata, so it also works for objects that a Transform has modified or that cannot be decoded.
// The patch includes the object's resourceVersion. If another controller has just added a
// finalizer, the patch fails with a Conflict instead of dropping that finalizer.
//
// # Limits
//
// An object that no longer matches the selector of its informer is not reconciled again, so its
// finalizer is never removed. Add finalizers only to objects that always match the selector.
package finalizer

import (
	"context"
	"encoding/json"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Client contains the Patch method of a generated client, such as
// kube.AppsV1().Deployments("prod").
type Client[T any] interface {
	Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
}

// Add adds the named finalizer to the object on the API server, and returns the updated object. If
// o already has the finalizer, Add returns o without sending a request. It returns a Conflict if o
// is stale. It does not modify o.
func Add[T informer.Type](ctx context.Context, client Client[T], o T, name string) (T, error) {
	if slices.Contains(o.GetFinalizers(), name) {
		return o, nil
	}
	return set(ctx, client, o, append(slices.Clone(o.GetFinalizers()), name))
}

// Remove removes the named finalizer from the object on the API server. o is either a T or an
// *informer.UndecodableError. Remove returns nil if o does not have the finalizer, or if the object
// no longer exists. It returns a Conflict if o is stale.
func Remove[T informer.Type](ctx context.Context, client Client[T], o metav1.Object, name string) error {
	if !slices.Contains(o.GetFinalizers(), name) {
		return nil
	}
	others := slices.DeleteFunc(slices.Clone(o.GetFinalizers()), func(f string) bool { return f == name })
	_, err := set(ctx, client, o, others)
	// An undecodable response means that the patch succeeded.
	if informer.IsUndecodable(err) || apierrors.IsNotFound(err) {
		return nil
	}
	return err
}

// set replaces the finalizers of o with a merge patch. The patch includes the resourceVersion of o,
// so it fails with a Conflict if o is stale.
func set[T any](ctx context.Context, client Client[T], o metav1.Object, finalizers []string) (T, error) {
	metadata := map[string]any{"resourceVersion": o.GetResourceVersion(), "finalizers": finalizers}
	patch, _ := json.Marshal(map[string]any{"metadata": metadata}) // cannot fail: only strings
	return client.Patch(ctx, o.GetName(), types.MergePatchType, patch, metav1.PatchOptions{})
}
