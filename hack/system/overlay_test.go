package system

import (
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
)

// TestShardOverlay runs the shard of manifests/shard with the flags and permissions that it has there.
func TestShardOverlay(t *testing.T) {
	t.Parallel()
	w := newEmptyWorld(t, plane.Config)
	w.install("manifests, manifests/shard", "")

	deployments, err := w.kube.AppsV1().Deployments("steadwatch-system").List(t.Context(), metav1.ListOptions{})
	w.must(err)
	for _, d := range deployments.Items {
		budget, err := w.kube.PolicyV1().PodDisruptionBudgets(d.Namespace).Get(t.Context(), d.Name, metav1.GetOptions{})
		w.must(err)
		spread := d.Spec.Template.Spec.TopologySpreadConstraints[0]
		for _, selector := range []*metav1.LabelSelector{d.Spec.Selector, budget.Spec.Selector, spread.LabelSelector} {
			for _, other := range deployments.Items {
				matches := labels.SelectorFromSet(selector.MatchLabels).Matches(labels.Set(other.Spec.Template.Labels))
				if matches != (other.Name == d.Name) {
					t.Errorf("selector %v of %s matches the pods of %s: %t", selector, d.Name, other.Name, matches)
				}
			}
		}
	}

	p := w.runInstalled("steadwatch-shard-blue")
	w.applyWebApp("web", "steadwatch.tejo.dev/shard: blue", "replicas: 2")
	w.rollOut()
	w.condition("Ready", "True Available")
	observed := regexp.MustCompile(`canary_last_observed_timestamp_seconds{shard="blue"} [1-9]`)
	w.eventually("the shard's canary", func() string {
		if !observed.MatchString(get("http://" + p.metrics + "/metrics")) {
			return "not observed"
		}
		return ""
	})

	// No Role names the Lease of a shard that was never deployed.
	explanation := "http://" + p.debug + "/debug/explain?kind=webapp&key=" + w.ns
	w.applyWebApp("typo", "steadwatch.tejo.dev/shard: bleu", "")
	w.responds(explanation+"/typo", `blocked: it belongs to shard "bleu", which is not running`)
	w.applyWebApp("empty", `steadwatch.tejo.dev/shard: ""`, "")
	w.responds(explanation+"/empty", "blocked: no shard selects the empty label")

	if strings.Contains(get("http://"+p.metrics+"/metrics"), `code="403"`) || strings.Contains(p.logged(), "forbidden") {
		t.Error("a permission is missing")
	}
}
