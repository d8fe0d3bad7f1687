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
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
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
	c := &cordon{client: kubernetes.NewForConfigOrDie(m.Config).CoreV1().Nodes()}
	if err := m.Add(ctx, "node", controller.Options{}, c.setUp); err != nil {
		return err
	}
	return m.Run(ctx)
}

type cordon struct {
	client coreclient.NodeInterface
	lister corelisters.NodeLister
}

func (c *cordon) setUp(s *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
	resource := corev1.SchemeGroupVersion.WithResource("nodes")
	nodes := shared.ClusterWide[*corev1.Node](s, resource, shared.Options{
		LabelSelector: "example.com/maintenance",
	})
	nodes.AddEventHandler(queue.EnqueueSelf())
	c.lister = corelisters.NewNodeLister(nodes.GetIndexer())
	return manager.Controller{Primary: nodes, Reconcile: c.reconcile}, nil
}

func (c *cordon) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	node, err := c.lister.Get(key.Name)
	if apierrors.IsNotFound(err) { // deleted, or no longer labeled
		return controller.Result{}, nil
	}
	if err != nil || node.Spec.Unschedulable {
		return controller.Result{}, err
	}
	// The resourceVersion makes the patch fail if the cached Node is stale.
	const format = `{"metadata": {"resourceVersion": %q}, "spec": {"unschedulable": true}}`
	patch := fmt.Appendf(nil, format, node.ResourceVersion)
	_, err = c.client.Patch(ctx, key.Name, types.MergePatchType, patch, metav1.PatchOptions{})
	return controller.Result{}, err // an error requeues the key with backoff
}
