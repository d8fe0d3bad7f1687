package sweep_test

import (
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

func TestReportNamesEachGoneThatNeverMatched(t *testing.T) {
	t.Parallel()
	controller := toyOf(func(c *toy, _ *corev1.ConfigMap) error {
		if _, err := c.secrets.Get(c.ctx, "copy", metav1.GetOptions{}); err == nil {
			return nil
		}
		if err := c.ensureSecret(named("temporary")); err != nil {
			return err
		}
		if err := c.secrets.Delete(c.ctx, "temporary", metav1.DeleteOptions{}); err != nil {
			return err
		}
		return c.ensureSecret(named("copy"))
	})
	const secret = "{apiVersion: v1, kind: Secret, metadata: {name: copy}}"
	steps := []sweep.Step{
		{Apply: spec("v: a"), Want: secret, Gone: "{apiVersion: v1, kind: Secret, metadata: {name: temporary}}"},
		{Delete: spec(""), Gone: strings.Join([]string{
			"{apiVersion: v1, kind: ConfigMap, data: {v: a}}",
			"{apiVersion: v1, kind: ConfigMap, metadata: {name: spec}}",
			"{apiVersion: v1, kind: Secret, metadata: {name: copies}}",
			"{apiVersion: v1, kind: ConfigMap, metadata: {name: copy}}",
			"{apiVersion: v1, kind: Secret, metadata: {labels: {a: b}}}",
			"{apiVersion: v1, kind: Service}",
		}, "\n---\n")},
	}

	report, err := sweepRuns(t, sweep.Scenario{Controller: controller, Steps: steps}, "^step1-restart$")

	got := expect(t, report, err, "0 of 1 runs have findings", "Secret/copies (step 2, entry 3)", "ConfigMap/copy (step 2, entry 4)",
		"(step 2, entry 5)", "(step 2, entry 6)")
	if count := strings.Count(got, "an entry of gone that never matched"); count != 4 || err != nil {
		t.Errorf("got %d entries and the error %v, want 4 and no error", count, err)
	}
}
