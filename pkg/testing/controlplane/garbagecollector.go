package controlplane

import (
	"context"
	"fmt"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
)

var crdResource = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// probeManifest holds a CRD in the given group, and an object of its kind.
const probeManifest = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: probes.%[1]s}
spec:
  group: %[1]s
  scope: Cluster
  names: {kind: Probe, plural: probes}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
---
{apiVersion: %[1]s/v1, kind: Probe, metadata: {name: probe}}`

// WaitForGarbageCollector waits until the garbage collector knows the kinds of all existing CRDs.
// Until then, the dependents of such an object outlive it. The wait takes up to 30 seconds if a CRD
// was created after the start. Otherwise, or without Config.Full, the method returns at once.
func (c *ControlPlane) WaitForGarbageCollector(ctx context.Context) error {
	if !c.config.Full {
		return nil
	}
	c.collectorMu.Lock()
	defer c.collectorMu.Unlock()
	crds, err := c.listCRDs(ctx)
	if err != nil || c.collectedCRDs.IsSuperset(crds) {
		return err
	}
	if err := c.probeGarbageCollector(ctx); err != nil {
		return fmt.Errorf("wait until the garbage collector knows the new CRDs: %w", err)
	}
	c.collectedCRDs = crds
	return nil
}

func (c *ControlPlane) listCRDs(ctx context.Context) (sets.Set[types.UID], error) {
	list, err := dynamic.NewForConfigOrDie(c.admin).Resource(crdResource).List(ctx, metav1.ListOptions{})
	if err != nil {
		return nil, fmt.Errorf("list CRDs: %w", err)
	}
	uids := sets.New[types.UID]()
	for _, crd := range list.Items {
		// The CRD of the previous probe can still be terminating, and must not cause another probe.
		if crd.GetDeletionTimestamp() == nil {
			uids.Insert(crd.GetUID())
		}
	}
	return uids, nil
}

// probeGarbageCollector creates one more CRD, and waits until the garbage collector handles its
// kind. The collector discovers all kinds at once, so it then knows the earlier kinds too.
func (c *ControlPlane) probeGarbageCollector(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, startTimeout)
	defer cancel()
	group := rand.String(8) + ".steadwatch.invalid"
	if err := c.Apply(ctx, fmt.Appendf(nil, probeManifest, group)); err != nil {
		return err
	}
	client := dynamic.NewForConfigOrDie(c.admin)
	probes := client.Resource(schema.GroupVersionResource{Group: group, Version: "v1", Resource: "probes"})
	// Only the garbage collector removes the finalizer that this policy adds.
	if err := probes.Delete(ctx, "probe", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}); err != nil {
		return err
	}
	err := wait.PollUntilContextCancel(ctx, 250*time.Millisecond, true, func(ctx context.Context) (bool, error) {
		_, err := probes.Get(ctx, "probe", metav1.GetOptions{})
		return apierrors.IsNotFound(err), c.Err()
	})
	if err != nil {
		return err
	}
	return client.Resource(crdResource).Delete(ctx, "probes."+group, metav1.DeleteOptions{})
}
