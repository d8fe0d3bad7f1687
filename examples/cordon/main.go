// Command cordon marks a Node as unschedulable when the Node has the label example.com/maintenance.
// It needs no CRD and no generated code.
package main

import (
	"context"
	"flag"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

func main() {
	options := manager.NewOptions("cordon", flag.CommandLine)
	if err := manager.InitProcess(options, flag.CommandLine); err != nil {
		klog.Exit(err)
	}
	if err := run(context.Background(), options); err != nil {
		klog.Exit(err)
	}
}

func run(ctx context.Context, options *manager.Options) error {
	m, err := manager.New(options)
	if err != nil {
		return err
	}
	c := &nodeController{kube: kubernetes.NewForConfigOrDie(m.Config)}
	if err := m.Add(ctx, "node", controller.Options{}, c.setUp); err != nil {
		return err
	}
	return m.Run(ctx)
}

type nodeController struct {
	kube  kubernetes.Interface
	nodes corelisters.NodeLister
}

// setUp requests the Node informer and registers the event handler that adds keys to queue. It
// returns the informer and the reconcile function.
func (c *nodeController) setUp(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
	// Most of a Node is its list of images, so cache only what is read. The conditions are for the
	// metrics and for explain.
	options := shared.Options{LabelSelector: "example.com/maintenance", Fields: []string{"spec.unschedulable", "status.conditions"}}
	nodes := shared.ClusterWide[*corev1.Node](scope, corev1.SchemeGroupVersion.WithResource("nodes"), options)
	nodes.AddEventHandler(queue.EnqueueSelf())
	c.nodes = corelisters.NewNodeLister(nodes.GetIndexer())
	return manager.Controller{Primary: nodes, Reconcile: c.reconcile}, nil
}

func (c *nodeController) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	node, err := c.nodes.Get(key.Name)
	switch {
	case apierrors.IsNotFound(err): // deleted, or no longer labeled
		return controller.Result{}, nil
	case err != nil:
		return controller.Result{}, err
	case node.Spec.Unschedulable:
		return controller.Result{}, nil
	}
	// The cached Node lacks most fields, so the API server would refuse an Update. The
	// resourceVersion makes the patch fail if the cached Node is stale.
	patch := fmt.Appendf(nil, `{"metadata": {"resourceVersion": %q}, "spec": {"unschedulable": true}}`, node.ResourceVersion)
	_, err = c.kube.CoreV1().Nodes().Patch(ctx, node.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return controller.Result{}, err // an error requeues the key with backoff
}
