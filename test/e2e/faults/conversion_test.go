//go:build long

package faults

import (
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const gadgetCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: gadgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {kind: Gadget, plural: gadgets}
`

const gadgetSchema = `served: true, schema: {openAPIV3Schema: {type: object}}`

// One object in another namespace is stored in an old version, and the conversion webhook is dead. The watch cache cannot start,
// so the API server rejects each watch with a 429, and serves lists from etcd.
func TestChangesArriveWhileAConversionWebhookIsDown(t *testing.T) {
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	t.Parallel()
	f.Must(f.ControlPlane.Apply(f.Context(), []byte(gadgetCRD+`
  versions: [{name: v1, storage: true, `+gadgetSchema+`}]
---
apiVersion: example.com/v1
kind: Gadget
metadata: {name: old, namespace: default}`)))
	// f.ControlPlane.Apply cannot be used here, because it would wait until all Gadgets can be
	// listed.
	crds := schema.GroupVersionResource{
		Group:    "apiextensions.k8s.io",
		Version:  "v1",
		Resource: "customresourcedefinitions",
	}
	withWebhook := []byte(gadgetCRD + `
  versions: [{name: v1, storage: false, ` + gadgetSchema + `}, {name: v2, storage: true, ` + gadgetSchema + `}]
  conversion:
    strategy: Webhook
    webhook: {conversionReviewVersions: [v1], clientConfig: {url: "https://127.0.0.1:1"}}`)
	_, err := dynamic.NewForConfigOrDie(f.ControlPlane.Config()).Resource(crds).Patch(f.Context(), "gadgets.example.com",
		types.ApplyPatchType, withWebhook, metav1.PatchOptions{FieldManager: "test", Force: new(true)})
	f.Must(err)
	gadgets := schema.GroupVersionResource{Group: "example.com", Version: "v2", Resource: "gadgets"}
	i := startInformers(f, steadwatch, f.ControlPlane.Config(), []schema.GroupVersionResource{gadgets}, f.Namespace)[0]
	e2e.Await(f, "the watch to be rejected", func() error { return e2e.Contains(reportedError(i), "initializing") })

	gadget := newObject(gadgets, "new")
	gadget.SetKind("Gadget")
	_, err = objects(f, gadgets).Create(f.Context(), gadget, metav1.CreateOptions{})
	f.Must(err)

	took, err := e2e.TimeUntil(2*time.Minute, isCached(f, i, "new"))
	f.Check("the new object", err)
	t.Logf("the change has arrived after %s", e2e.Seconds(took))
}
