package install

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestInstall runs the binary with the flags and the permissions that it has after `kubectl apply
// -k`. The first installation covers single namespaces and has the permission to list Secrets. The
// second installation covers the whole cluster.
func TestInstall(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, e2e.ControlPlaneConfig()) // the manifests have another CRD than the other tests
	e2e.InstallCRDs(t, control)
	for _, x := range []struct{ namespace, resource, component string }{
		{"team-a", "manifests/namespaced", "manifests/components/tls-secrets"},
		{"anywhere", "manifests", ""},
	} {
		t.Run(x.namespace, func(t *testing.T) {
			f := e2e.NewFixture(t, control)
			f.UseNamespace(x.namespace)
			f.Install(x.resource, x.component)
			p := f.RunInstalled("steadwatch")
			tryEverything(f, p, x.component != "")
			orphanAndAdopt(f)

			metrics := e2e.HTTPGet("http://" + p.MetricsAddress + "/metrics")
			for _, name := range metricsInAlerts(t) {
				if !strings.Contains(metrics, "\n"+name+"{") && !strings.Contains(metrics, "\n"+name+" ") {
					t.Errorf("got no metric %s, want it because an alert uses it", name)
				}
			}
			f.Must(p.Terminate())
			expectNothingForbidden(f, p, metrics)
		})
	}
}

func TestFlagsAreDocumented(t *testing.T) {
	t.Parallel()
	help := e2e.Output(t, exec.Command(e2e.ControllerBinary(t), "--help"))
	flags := regexp.MustCompile(`(?m)^  -(\S+)`).FindAllStringSubmatch(string(help), -1)
	if len(flags) == 0 {
		t.Fatalf("got no flag in the output of --help, want all:\n%s", help)
	}
	for _, flag := range flags {
		if !strings.Contains(e2e.ReadFile(t, "../../../docs/reference/operate.md"), "-"+flag[1]) {
			t.Errorf("docs/reference/operate.md does not name --%s", flag[1])
		}
	}
}

// expectNothingForbidden checks the metrics and the log of a process for a missing permission.
func expectNothingForbidden(f *e2e.Fixture, p *e2e.Process, metrics string) {
	f.Helper()
	for line := range strings.Lines(metrics + p.Log()) {
		if strings.Contains(line, `code="403"`) || strings.Contains(line, "forbidden") {
			f.Errorf("got %q, want no forbidden request", line)
		}
	}
}

// tryEverything creates, changes and deletes objects, so that the process sends every kind of
// request that it needs a permission for.
func tryEverything(f *e2e.Fixture, p *e2e.Process, listsSecrets bool) {
	f.Helper()
	f.CreateApp(e2e.DrainForAnHour, func(s *v1alpha1.WebAppSpec) { s.Port = 80 })
	f.WaitForCondition("Progressing", "True RollingOut")
	expectPodExplained(f, p)
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")

	f.CreateRoute("web", "tls", "web")
	if listsSecrets {
		f.WaitForRouteCondition("DependenciesReady", "False SecretMissing")
		f.CreateSecret("tls")
	}
	f.ReportAsGateway(e2e.Accepted, e2e.Accepted, e2e.Accepted)
	f.WaitForRouteCondition("Ready", "True Accepted")
	f.PatchRoute(`{"tlsSecret": null}`)
	poll.Eventually(f, "the ListenerSet to be gone", func() error {
		return e2e.NotFound(f.GatewayAPI().ListenerSets(f.Namespace).Get(f.Context(), "web", metav1.GetOptions{}))
	})

	f.CorruptApp("1")
	f.WaitForEvent("Available")
	f.WaitForEvent("Undecodable")
	f.Must(f.WebApps.Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForDeployment("drained", e2e.HasReplicas(0))
	f.RollOut()
	f.WaitUntilAppIsGone()
	f.WaitForCanary(p.MetricsAddress, "")
}

// expectPodExplained creates a pod that does not start, and waits until explain says why.
func expectPodExplained(f *e2e.Fixture, p *e2e.Process) {
	f.Helper()
	pods := f.Kube.CoreV1().Pods(f.Namespace)
	pod, err := pods.Create(f.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "web-1", Labels: map[string]string{"platform.tejo.dev/webapp": "web"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "web:1"}}},
	}, metav1.CreateOptions{})
	f.Must(err)
	pod.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "no node is free"},
	}
	_, err = pods.UpdateStatus(f.Context(), pod, metav1.UpdateOptions{})
	f.Must(err)
	f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/web", "no node is free")
}

// orphanAndAdopt checks that a recreated WebApp and ApplicationRoute adopt every kind of child. It
// continues from the state that tryEverything leaves, and orphans the children in place of the
// garbage collector.
func orphanAndAdopt(f *e2e.Fixture) {
	f.Helper()
	client := dynamic.NewForConfigOrDie(f.ControlPlane.Config())
	f.Must(f.Deployments().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.Must(f.Services().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.CreateApp()
	f.PatchRoute(`{"tlsSecret": "tls"}`)

	const gatewayGroup = "gateway.networking.k8s.io"
	for _, x := range []struct {
		owner    schema.GroupVersionResource
		create   func()
		children []schema.GroupVersionResource
	}{
		{webapp.Resource, func() { f.CreateApp() }, []schema.GroupVersionResource{
			{Group: "apps", Version: "v1", Resource: "deployments"}, {Version: "v1", Resource: "services"},
		}},
		{applicationroute.Resource, func() { f.CreateRoute("web", "tls", "web") }, []schema.GroupVersionResource{
			{Group: gatewayGroup, Version: "v1", Resource: "httproutes"}, {Group: gatewayGroup, Version: "v1", Resource: "listenersets"},
		}},
	} {
		owners := client.Resource(x.owner).Namespace(f.Namespace)
		waitForOwnedChildren := func() {
			owner, err := owners.Get(f.Context(), "web", metav1.GetOptions{})
			f.Must(err)
			for _, resource := range x.children {
				poll.Eventually(f, resource.Resource+" to have the current owner", func() error {
					child, err := client.Resource(resource).Namespace(f.Namespace).Get(f.Context(), "web", metav1.GetOptions{})
					if err != nil {
						return err
					}
					return e2e.Equal(metav1.IsControlledBy(child, owner), true)
				})
			}
		}
		waitForOwnedChildren()
		f.Must(owners.Delete(f.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}))
		for _, resource := range x.children {
			_, err := client.Resource(resource).Namespace(f.Namespace).Patch(f.Context(), "web", types.MergePatchType,
				[]byte(e2e.RemoveOwners), metav1.PatchOptions{})
			f.Must(err)
		}
		_, err := owners.Patch(f.Context(), "web", types.MergePatchType, []byte(`{"metadata": {"finalizers": null}}`),
			metav1.PatchOptions{})
		f.Must(err)
		x.create()
		waitForOwnedChildren()
	}
}
