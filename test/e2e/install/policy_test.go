package install

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const teamLabelPolicy = `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: team}
spec:
  matchConstraints:
    resourceRules:
    - apiGroups: ["", apps, gateway.networking.k8s.io]
      apiVersions: ["*"]
      operations: [CREATE, UPDATE]
      resources: [services, deployments, httproutes, listenersets]
  validations: [{expression: "object.metadata.?labels.?team.hasValue()", message: the label team is required}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: team}
spec: {policyName: team, validationActions: [Deny]}`

var childResources = []schema.GroupVersionResource{
	{Group: "apps", Version: "v1", Resource: "deployments"},
	{Version: "v1", Resource: "services"},
	{Group: "gateway.networking.k8s.io", Version: "v1", Resource: "httproutes"},
	{Group: "gateway.networking.k8s.io", Version: "v1", Resource: "listenersets"},
}

func TestCommonLabelsSatisfyAnAdmissionPolicy(t *testing.T) {
	t.Parallel()
	f := e2e.NewNamespacedInstall(t)
	f.RunInstalled("steadwatch")
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(teamLabelPolicy)))
	poll.Eventually(t, "the API server to enforce the policy", func() error {
		_, err := f.Deployments().Create(t.Context(), e2e.NewDeployment("probe"), metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return e2e.Contains(fmt.Sprint(err), "the label team is required")
	})
	setCommonLabels := func(value string) {
		f.PatchApp(`{"commonLabels": ` + value + `}`)
		f.PatchRoute(`{"commonLabels": ` + value + `}`)
	}

	f.ApplyWebApp("web", "team: not-copied", "port: 80, template: {metadata: {labels: {team: a}}}")
	f.CreateRoute("web", "tls", "web")
	f.Check("the WebApp's message", e2e.Contains(f.WaitForCondition("Ready", "False Invalid"), "the label team is required"))
	f.Check("the route's message", e2e.Contains(f.WaitForRouteCondition("Ready", "False Invalid"), "the label team is required"))

	setCommonLabels(`{"team": "a", "tier": "front"}`)
	f.RollOut()
	f.ReportAsGateway(e2e.Accepted, e2e.Accepted, e2e.Accepted)
	f.WaitForCondition("Ready", "True Available")
	f.WaitForRouteCondition("Ready", "True Accepted")
	before := waitForChildrenWithLabels(f, "team=a, tier=front, app.kubernetes.io/managed-by=steadwatch")

	setCommonLabels(`{"team": "b", "tier": null}`)
	for i, child := range waitForChildrenWithLabels(f, "team=b, !tier, app.kubernetes.io/managed-by=steadwatch") {
		f.Check("the spec of the "+child.GetKind(), e2e.Equal(e2e.ToJSON(child.Object["spec"]), e2e.ToJSON(before[i].Object["spec"])))
	}
}

// waitForChildrenWithLabels waits until the child of each kind matches the label selector, and returns the children.
func waitForChildrenWithLabels(f *e2e.Fixture, selector string) []*unstructured.Unstructured {
	f.Helper()
	want, err := labels.Parse(selector)
	f.Must(err)
	client := dynamic.NewForConfigOrDie(f.ControlPlane.Config())
	children := make([]*unstructured.Unstructured, len(childResources))
	for i, resource := range childResources {
		poll.Eventually(f, "the labels of the child in "+resource.Resource, func() error {
			children[i], err = client.Resource(resource).Namespace(f.Namespace).Get(f.Context(), "web", metav1.GetOptions{})
			if err == nil && !want.Matches(labels.Set(children[i].GetLabels())) {
				return fmt.Errorf("got %v, want %s", children[i].GetLabels(), want)
			}
			return err
		})
	}
	return children
}
