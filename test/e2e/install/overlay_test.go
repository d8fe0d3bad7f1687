package install

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestShardOverlay runs the shard of manifests/shard with the flags and permissions that it has there.
func TestShardOverlay(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, e2e.ControlPlaneConfig()))
	f.Install("manifests, manifests/shard", "")

	deployments, err := f.Kube.AppsV1().Deployments("steadwatch-system").List(t.Context(), metav1.ListOptions{})
	f.Must(err)
	f.Check("the number of Deployments", e2e.Equal(len(deployments.Items), 2))
	for _, d := range deployments.Items {
		budget, err := f.Kube.PolicyV1().PodDisruptionBudgets(d.Namespace).Get(t.Context(), d.Name, metav1.GetOptions{})
		f.Must(err)
		spread := d.Spec.Template.Spec.TopologySpreadConstraints[0]
		for _, selector := range []*metav1.LabelSelector{d.Spec.Selector, budget.Spec.Selector, spread.LabelSelector} {
			for _, other := range deployments.Items {
				matches := labels.SelectorFromSet(selector.MatchLabels).Matches(labels.Set(other.Spec.Template.Labels))
				what := fmt.Sprintf("whether the selector %v of %s matches the pods of %s", selector, d.Name, other.Name)
				f.Check(what, e2e.Equal(matches, other.Name == d.Name))
			}
		}
	}

	p := f.RunInstalled("steadwatch-shard-blue")
	f.ApplyWebApp("web", "steadwatch.tejo.dev/shard: blue", "replicas: 2")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	f.WaitForCanary(p.MetricsAddress, `{shard="blue"}`)

	// No Role names the Lease of a shard that was never deployed.
	explanation := "http://" + p.DebugAddress + "/debug/explain?kind=webapp&key=" + f.Namespace
	f.ApplyWebApp("typo", "steadwatch.tejo.dev/shard: bleu", "")
	f.WaitForResponse(explanation+"/typo", `blocked: it belongs to shard "bleu", which is not running`)
	f.ApplyWebApp("empty", `steadwatch.tejo.dev/shard: ""`, "")
	f.WaitForResponse(explanation+"/empty",
		"blocked: no shard selects the object, because the label steadwatch.tejo.dev/shard is empty")

	expectNothingForbidden(f, p, e2e.HTTPGet("http://"+p.MetricsAddress+"/metrics"))
}
