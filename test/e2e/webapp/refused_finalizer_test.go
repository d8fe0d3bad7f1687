package webapp

import (
	"fmt"
	"strings"
	"testing"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const finalizersAreFrozen = "the finalizers are frozen"

// freezeFinalizers makes the API server refuse every change to the finalizers of the WebApps in the test's namespace.
func freezeFinalizers(f *e2e.Fixture) {
	f.Helper()
	f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [platform.tejo.dev], apiVersions: ["*"], resources: [webapps], operations: [UPDATE]}]
  validations:
  - expression: object.metadata.?finalizers.orValue([]) == oldObject.metadata.?finalizers.orValue([])
    message: %[2]s
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s, validationActions: [Deny]}`, f.Namespace, finalizersAreFrozen)))
	poll.Eventually(f, "the policy to take effect", func() error {
		patch := []byte(`{"metadata": {"finalizers": ["example.com/probe"]}}`)
		dryRun := metav1.PatchOptions{DryRun: []string{metav1.DryRunAll}}
		_, err := f.UntypedApps().Patch(f.Context(), "web", types.MergePatchType, patch, dryRun)
		return e2e.Contains(fmt.Sprint(err), finalizersAreFrozen)
	})
}

func TestStatusNamesARefusedChangeOfTheFinalizer(t *testing.T) {
	t.Parallel()
	deleteApp := func(f *e2e.Fixture) { f.Must(f.UntypedApps().Delete(f.Context(), "web", metav1.DeleteOptions{})) }
	for name, test := range map[string]struct {
		hasFinalizer bool
		change       func(*e2e.Fixture)
		want         kstatus.Status
	}{
		"added":   {false, func(f *e2e.Fixture) { f.PatchApp(`{"drainTimeout": "1m"}`) }, kstatus.FailedStatus},
		"removed": {true, func(f *e2e.Fixture) { f.PatchApp(`{"drainTimeout": null}`) }, kstatus.FailedStatus},
		"deleted": {true, deleteApp, kstatus.TerminatingStatus},
		"undecodable and deleted": {true, func(f *e2e.Fixture) {
			deleteApp(f)
			f.CorruptApp("1d")
		}, kstatus.TerminatingStatus},
		"too large and deleted": {true, func(f *e2e.Fixture) {
			f.PatchApp(`{"template": {"metadata": {"annotations": {"a": "` + strings.Repeat("a", 70_000) + `"}}}}`)
			deleteApp(f)
		}, kstatus.TerminatingStatus},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.CreateApp()
			if test.hasFinalizer {
				patch := fmt.Appendf(nil, `{"metadata": {"finalizers": [%q]}, "spec": {"drainTimeout": "1m"}}`, v1alpha1.Finalizer)
				_, err := f.WebApps.Patch(f.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{})
				f.Must(err)
			}
			freezeFinalizers(f)
			test.change(f)

			f.StartControllers()

			poll.Eventually(t, "the refusal in the status", func() error {
				app, err := f.UntypedApps().Get(f.Context(), "web", metav1.GetOptions{})
				f.Must(err)
				return e2e.Contains(e2e.ToJSON(status.Conditions(app)), finalizersAreFrozen)
			})
			expectKstatus(f, test.want)
		})
	}
}
