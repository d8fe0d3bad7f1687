package system

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// TestShardOverlay runs the shard of manifests/shard with the flags and permissions that it has there.
func TestShardOverlay(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlplane.ForTest(t, plane.Config))
	f.install("manifests, manifests/shard", "")

	deployments, err := f.kube.AppsV1().Deployments("steadwatch-system").List(t.Context(), metav1.ListOptions{})
	f.must(err)
	f.check("the number of Deployments", equal(len(deployments.Items), 2))
	for _, d := range deployments.Items {
		budget, err := f.kube.PolicyV1().PodDisruptionBudgets(d.Namespace).Get(t.Context(), d.Name, metav1.GetOptions{})
		f.must(err)
		spread := d.Spec.Template.Spec.TopologySpreadConstraints[0]
		for _, selector := range []*metav1.LabelSelector{d.Spec.Selector, budget.Spec.Selector, spread.LabelSelector} {
			for _, other := range deployments.Items {
				matches := labels.SelectorFromSet(selector.MatchLabels).Matches(labels.Set(other.Spec.Template.Labels))
				what := fmt.Sprintf("whether the selector %v of %s matches the pods of %s", selector, d.Name, other.Name)
				f.check(what, equal(matches, other.Name == d.Name))
			}
		}
	}

	p := f.runInstalled("steadwatch-shard-blue")
	f.applyWebApp("web", "steadwatch.tejo.dev/shard: blue", "replicas: 2")
	f.rollOut()
	f.waitForCondition("Ready", "True Available")
	f.waitForCanary(p.metrics, `{shard="blue"}`)

	// No Role names the Lease of a shard that was never deployed.
	explanation := "http://" + p.debug + "/debug/explain?kind=webapp&key=" + f.ns
	f.applyWebApp("typo", "steadwatch.tejo.dev/shard: bleu", "")
	f.waitForResponse(explanation+"/typo", `blocked: it belongs to shard "bleu", which is not running`)
	f.applyWebApp("empty", `steadwatch.tejo.dev/shard: ""`, "")
	f.waitForResponse(explanation+"/empty", "blocked: no shard selects the empty label")

	f.expectNothingForbidden(p, get("http://"+p.metrics+"/metrics"))
}
