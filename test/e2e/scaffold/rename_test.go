package scaffold

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const (
	growGuide = "../../../docs/guides/grow-a-project.md"
	// fakeKo stands in for ko, because the cluster's pods are simulated. TestNewProjectDeploys covers the image.
	fakeKo = "#!/bin/sh\nsed 's|ko://|registry.example.com/|' bin/unresolved.yaml\n"
	// localService makes the Service of the conversion lead to a port of this machine, because there is no kube-proxy.
	localService = `
patches:
- target: {kind: Service}
  patch: |
    - {op: replace, path: /spec, value: {type: ExternalName, externalName: localhost}}
- target: {kind: CustomResourceDefinition, name: websites.shop.acme.io}
  patch: |
    - {op: replace, path: /spec/conversion/webhook/clientConfig/service/port, value: %s}
`
	getVersions = "kubectl get crd websites.shop.acme.io -o 'jsonpath={.spec.versions[*].name}'"
)

// renameSection matches the guide's section "Rename a field".
var renameSection = regexp.MustCompile(`(?s)\n## Rename a field\n(.*?)\n## `)

// renameSteps returns the parts of that section by their headings. The first part has the empty heading.
func renameSteps(t *testing.T) map[string]string {
	t.Helper()
	steps := map[string]string{}
	for part := range strings.SplitSeq(renameSection.FindStringSubmatch(e2e.ReadFile(t, growGuide))[1], "\n### ") {
		heading, text, _ := strings.Cut(part, "\n")
		steps[heading] = text
	}
	return steps
}

// deployedProject is a new project with a cluster. The test runs the programs of the cluster's Deployments itself.
type deployedProject struct {
	*e2e.Fixture
	dir, env string
}

func (p deployedProject) run(script string) string {
	p.Helper()
	return string(e2e.Output(p, e2e.Shell(p.T, p.dir, p.env+script)))
}

// start runs the project's program with the arguments and the ServiceAccount of a Deployment.
func (p deployedProject) start(deployment string, flags ...string) *e2e.Process {
	p.Helper()
	get := func(path string) string {
		return p.run(fmt.Sprintf("kubectl get -n shop-system deployment/%s -o 'jsonpath={.spec.template.spec%s}'", deployment, path))
	}
	account := get(".serviceAccountName")
	args := strings.NewReplacer("$(CRDS)", get(`.containers[0].env[?(@.name=="CRDS")].value`), "$(NAMESPACE)", "shop-system",
		"$(SERVICE)", account).Replace(get(".containers[0].args[*]"))
	p.WaitForAuthorizer()
	config, err := p.ControlPlane.ServiceAccountConfig(p.Context(), "shop-system", account)
	p.Must(err)
	args += noServers + " --leader-election-namespace=shop-system --kubeconfig=" + p.KubeconfigOf(config)
	return e2e.StartProgram(p, p.dir+"/bin/controller", nil, append(strings.Fields(args), flags...)...)
}

// expectStored waits until the sample is stored in a version, and checks that it has kept its image.
func (p deployedProject) expectStored(version, field string) {
	p.Helper()
	poll.Eventually(p, "the sample to be stored in "+version, func() error {
		stored, err := p.ControlPlane.EtcdGet(p.Context(), "/registry/shop.acme.io/websites/default/website-sample")
		p.Must(err)
		return e2e.Contains(string(stored), `{"apiVersion":"shop.acme.io/`+version+`","kind"`, `"spec":{"`+field+`":"nginx:1.28"}`)
	})
	poll.Eventually(p, "the sample in v2", func() error {
		got, _ := e2e.Shell(p.T, p.dir, p.env+"kubectl get websites.v2.shop.acme.io website-sample -o 'jsonpath={.spec}' 2>&1").Output()
		return e2e.Equal(string(got), `{"containerImage":"nginx:1.28"}`)
	})
}

