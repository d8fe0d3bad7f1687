package child

import (
	"context"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
)

// Client is the part of a generated client, such as kube.AppsV1().Deployments("prod"), that a Set uses.
type Client[T any] interface {
	Get(context.Context, string, metav1.GetOptions) (T, error)
	Create(context.Context, T, metav1.CreateOptions) (T, error)
	Patch(context.Context, string, types.PatchType, []byte, metav1.PatchOptions, ...string) (T, error)
	Delete(context.Context, string, metav1.DeleteOptions) error
}

// ClusterScoped adapts the client of a cluster-scoped kind for NewSet: ClusterScoped(kube.CoreV1().Namespaces()). It is
// how a Set knows the scope of its kind, so do not write such a function yourself.
func ClusterScoped[T any](client Client[T]) func(namespace string) Client[T] {
	return func(string) Client[T] { return clusterScopedClient[T]{client} }
}

// clusterScopedClient marks the client of a cluster-scoped kind.
type clusterScopedClient[T any] struct{ Client[T] }

// Dynamic adapts the dynamic client for NewSet: Dynamic(client.Resource(mapping.Resource), mapping.Scope). Without a
// RESTMapping, pass meta.RESTScopeNamespace or meta.RESTScopeRoot.
func Dynamic(client dynamic.NamespaceableResourceInterface,
	scope meta.RESTScope) func(namespace string) Client[*unstructured.Unstructured] {
	if scope.Name() == meta.RESTScopeNameRoot {
		return ClusterScoped(dynamicClient{client})
	}
	return func(namespace string) Client[*unstructured.Unstructured] {
		return dynamicClient{client.Namespace(namespace)}
	}
}

// dynamicClient gives the dynamic client the signatures of a generated one, which have no subresources.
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
