package status_test

import (
	"errors"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

var plane = controlplane.Shared{Config: controlplane.Config{
	ExtraAPIServerArgs: []string{"--enable-admission-plugins=OwnerReferencesPermissionEnforcement"},
}}

func TestMain(m *testing.M) { os.Exit(plane.Main(m)) }

// widgetCRD has the status subresource only in version v1.
const widgetCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Cluster
  names: {plural: widgets, kind: Widget}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: &schema
      openAPIV3Schema:
        type: object
        properties:
          status: {type: object, properties: {phase: {type: string}}}
  - {name: v2, served: true, storage: false, schema: *schema}
`

func TestUpdateNamesMistakes(t *testing.T) {
	control, ctx := plane.ForTest(t), t.Context()
	if err := control.Apply(ctx, []byte(widgetCRD)); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]struct {
		version            string
		modifiesCache      bool
		wantErr, wantPhase string
	}{
		"pruned-field":   {version: "v1", wantErr: `unknown field "status.seeded"`, wantPhase: "Done"},
		"no-subresource": {version: "v2", wantErr: "lacks the status subresource"},
		"modified-cache": {version: "v1", modifiesCache: true, wantErr: "has modified the cached object"},
	} {
		t.Run(name, func(t *testing.T) {
			version := schema.GroupVersion{Group: "example.com", Version: test.version}
			client := dynamic.NewForConfigOrDie(control.Config()).Resource(version.WithResource("widgets"))
			cached, err := client.Create(ctx, &unstructured.Unstructured{Object: map[string]any{
				"apiVersion": version.String(), "kind": "Widget", "metadata": map[string]any{"name": name},
			}}, metav1.CreateOptions{})
			if err != nil {
				t.Fatal(err)
			}

			err = status.Update(ctx, client, &record.FakeRecorder{}, cached, func(widget *unstructured.Unstructured) {
				if test.modifiesCache {
					widget = cached
				}
				widget.Object["status"] = map[string]any{"phase": "Done", "seeded": true}
			})

			if err == nil || !strings.Contains(err.Error(), test.wantErr) {
				t.Errorf("got error %v, want %q in it", err, test.wantErr)
			}
			if got := controller.IsTerminal(err); got != test.modifiesCache {
				t.Errorf("got a terminal error: %t, want %t", got, test.modifiesCache)
			}
			live, err := client.Get(ctx, name, metav1.GetOptions{})
			if err != nil {
				t.Fatal(err)
			}
			if got, _, _ := unstructured.NestedString(live.Object, "status", "phase"); got != test.wantPhase {
				t.Errorf("got the phase %q, want %q", got, test.wantPhase)
			}
		})
	}
}

// slimNode is a Go type for Nodes that client-go does not know.
type slimNode corev1.Node

func (n *slimNode) DeepCopyObject() runtime.Object { return (*slimNode)((*corev1.Node)(n).DeepCopy()) }

func TestBuiltInKindsAreRefused(t *testing.T) {
	control := plane.ForTest(t)
	ctx := t.Context()
	events := &record.FakeRecorder{}
	err := control.Apply(ctx, []byte(`
{apiVersion: v1, kind: Node, metadata: {name: x, labels: {zone: a}, annotations: {note: b}}}
---
{apiVersion: apps/v1, kind: Deployment, metadata: {name: x, namespace: default},
 spec: {selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a}]}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	kube := kubernetes.NewForConfigOrDie(control.Config())
	resource := appsv1.SchemeGroupVersion.WithResource("deployments")
	nodes, deployments := kube.CoreV1().Nodes(), kube.AppsV1().Deployments("default")
	untypedDeployments := dynamic.NewForConfigOrDie(control.Config()).Resource(resource).Namespace("default")
	get := func() (*corev1.Node, *appsv1.Deployment, *unstructured.Unstructured) {
		node, nodeErr := nodes.Get(ctx, "x", metav1.GetOptions{})
		deployment, deploymentErr := deployments.Get(ctx, "x", metav1.GetOptions{})
		untyped, untypedErr := untypedDeployments.Get(ctx, "x", metav1.GetOptions{})
		if err := errors.Join(nodeErr, deploymentErr, untypedErr); err != nil {
			t.Fatal(err)
		}
		return node, deployment, untyped
	}
	node, deployment, untyped := get()
	trimmed, undecodable := &corev1.Node{ObjectMeta: informer.Identity(node)}, &informer.UndecodableError{}
	undecodable.ObjectMeta = deployment.ObjectMeta
	slim := &slimNode{ObjectMeta: informer.Identity(node)}
	slimNodes := gentype.NewClient("nodes", kube.CoreV1().RESTClient(), scheme.ParameterCodec, "", func() *slimNode { return &slimNode{} })

	for name, err := range map[string]error{
		"a trimmed Node": status.Update(ctx, nodes, events, trimmed, func(n *corev1.Node) { n.Status.NodeInfo.BootID = "1" }),
		"a slim Node":    status.Update(ctx, slimNodes, events, slim, func(n *slimNode) { n.Status.NodeInfo.BootID = "1" }),
		"a cleanup":      status.ReportUndecodableCleanup(ctx, resource.GroupResource(), deployments, events, undecodable, errConflict),
		"a Deployment":   status.Update(ctx, deployments, events, deployment, func(*appsv1.Deployment) {}),
		"unstructured":   status.Update(ctx, untypedDeployments, events, untyped, func(*unstructured.Unstructured) {}),
		"undecodable":    status.ReportUndecodable(ctx, resource.GroupResource(), deployments, events, undecodable),
	} {
		if err == nil || !strings.Contains(err.Error(), "belongs to Kubernetes") {
			t.Errorf("%s: got error %v, want a refusal", name, err)
		}
	}
	nodeAfter, deploymentAfter, _ := get()
	if diff := cmp.Diff(node, nodeAfter) + cmp.Diff(deployment, deploymentAfter); diff != "" {
		t.Errorf("the objects have changed (-before +after):\n%s", diff)
	}
}
