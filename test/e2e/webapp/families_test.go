package webapp

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const (
	preferDualStack  = "ipFamilyPolicy: PreferDualStack, "
	requireDualStack = "ipFamilyPolicy: RequireDualStack, "
)

func TestDualStackServiceWithOneListedFamily(t *testing.T) {
	t.Parallel()
	config := e2e.ControlPlaneConfig()
	config.DualStack = true
	control := controlplane.ForTest(t, config)
	e2e.InstallCRDs(t, control)

	for name, test := range map[string]struct{ base, first, second string }{
		"IPv6 preferred": {preferDualStack, "IPv6", "IPv4"},
		"IPv4 preferred": {preferDualStack, "IPv4", "IPv6"},
		"IPv6 required":  {requireDualStack, "IPv6", "IPv4"},
		"IPv4 required":  {requireDualStack, "IPv4", "IPv6"},
		"fixed address":  {preferDualStack + "clusterIP: 'fd00:96::20', ", "IPv6", "IPv4"},
		"headless":       {preferDualStack + "clusterIP: None, ", "IPv6", "IPv4"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, control)
			one, both := "ipFamilies: ["+test.first+"], ", "ipFamilies: ["+test.first+", "+test.second+"], "
			original := startWithService(f, test.base+one, both)
			expect := func(settings string) {
				t.Helper()
				f.Check("the addresses", e2e.Equal(fmt.Sprint(waitForServedSettings(f, both+settings).Spec.ClusterIPs),
					fmt.Sprint(original.Spec.ClusterIPs)))
			}

			declareService(f, test.base+one+"sessionAffinity: ClientIP")
			expect("sessionAffinity: ClientIP")

			_, err := f.Services().Patch(t.Context(), "web", types.MergePatchType, []byte(`{"spec": {"sessionAffinity": "None"}}`),
				metav1.PatchOptions{FieldManager: "other"})
			f.Must(err)
			expect("sessionAffinity: ClientIP")

			for _, families := range []string{both, one, "", one} {
				if families == "" && original.Spec.ClusterIP == corev1.ClusterIPNone {
					continue // Without addresses, Kubernetes returns to the cluster's order of families.
				}
				declareService(f, test.base+families)
				f.WaitForCondition("Ready", "True Available")
				expect("sessionAffinity: None")
			}
		})
	}

	const web, admin = `{name: web, port: 80}`, `{name: admin, port: 81}`
	for name, test := range map[string]struct{ hotfix, ports, service string }{
		"a port": {hotfix: `{"ports": [{"name": "admin", "port": 81}]}`, ports: web + ", " + admin},
		"a type": {hotfix: `{"type": "NodePort"}`, ports: web, service: "type: NodePort"},
	} {
		t.Run("the hotfix of "+name+" is adopted and dropped", func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, control)
			f.StartControllers()
			declare := func(ports, service string) {
				f.ApplyWebApp("web", "", "ports: ["+ports+"], service: {"+preferDualStack+"ipFamilies: [IPv6], "+service+"}")
			}
			declare(web, "")
			f.WaitForDeployment("it to exist", e2e.Exists)
			f.RollOut()
			original := waitForServedSettings(f, "ipFamilies: [IPv6, IPv4]")
			patchService(f, types.StrategicMergePatchType, `{"spec": `+test.hotfix+`}`)
			declare(test.ports, test.service)
			f.Settle()

			declare(web, "")

			waitForService(f, "ClusterIP [] [80]")
			f.Check("the addresses", e2e.Equal(fmt.Sprint(getService(f).Spec.ClusterIPs), fmt.Sprint(original.Spec.ClusterIPs)))
			f.WaitForEvent("FieldRemoved")
		})
	}

	t.Run("the policy changes", func(t *testing.T) {
		t.Parallel()
		const one, both = "ipFamilies: [IPv6], ", "ipFamilies: [IPv6, IPv4], "
		f := e2e.NewFixture(t, control)
		original := startWithService(f, one, one)
		for _, step := range []struct{ settings, want string }{
			{preferDualStack + one, both},
			{requireDualStack + one, requireDualStack + both},
			{one, requireDualStack + both}, // Kubernetes keeps the policy
			{"ipFamilyPolicy: SingleStack, " + one, one},
			{preferDualStack + one, both},
			{"", preferDualStack + both},
		} {
			declareService(f, step.settings)
			f.WaitForCondition("Ready", "True Available")
			f.Check("the primary address", e2e.Equal(waitForServedSettings(f, step.want).Spec.ClusterIP, original.Spec.ClusterIP))
		}

		declareService(f, preferDualStack+"ipFamilies: [IPv4]")
		f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False Invalid"), "ipFamilies", "kubectl delete service/web"))
		f.Must(f.Services().Delete(t.Context(), "web", metav1.DeleteOptions{}))
		waitForServedSettings(f, "ipFamilies: [IPv4, IPv6]")
	})
}

func TestPreferDualStackOnASingleStackCluster(t *testing.T) {
	t.Parallel()
	const settings = preferDualStack + "ipFamilies: [IPv4], "
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	startWithService(f, settings, settings)

	declareService(f, settings+"sessionAffinity: ClientIP")

	waitForServedSettings(f, settings+"sessionAffinity: ClientIP")
}

// startWithService starts the controllers and creates a WebApp with the declared settings. It returns the Service once that has
// the wanted settings.
func startWithService(f *e2e.Fixture, declared, want string) *corev1.Service {
	f.Helper()
	f.StartControllers()
	declareService(f, declared)
	f.WaitForDeployment("it to exist", e2e.Exists)
	f.RollOut()
	return waitForServedSettings(f, want)
}
