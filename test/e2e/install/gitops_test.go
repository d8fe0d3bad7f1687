package install

import (
	"bytes"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// everyKustomization returns a kustomization with a shard, the monitoring and every component.
func everyKustomization(t *testing.T) string {
	components, err := fs.Glob(os.DirFS("../../.."), "manifests/components/*")
	if err != nil {
		t.Fatal(err)
	}
	return "\nresources: [manifests, manifests/shard, manifests/monitoring]\ncomponents: [" + strings.Join(components, ", ") + "]"
}

func TestOverlayWithAnotherNamespaceAPrefixAndLabels(t *testing.T) {
	t.Parallel()
	manifests := e2e.Kustomize(t, everyKustomization(t)+e2e.Relocation)
	if bytes.Contains(manifests, []byte("steadwatch-system")) {
		t.Error("got manifests that still name steadwatch-system, want only the new namespace")
	}
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	installMonitoringCRDs(f)
	f.Must(f.ControlPlane.Apply(t.Context(), manifests))
	f.WaitForAuthorizer()

	schema, err := f.Kube.FlowcontrolV1().FlowSchemas().Get(t.Context(), "acme-steadwatch-leases", metav1.GetOptions{})
	f.Must(err)
	f.Check("the subject of the FlowSchema", e2e.Equal(schema.Spec.Rules[0].Subjects[0].ServiceAccount.Name, "acme-steadwatch"))

	// run starts the binary under the ServiceAccount of a Deployment.
	run := func(name string, flags ...string) *e2e.Process {
		deployment, err := f.Kube.AppsV1().Deployments("elsewhere").Get(t.Context(), name, metav1.GetOptions{})
		f.Must(err)
		config, err := f.ControlPlane.ServiceAccountConfig(t.Context(), "elsewhere", deployment.Spec.Template.Spec.ServiceAccountName)
		f.Must(err)
		flags = append(flags, "--namespaces=", "--leader-election-namespace=elsewhere", "--tls-secrets", "--watch-canary-interval=1s")
		return f.RunBinary(f.KubeconfigOf(config), append(flags, e2e.LongLeaseFlag)...)
	}
	processes := map[string]*e2e.Process{
		"":               run("acme-steadwatch"),
		`{shard="blue"}`: run("acme-steadwatch-shard-blue", "--shard=blue"),
	}

	runScript(f, e2e.CodeBlock(t, installGuide, "Try it", "sh"))
	for labels, p := range processes {
		f.WaitForCanary(p.MetricsAddress, labels)
		expectNothingForbidden(f, p, e2e.HTTPGet("http://"+p.MetricsAddress+"/metrics"))
	}
}

func TestGitOpsToolsKeepTheCRDsAndTheDashboard(t *testing.T) {
	t.Parallel()
	helm := exec.Command(controlplane.Binary(t, "helm"), "template", chart, "--set=monitoring.enabled=true,commonLabels.team=a")
	for source, manifests := range map[string][]byte{"kustomize": e2e.Kustomize(t, everyKustomization(t)), "Helm": e2e.Output(t, helm)} {
		// Flux replaces ${name} with an empty string if it has no such variable, and leaves $name alone.
		if bytes.Contains(manifests, []byte("${")) {
			t.Errorf("%s: got ${ in the manifests, want nothing that Flux substitutes", source)
		}
		objects := comparableObjects(t, manifests)
		for _, crd := range []string{"webapps.platform.tejo.dev", "applicationroutes.networking.tejo.dev"} {
			metadata := e2e.ToJSON(objects["CustomResourceDefinition /"+crd].(map[string]any)["metadata"])
			if err := e2e.Contains(metadata, `"helm.sh/resource-policy":"keep"`, `"kustomize.toolkit.fluxcd.io/prune":"disabled"`,
				`"argocd.argoproj.io/sync-options":"Prune=false,Delete=false"`, `"steadwatch.tejo.dev/keep":"steadwatch"`); err != nil {
				t.Errorf("%s: %s: %v", source, crd, err)
			}
		}
	}
}

func TestPatchSelectsAnObjectByItsNameAlone(t *testing.T) {
	t.Parallel()
	manifests := e2e.Kustomize(t, `
resources: [manifests]
patches:
- patch: "{apiVersion: apps/v1, kind: Deployment, metadata: {name: steadwatch, labels: {patched: a}}}"
- patch: "{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: steadwatch-leases, labels: {patched: b}}}"`)
	if err := e2e.Contains(string(manifests), "patched: a", "patched: b"); err != nil {
		t.Error(err)
	}
}

func TestSecondFieldManagerFindsNoConflict(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	installMonitoringCRDs(f)
	runScript(f, "for name in team-a team-b elsewhere; do kubectl create namespace $name; done")

	f.ExpectServerSideApplyChangesNothing([]byte(e2e.ReadFile(t, "../../../manifests/install.yaml")))
	f.ExpectServerSideApplyChangesNothing(e2e.Kustomize(t, "resources: [manifests/namespaced]"))
	f.ExpectServerSideApplyChangesNothing(e2e.Kustomize(t, everyKustomization(t)))

	template := exec.Command(controlplane.Binary(t, "helm"), "template", chart, "--namespace=elsewhere", "--values=-")
	template.Stdin = strings.NewReader(everyOption)
	rendered := e2e.Output(t, template)
	f.ExpectServerSideApplyChangesNothing(rendered)
	if bytes.Contains(rendered, []byte("steadwatch-system")) {
		t.Error("got a chart that names steadwatch-system, want only the namespace of the release")
	}
}

// Two replicas start right after the installation. Then a tenant creates objects, edits them twice in a row, and deletes
// their namespace.
func TestHealthyInstallationLogsNoError(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true, CRDs: e2e.GatewayCRDs(t)}))
	e2e.CreateGateway(t, f.ControlPlane, "public")
	e2e.ControllerBinary(t) // builds the binary, so that the CRDs are still new when it starts
	runScript(f, "kubectl apply -f manifests/")
	replicas := []*e2e.Process{f.RunInstalled("steadwatch", e2e.LongLeaseFlag), f.RunInstalled("steadwatch", e2e.LongLeaseFlag)}
	runScript(f, "kubectl wait --for=condition=Established -f manifests/crd/")

	apps := map[string]string{"web": "port: 80", "drained": "drainTimeout: 1m", "third": "port: 8080"}
	for name, spec := range apps {
		f.ApplyWebApp(name, "", spec)
		f.CreateRoute(name, "tls", "web")
	}
	for name, spec := range apps {
		f.WaitForConditionOf(name, "Ready", "True Available")
		for count := 2; count <= 3; count++ {
			f.ApplyWebApp(name, "", fmt.Sprint(spec, ", replicas: ", count))
		}
		f.WaitForConditionOf(name, "Ready", "True Available")
	}
	f.PatchRoute(`{"hostnames": ["a.example.com"]}`)
	f.PatchRoute(`{"hostnames": ["b.example.com"]}`)
	f.WaitForHTTPRoute("the second edit", func(r *gatewayv1.HTTPRoute) bool { return r.Spec.Hostnames[0] == "b.example.com" })
	// The namespace controller deletes the kinds in a random order. Make sure that some children go before their owners.
	runScript(f, fmt.Sprintf(`kubectl delete namespace %[1]s --wait=false
		kubectl delete --namespace=%[1]s --ignore-not-found --wait=false service/web httproute/web
		kubectl wait --for=delete namespace/%[1]s --timeout=3m`, f.Namespace))

	for _, p := range replicas {
		for line := range strings.Lines(p.Log()) {
			if strings.HasPrefix(line, "E") {
				t.Errorf("got an error in the log, want none: %s", line)
			}
		}
	}
}