// TestRenameAField follows the guide in a new project whose first release has stored an object.
func TestRenameAField(t *testing.T) {
	t.Parallel()
	steps, dir := renameSteps(t), e2e.NewProject(t)
	p := deployedProject{Fixture: e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true})), dir: dir}
	p.env = fmt.Sprintf("export GOWORK=off KUBECONFIG=%q PATH=$PWD/bin:%q:$PATH OVERLAY=bin/overlay\n",
		p.ControlPlane.KubeconfigFile(), filepath.Dir(controlplane.Binary(t, "kubectl")))
	p.Must(os.WriteFile(dir+"/bin/ko", []byte(fakeKo), 0o700))
	// This kind gets a second version without moves. It must not get a webhook.
	p.run(`go run -C ../steadwatch ./cmd/scaffold add -kind Connection -controller=false "$PWD"`)
	const base = "resources: [../../manifests/base]"
	p.run("mkdir bin/overlay; echo '" + base + "' >bin/overlay/kustomization.yaml; make deploy IMAGE=a; cp bin/install.yaml bin/first.yaml")
	if first := e2e.ReadFile(t, dir+"/bin/first.yaml"); strings.Contains(first, "conversion") {
		t.Errorf("got these objects without moves, want none for a conversion:\n%s", first)
	}
	poll.Eventually(t, "the first release", func() error { return e2e.Shell(t, dir, p.env+"kubectl apply -f manifests/samples").Run() })

	kustomization := dir + "/manifests/base/kustomization.yaml"
	const webhookOn, webhookOff = "\n- ../conversion", "\n# - ../conversion"
	replaceInFile(t, kustomization, webhookOff, webhookOn)
	wantFailure(t, dir, p.env+"make test", "No kind declares moves")
	replaceInFile(t, kustomization, webhookOn, webhookOff)

	followText(t, dir, p.env, steps[""])
	checkRelocatedConversion(p)
	const refusal = "no pod in shop-system serves the conversion of websites.shop.acme.io"
	wantFailure(t, dir, p.env+"make -o generate run", refusal)

	t.Log("While the webhook's pods cannot start, the CRD does not change.")
	address, metrics := e2e.FreeAddress(t), e2e.FreeAddress(t)
	_, port, _ := net.SplitHostPort(address)
	writeFile(t, dir+"/bin/overlay/kustomization.yaml", base+fmt.Sprintf(localService, port))
	wantFailure(t, dir, p.env+"kubectl cordon node-0; make -o generate deploy IMAGE=a TIMEOUT=1s", "webhook is not ready")
	wantFailure(t, dir, p.env+"make -o generate run", refusal)
	p.Check("the versions", e2e.Equal(p.run(getVersions), "v1alpha1"))

	t.Log("The webhook serves the kind while no controller runs.")
	p.run("kubectl uncordon node-0; go build -o bin/ ./cmd/controller")
	webhook := p.start("shop-conversion", "--conversion-bind-address="+address, "--metrics-bind-address="+metrics)
	p.WaitForResponse("http://"+metrics+"/metrics", `steadwatch_conversion_served{crd_name="websites.shop.acme.io"} 0`)
	followText(t, dir, p.env, steps["Release it"])
	p.expectStored("v1alpha1", "image")
	p.WaitForResponse("http://"+metrics+"/metrics", `steadwatch_conversion_served{crd_name="websites.shop.acme.io"} 1`)
	p.run(`cp bin/install.yaml bin/second.yaml
		sed 's/port: 443/port: ` + port + `/' manifests/base/crds.yaml >bin/crds.yaml
		bash hack/apply.sh kubectl bin/crds.yaml`) // as in "make run"
	wantFailure(t, dir, p.env+"kubectl auth can-i patch crd/other.acme.io --as=system:serviceaccount:shop-system:shop-conversion", "no")

	t.Log("The API server refuses the CRD of the first release.")
	wantFailure(t, dir, p.env+"bash hack/apply.sh kubectl bin/first.yaml", "spec.conversion")
	p.expectStored("v1alpha1", "image")

	t.Log("A controller for v2 starts with an object that is stored in v1alpha1.")
	followText(t, dir, p.env, steps["Move the controller"])
	p.run("go build -o bin/ ./cmd/controller")
	controller := p.start("shop")
	p.run("kubectl get connections.v2.shop.acme.io connection-sample --as=system:serviceaccount:shop-system:shop")
	p.run("kubectl wait websites.v2.shop.acme.io website-sample --for=condition=Ready --timeout=3m")
	p.Check("the Deployment", e2e.Contains(p.run("kubectl get deployment/website-sample -o yaml"), "shop.acme.io/v2", "image: nginx:1.28"))
	p.Must(controller.Terminate())

	followText(t, dir, p.env, steps["Change the storage version"])
	p.expectStored("v2", "containerImage")
	p.run("sed 's/containerImage/otherImage/' bin/install.yaml >bin/renamed.yaml")
	wantFailure(t, dir, p.env+"bash hack/apply.sh kubectl bin/renamed.yaml", "are stored in v2, and would lose a field")
	followText(t, dir, p.env, steps["Retire a version"])
	p.expectStored("v2", "containerImage")
	p.run("kubectl apply --server-side -f manifests/samples")

	t.Log("A rollback goes back to the first release that has the moves.")
	p.run("bash hack/apply.sh kubectl bin/second.yaml")
	poll.Eventually(t, "the sample in v1alpha1", func() error {
		got, _ := e2e.Shell(t, dir, p.env+"kubectl get websites.v1alpha1.shop.acme.io website-sample -o 'jsonpath={.spec}' 2>&1").Output()
		return e2e.Equal(string(got), `{"image":"nginx:1.28"}`)
	})

	t.Log("The webhook is kept as long as the CRD.")
	wantFailure(t, dir, p.env+"kubectl delete -k $OVERLAY --timeout=1m", `deployments.apps "shop-conversion" is forbidden`)
	wantFailure(t, dir, p.env+"make undeploy", "Nothing was deleted")
	p.expectStored("v2", "containerImage")
	p.run(e2e.CodeBlock(t, "docs/guides/deploy-an-operator.md", "Uninstall", "sh"))
	p.Check("what is left", e2e.Equal(p.run("kubectl get -k $OVERLAY --ignore-not-found -o name"), "namespace/shop-system\n"))
	p.Must(webhook.Terminate())

	replaceInFile(t, kustomization, webhookOn, webhookOff)
	wantFailure(t, dir, p.env+"make test", "Enable the line with ../conversion")
	wantFailure(t, dir, p.env+"rm -r pkg/apis/shop/v1alpha1; make test", "keep the version from which they start")
}

// checkRelocatedConversion checks that the CRD and the role follow a Service and a Secret that an overlay has renamed.
func checkRelocatedConversion(p deployedProject) {
	p.Helper()
	writeFile(p.T, p.dir+"/kustomization.yaml", "resources: [manifests/monitoring-tls]"+e2e.Relocation)
	relocated := strings.Join(strings.Fields(p.run("kubectl kustomize .")), " ")
	p.Check("the relocated manifests", e2e.Contains(relocated, "service: name: acme-shop-conversion namespace: elsewhere",
		"resourceNames: - acme-shop-conversion", "serviceAccountName: acme-shop-conversion", "resourceNames: - websites.shop.acme.io"))
	p.Check("the Deployments with a certificate for scrapes", e2e.Equal(strings.Count(relocated, "mountPath: /etc/metrics-tls"), 2))
}
