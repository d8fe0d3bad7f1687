package install

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestEditorsWriteRoutesOnlyByOptIn(t *testing.T) {
	t.Parallel()
	roles := kubernetes.NewForConfigOrDie(e2e.SharedControlPlane(t).Config()).RbacV1().ClusterRoles()
	writesRoutes := func(r rbacv1.PolicyRule) bool {
		return slices.Contains(r.APIGroups, "networking.tejo.dev") && !slices.Equal(r.Verbs, []string{"get", "list", "watch"})
	}
	for name, c := range map[string]struct {
		kustomization string
		want          bool
	}{
		"default":    {"resources: [manifests]", false},
		"namespaced": {"resources: [manifests/namespaced]", false},
		"opt-in":     {"{resources: [manifests], components: [manifests/components/route-editors]}", true},
	} {
		t.Run(name, func(t *testing.T) {
			got := false
			for document := range strings.SplitSeq(string(e2e.Kustomize(t, c.kustomization)), "\n---\n") {
				var role rbacv1.ClusterRole
				if err := yaml.Unmarshal([]byte(document), &role); err != nil {
					t.Fatal(err)
				}
				if role.Kind != "ClusterRole" || !strings.Contains(fmt.Sprint(role.Labels), "aggregate-to-") {
					continue
				}
				accepted, err := roles.Create(t.Context(), &role, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
				if err != nil {
					t.Fatal(err)
				}
				got = got || slices.ContainsFunc(accepted.Rules, writesRoutes)
			}
			if got != c.want {
				t.Errorf("whether an aggregated ClusterRole can write routes: got %t, want %t", got, c.want)
			}
		})
	}
}

// This test evaluates the alerts on the real metrics of a binary that watches two namespaces. One
// namespace is missing, together with its RoleBinding. The tenant of the other namespace has made
// mistakes.
func TestAlertsOfAMissingNamespace(t *testing.T) {
	t.Parallel()
	f := e2e.NewNamespacedInstall(t)
	f.Must(f.Kube.RbacV1().RoleBindings("team-b").Delete(t.Context(), "steadwatch", metav1.DeleteOptions{}))
	f.Must(f.Kube.CoreV1().Namespaces().Delete(t.Context(), "team-b", metav1.DeleteOptions{}))
	f.CreateRoute("web", "", "shop")
	f.CreateApp()
	f.CorruptApp("1")
	p := f.RunInstalled("steadwatch")
	poll.Eventually(t, "the status code of /readyz", func() error {
		response, err := http.Get("http://" + p.HealthAddress + "/readyz")
		if err != nil {
			return err
		}
		defer response.Body.Close()
		return e2e.Equal(response.StatusCode, http.StatusOK)
	})
	var metrics string
	starting := regexp.MustCompile(`(?m)^steadwatch_(canary\w+ 0|informer_stale.*="(team-a)?"} 1)$`)
	poll.Eventually(t, "no metric to show that the process is starting", func() error {
		metrics = f.WaitForResponse("http://"+p.MetricsAddress+"/metrics", `reason="ServiceMissing"} 1`, `reason="Undecodable"} 1`)
		return e2e.Equal(starting.FindString(metrics), "")
	})
	if label := regexp.MustCompile(`.*[{,](job|instance|namespace|pod|container|endpoint|service)=`).FindString(metrics); label != "" {
		t.Errorf("got %s, want no label that collides with a target label", label)
	}

	cases := "rule_files: [manager.yaml]\ntests:\n- interval: 1m\n  input_series:\n"
	for _, sample := range regexp.MustCompile(`(?m)^((?:steadwatch|leader|workqueue)\S+) (\S+)$`).FindAllStringSubmatch(metrics, -1) {
		cases += fmt.Sprintf("  - {series: %q, values: %s+0x40}\n", sample[1], sample[2])
	}
	testRules(t, cases+`  promql_expr_test:
  - expr: count by (alertname, severity, namespace, watched_namespace, kind, reason) (ALERTS)
    eval_time: 40m
    exp_samples:
    - {value: 1, labels: '{alertname="SteadwatchNamespaceStale", severity="warning", watched_namespace="team-b"}'}
    - value: 1
      labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="team-a", kind="WebApp", reason="Undecodable"}'
    - value: 1
      labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="team-a", kind="ApplicationRoute",
        reason="ServiceMissing"}'
`)
}
