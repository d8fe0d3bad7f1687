package child

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
)

// Client contains the methods of a generated client that a Set uses. For example,
// kube.AppsV1().Deployments("prod") implements it.
type Client[T any] interface {
	Get(context.Context, string, metav1.GetOptions) (T, error)
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
}

// ClusterScoped adapts the client of a cluster-scoped kind so that it can be passed to NewSet:
//
//	child.ClusterScoped(kube.CoreV1().Namespaces())
//
// Do not write your own adapter instead. A Set treats its kind as cluster-scoped only if the client
// comes from ClusterScoped or [Dynamic].
func ClusterScoped[T any](client Client[T]) func(namespace string) Client[T] {
	return func(string) Client[T] { return clusterScopedClient[T]{client} }
}

// clusterScopedClient wraps the client of a cluster-scoped kind. A Set checks for this type to find
// out whether its children are cluster-scoped.
type clusterScopedClient[T any] struct{ Client[T] }

// Dynamic adapts a dynamic client so that it can be passed to NewSet:
//
//	child.Dynamic(client.Resource(mapping.Resource), mapping.Scope)
//
// If you have no RESTMapping, pass meta.RESTScopeNamespace or meta.RESTScopeRoot as the scope.
func Dynamic(client dynamic.NamespaceableResourceInterface,
	scope meta.RESTScope) func(namespace string) Client[*unstructured.Unstructured] {
	if scope.Name() == meta.RESTScopeNameRoot {
		return ClusterScoped(dynamicClient{client})
	}
	return func(namespace string) Client[*unstructured.Unstructured] {
		return dynamicClient{client.Namespace(namespace)}
	}
}

// dynamicClient adapts a dynamic client to the Client interface. It hides the subresources
// parameter of Get, Create and Delete, which generated clients do not have.
type dynamicClient struct{ dynamic.ResourceInterface }

func (c dynamicClient) Get(ctx context.Context, name string, options metav1.GetOptions) (*unstructured.Unstructured, error) {
	return c.ResourceInterface.Get(ctx, name, options)
}

func (c dynamicClient) Create(ctx context.Context, child *unstructured.Unstructured,
	options metav1.CreateOptions) (*unstructured.Unstructured, error) {
	return c.ResourceInterface.Create(ctx, child, options)
}

func (c dynamicClient) Delete(ctx context.Context, name string, options metav1.DeleteOptions) error {
	return c.ResourceInterface.Delete(ctx, name, options)
}
