package sweep

import (
	"context"
	"fmt"
	"slices"
	"strconv"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/discovery/cached/memory"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/restmapper"
	"k8s.io/client-go/util/retry"
)

var (
	namespaces = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	secrets    = schema.GroupVersionResource{Version: "v1", Resource: "secrets"}
)

// objectKey identifies an object. A key with an empty name identifies a collection.
type objectKey struct {
	resource        schema.GroupVersionResource
	namespace, name string
}

// cluster holds the clients that the test itself uses to access the API server. No faults are
// injected into their requests.
type cluster struct {
	config    *rest.Config
	client    dynamic.Interface
	discovery discovery.CachedDiscoveryInterface // invalidated by mapper.Reset
	mapper    *restmapper.DeferredDiscoveryRESTMapper
}

func newCluster(config *rest.Config) (*cluster, error) {
	config.WarningHandler = rest.NoWarnings{}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	discoveryClient, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, err
	}
	cached := memory.NewMemCacheClient(discoveryClient)
	return &cluster{config, client, cached, restmapper.NewDeferredDiscoveryRESTMapper(cached)}, nil
}

func (c *cluster) clientFor(key objectKey) dynamic.ResourceInterface {
	return c.client.Resource(key.resource).Namespace(key.namespace)
}

// keyOf returns the resource, namespace and name of o. If o is of a namespaced kind and specifies
// no namespace, keyOf uses defaultNamespace.
func (c *cluster) keyOf(o *unstructured.Unstructured, defaultNamespace string) (objectKey, error) {
	kind := o.GroupVersionKind()
	mapping, err := c.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) { // The controller may have installed the CRD in the meantime.
		c.mapper.Reset()
		mapping, err = c.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	}
	if err != nil {
		return objectKey{}, fmt.Errorf("%w: add its CRD to the scenario", err)
	}
	key := objectKey{mapping.Resource, o.GetNamespace(), o.GetName()}
	if key.namespace == "" && mapping.Scope.Name() == meta.RESTScopeNameNamespace {
		key.namespace = defaultNamespace
	}
	return key, nil
}

// isNamespaced reports whether a resource is namespaced. It returns false for an unknown resource.
func (c *cluster) isNamespaced(resource schema.GroupVersionResource) bool {
	kind, err := c.mapper.KindFor(resource)
	if err != nil {
		c.mapper.Reset()
		kind, _ = c.mapper.KindFor(resource) // on an error, RESTMapping below fails too
	}
	mapping, err := c.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	return err == nil && mapping.Scope.Name() == meta.RESTScopeNameNamespace
}

func (c *cluster) hasStatusSubresource(resource schema.GroupVersionResource) bool {
	list, err := c.discovery.ServerResourcesForGroupVersion(resource.GroupVersion().String())
	isStatus := func(r metav1.APIResource) bool { return r.Name == resource.Resource+"/status" }
	return err == nil && slices.ContainsFunc(list.APIResources, isStatus)
}

// get returns the object with the given key, or nil if it does not exist.
func (c *cluster) get(ctx context.Context, key objectKey) (*unstructured.Unstructured, error) {
	o, err := c.clientFor(key).Get(ctx, key.name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return nil, nil
	}
	return o, err
}

func (c *cluster) createNamespace(ctx context.Context, name string) (*unstructured.Unstructured, error) {
	o := &unstructured.Unstructured{Object: map[string]any{"apiVersion": "v1", "kind": "Namespace"}}
	o.SetName(name)
	return c.client.Resource(namespaces).Create(ctx, o, metav1.CreateOptions{})
}

// list returns all objects of key.resource in key.namespace. It ignores key.name.
func (c *cluster) list(ctx context.Context, key objectKey) (objects Objects, _ error) {
	list, err := c.clientFor(key).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, err
	}
	for i := range list.Items {
		objects = append(objects, &list.Items[i])
	}
	return objects, nil
}

// currentRevision returns the current revision of etcd. Every later write gets a higher
// resourceVersion.
func (c *cluster) currentRevision(ctx context.Context) (int64, error) {
	list, err := c.client.Resource(namespaces).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(list.GetResourceVersion(), 10, 64)
}

// preferredVersion returns the given resource with the API version that the server currently
// prefers.
func (c *cluster) preferredVersion(resource schema.GroupVersionResource) (schema.GroupVersionResource, error) {
	c.mapper.Reset()
	return c.mapper.ResourceFor(resource.GroupResource().WithVersion(""))
}

// remove deletes an object immediately and removes its finalizers. It returns nil if the object
// does not exist.
func (c *cluster) remove(ctx context.Context, key objectKey) error {
	client := c.clientFor(key)
	options := metav1.DeleteOptions{GracePeriodSeconds: new(int64(0)), PropagationPolicy: new(metav1.DeletePropagationBackground)}
	err := client.Delete(ctx, key.name, options)
	if err == nil {
		_, err = client.Patch(ctx, key.name, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
	}
	// Finalize a namespace here. The namespace controller would take 5 seconds, and some control
	// planes do not run it.
	if err == nil && key.resource == namespaces {
		err = retry.RetryOnConflict(retry.DefaultBackoff, func() error {
			namespace, err := client.Get(ctx, key.name, metav1.GetOptions{})
			if err != nil {
				return err
			}
			unstructured.RemoveNestedField(namespace.Object, "spec", "finalizers")
			_, err = client.Update(ctx, namespace, metav1.UpdateOptions{}, "finalize")
			return err
		})
	}
	if apierrors.IsNotFound(err) {
		return nil
	}
	return err
}
