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

// objectKey identifies an object. A key without a name stands for a collection.
type objectKey struct {
	resource        schema.GroupVersionResource
	namespace, name string
}

// cluster is the sweep's own access to the API server, without faults.
type cluster struct {
	config    *rest.Config
	client    dynamic.Interface
	discovery discovery.CachedDiscoveryInterface // the mapper resets it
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

// keyOf returns the key of an object of a step.
func (c *cluster) keyOf(o *unstructured.Unstructured, defaultNamespace string) (objectKey, error) {
	kind := o.GroupVersionKind()
	mapping, err := c.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	if meta.IsNoMatchError(err) { // the controller may have installed it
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
		kind, _ = c.mapper.KindFor(resource) // RESTMapping fails too
	}
	mapping, err := c.mapper.RESTMapping(kind.GroupKind(), kind.Version)
	return err == nil && mapping.Scope.Name() == meta.RESTScopeNameNamespace
}

func (c *cluster) hasStatusSubresource(resource schema.GroupVersionResource) bool {
	list, err := c.discovery.ServerResourcesForGroupVersion(resource.GroupVersion().String())
	isStatus := func(r metav1.APIResource) bool { return r.Name == resource.Resource+"/status" }
	return err == nil && slices.ContainsFunc(list.APIResources, isStatus)
}

// get returns an object, or nil if it does not exist.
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

// list returns the objects of a key's resource and namespace.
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

// currentRevision returns the revision of etcd. Every later write gets a higher resourceVersion.
func (c *cluster) currentRevision(ctx context.Context) (int64, error) {
	list, err := c.client.Resource(namespaces).List(ctx, metav1.ListOptions{Limit: 1})
	if err != nil {
		return 0, err
	}
	return strconv.ParseInt(list.GetResourceVersion(), 10, 64)
}

// preferredVersion returns a resource in the version that the API server prefers now.
func (c *cluster) preferredVersion(resource schema.GroupVersionResource) (schema.GroupVersionResource, error) {
	c.mapper.Reset()
	return c.mapper.ResourceFor(resource.GroupResource().WithVersion(""))
}

// remove deletes an object at once, whatever finalizers it has.
func (c *cluster) remove(ctx context.Context, key objectKey) error {
	client := c.clientFor(key)
	options := metav1.DeleteOptions{GracePeriodSeconds: new(int64(0)), PropagationPolicy: new(metav1.DeletePropagationBackground)}
	err := client.Delete(ctx, key.name, options)
	if err == nil {
		_, err = client.Patch(ctx, key.name, types.MergePatchType, []byte(`{"metadata":{"finalizers":null}}`), metav1.PatchOptions{})
	}
	if err == nil && key.resource == namespaces { // the namespace controller would take 5 seconds, if there is one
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
