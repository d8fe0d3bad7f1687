package controlplane_test

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// Each probe takes up to 30 seconds, so the callers that share a control plane must share one probe.
// The APIService has no Service, so a part of the discovery fails throughout.
func TestGarbageCollectorIsProbedOnceForANewCRD(t *testing.T) {
	t.Parallel()
	const (
		apiService = `{apiVersion: apiregistration.k8s.io/v1, kind: APIService, metadata: {name: v1.down.invalid},
			spec: {group: down.invalid, version: v1, groupPriorityMinimum: 1, versionPriority: 1,
			service: {namespace: default, name: none}}}`
		crd = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: foos.%[1]s},
			spec: {group: %[1]s, scope: Namespaced, names: {kind: Foo, plural: foos},
			versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`
	)
	cp := controlplane.ForTest(t, controlplane.Config{Full: true})
	crds := schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}
	events, err := dynamic.NewForConfigOrDie(cp.Config()).Resource(crds).Watch(t.Context(), metav1.ListOptions{ResourceVersion: "0"})
	must(t, err)
	defer events.Stop()
	must(t, cp.Apply(t.Context(), []byte(apiService)))
	must(t, cp.Apply(t.Context(), fmt.Appendf(nil, crd, "new.invalid")))

	must(t, cp.WaitForGarbageCollector(t.Context()))
	must(t, cp.WaitForGarbageCollector(t.Context()))

	must(t, cp.Apply(t.Context(), fmt.Appendf(nil, crd, "last.invalid")))
	probes := 0
	for event := range events.ResultChan() {
		name := event.Object.(*unstructured.Unstructured).GetName()
		if name == "foos.last.invalid" {
			break
		}
		if event.Type == watch.Added && strings.HasPrefix(name, "probes.") {
			probes++
		}
	}
	if probes != 1 {
		t.Errorf("got %d probes, want 1", probes)
	}
}
