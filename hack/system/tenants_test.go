package system

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/explain"
)

func TestEditorsWriteRoutesOnlyByOptIn(t *testing.T) {
	w := newNamespacedInstall(t)
	granted := func() bool {
		roles, err := w.kube.RbacV1().ClusterRoles().List(t.Context(), metav1.ListOptions{})
		w.must(err)
		return slices.ContainsFunc(roles.Items, func(role rbacv1.ClusterRole) bool {
			return strings.Contains(fmt.Sprint(role.Labels), "aggregate-to-") && slices.ContainsFunc(role.Rules, func(r rbacv1.PolicyRule) bool {
				return slices.Contains(r.APIGroups, "networking.tejo.dev") && !slices.Equal(r.Verbs, []string{"get", "list", "watch"})
			})
		})
	}
	if w.install("manifests", ""); granted() {
		t.Error("the default installation lets tenants write routes")
	}
	if w.install("manifests", "manifests/components/route-editors"); !granted() {
		t.Error("the component grants nothing")
	}
}

// The alerts are evaluated on what the binary exports when one of its namespaces is gone, together with its
// RoleBinding, and the tenant of the other has made mistakes.
func TestAlertsOfAMissingNamespace(t *testing.T) {
	w := newNamespacedInstall(t)
	w.must(w.kube.RbacV1().RoleBindings("team-b").Delete(t.Context(), "steadwatch", metav1.DeleteOptions{}))
	w.must(w.kube.CoreV1().Namespaces().Delete(t.Context(), "team-b", metav1.DeleteOptions{}))
	w.createRoute("web", "", "shop")
	w.create()
	w.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`)
	p := w.runInstalled("steadwatch")
	eventually(t, "readiness", func() bool {
		response, err := http.Get("http://" + p.health + "/readyz")
		return err == nil && response.Body.Close() == nil && response.StatusCode == http.StatusOK
	})
	var metrics string
	starting := regexp.MustCompile(`(?m)^steadwatch_(canary\w+ 0|informer_stale.*="(team-a)?"} 1)$`)
	eventually(t, "the start to complete", func() bool {
		metrics = w.responds("http://"+p.metrics+"/metrics", `reason="ServiceMissing"} 1`)
		return !starting.MatchString(metrics)
	})
	if label := regexp.MustCompile(`.*[{,](job|instance|namespace|pod|container|endpoint|service)=`).FindString(metrics); label != "" {
		t.Errorf("collides with a target label: %s", label)
	}

	cases := "rule_files: [rules.yaml]\ntests:\n- interval: 1m\n  input_series:\n"
	for _, sample := range regexp.MustCompile(`(?m)^((?:steadwatch|leader|workqueue)\S+) (\S+)$`).FindAllStringSubmatch(metrics, -1) {
		cases += fmt.Sprintf("  - {series: %q, values: %s+0x40}\n", sample[1], sample[2])
	}
	testRules(t, cases+`  promql_expr_test:
  - expr: count by (alertname, severity, namespace, watched_namespace, kind, reason) (ALERTS)
    eval_time: 40m
    exp_samples:
    - {value: 1, labels: '{alertname="SteadwatchNamespaceStale", severity="warning", watched_namespace="team-b"}'}
    - {value: 1, labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="team-a", kind="WebApp", reason="Undecodable"}'}
    - {value: 1, labels: '{alertname="SteadwatchObjectsNotReady", severity="info", namespace="team-a", kind="ApplicationRoute", reason="ServiceMissing"}'}
`)
}

func TestUntrustedText(t *testing.T) {
	w := newWorld(t)
	w.create()
	w.rollOut()
	w.condition("Ready", "True Available")
	check := func(what, text string, limit int) {
		if len(text) > limit || strings.ContainsAny(text, "\r\x1b\u009b") || strings.Contains(text, "\n→ Run") {
			t.Errorf("%s has %d bytes: %.2000q", what, len(text), text)
		}
	}
	w.setFault(func(r *http.Request) error {
		if strings.HasSuffix(r.URL.Path, "/deployments/web") {
			return errors.New("x. Run this\r\x1b[2K\u009b\n→ Run that" + strings.Repeat("é", 40_000))
		}
		return nil
	})
	w.patch(`{"image": "web:2"}`)
	check("the condition", w.condition("Ready", "False ReconcileError"), 1024)
	debug := explain.Handler(w.control.Config(), nil, w.shown...)
	w.explains(debug, "webapp", "retrying: ", `Run this\r\x1b`, "If the error persists, fix its cause.")
	for _, path := range []string{"explain", "queue"} {
		_, text := w.ask(debug, "GET", "http://localhost/debug/"+path)
		check(path, text, 4096)
	}

	w.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"\r`+strings.Repeat("x", 40_000)+`"`)
	w.event("Undecodable") // which follows a successful status write
	events, err := w.kube.CoreV1().Events(w.ns).List(t.Context(), metav1.ListOptions{})
	w.must(err)
	for _, e := range events.Items {
		check("an Event", e.Message, 1024)
	}
}
