//go:build long

package sweep

// These tests run the sweep (see docs/tutorials/first-sweep.md) on the real binary, with the real garbage collector
// and Deployment controller. The gateway is simulated, and accepts everything. invariants_test.go
// defines the conditions that must hold throughout a run.

import (
	"cmp"
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayclient "sigs.k8s.io/gateway-api/pkg/client/clientset/versioned"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
	"github.com/steadwatch/steadwatch/test/e2e"
)

type sweepSteps = []sweep.Step

// faultsIn returns the steps setup, swept and then, in that order. Faults are injected only in
// swept, but they can last through the next step.
func faultsIn(setup sweepSteps, swept sweep.Step, then ...sweep.Step) sweepSteps {
	steps := slices.Concat(setup, sweepSteps{swept}, then)
	for i := range steps {
		steps[i].NoFaults = i != len(setup)
	}
	return steps
}

const wantReady = `status: {conditions: [{type: Ready, status: "True"}]}`

const configMapPatch = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {a: b}}"

// settleFor returns the Settle for steps. An update of a ConfigMap waits for 5 seconds, and a fault has to last until the
// reconcile after that. All other steps keep the default, which is faster.
func settleFor(steps sweepSteps) time.Duration {
	if slices.ContainsFunc(steps, func(s sweep.Step) bool { return s.Patch == configMapPatch }) {
		return 6 * time.Second
	}
	return 0
}

func appScenarios() map[string]sweepSteps {
	app := func(fields string) string {
		return "{apiVersion: platform.tejo.dev/v1alpha1, kind: WebApp, metadata: {name: web}, " + fields + "}"
	}
	patch := func(spec string) sweep.Step { return sweep.Step{Patch: app("spec: " + spec), Want: app(wantReady)} }
	config := sweep.Step{Apply: "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}}"}
	editConfig := sweep.Step{
		Patch: configMapPatch,
		// The WebApp is still Ready while the update waits.
		Want: app(wantReady) + `
---
{apiVersion: apps/v1, kind: Deployment,
 spec: {template: {metadata: {annotations: {platform.tejo.dev/config-hash: web/460f5587d730bf636cf77887fae442d3}}}}}`,
	}
	create := sweep.Step{
		Apply: app(`spec: {image: "web:1", replicas: 1, configRef: web, drainTimeout: 1h}`),
		Want:  app(wantReady),
	}
	createWithoutDrain := sweep.Step{
		Apply: app(`spec: {image: "web:1", replicas: 1, configRef: web}`),
		Want:  app(wantReady),
	}
	remove := sweep.Step{Delete: app(""), Gone: app("") + "\n---\n{apiVersion: apps/v1, kind: Deployment}"}
	orphan := sweep.Step{Delete: app(""), Propagation: metav1.DeletePropagationOrphan, Gone: app("")}
	newImage := patch(`{image: "web:2"}`)
	oldImage := patch(`{image: "web:1"}`)
	scale := patch(`{replicas: 2}`)

	return map[string]sweepSteps{
		"create": faultsIn(sweepSteps{config}, create, remove),
		"config": faultsIn(sweepSteps{config, create}, editConfig, scale),
		"image":  faultsIn(sweepSteps{config, create}, newImage, oldImage),
		"scale":  faultsIn(sweepSteps{config, create}, scale, orphan, create),
		"delete": faultsIn(sweepSteps{config, create}, remove, create),
		"orphan": faultsIn(sweepSteps{config, create}, orphan, create),
		"adopt":  faultsIn(sweepSteps{config, create, orphan}, create, editConfig),

		"without-drain": faultsIn(sweepSteps{config}, createWithoutDrain, remove),
		"drop-drain":    faultsIn(sweepSteps{config, create}, patch(`{drainTimeout: null}`), remove),
	}
}

func routeScenarios() map[string]sweepSteps {
	route := func(fields string) string {
		return "{apiVersion: networking.tejo.dev/v1alpha1, kind: ApplicationRoute, metadata: {name: web}, " + fields + "}"
	}
	patch := func(spec string) sweep.Step { return sweep.Step{Patch: route("spec: " + spec), Want: route(wantReady)} }
	const gateway = "{apiVersion: gateway.networking.k8s.io/v1, kind: Gateway, metadata: {name: public}, "
	status := gatewayv1.GatewayStatus{Conditions: e2e.ParseConditions(1, "Programmed=True")}
	programmed := sweep.Step{Patch: gateway + "status: " + e2e.ToJSON(status) + "}"}
	dependencies := sweep.Step{Apply: gateway + `spec: {gatewayClassName: public, listeners: [{name: http, port: 80, protocol: HTTP}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: shop}, spec: {ports: [{port: 80}]}}
---
{apiVersion: v1, kind: Service, metadata: {name: canary}, spec: {ports: [{port: 81}]}}
---
{apiVersion: v1, kind: Secret, metadata: {name: tls}}`}
	const spec = "spec: {hostnames: [shop.example.com], backends: [{service: shop, port: 80}]}"
	create := sweep.Step{Apply: route(spec), Want: route(wantReady)}
	remove := sweep.Step{Delete: route(""), Gone: "{apiVersion: gateway.networking.k8s.io/v1, kind: HTTPRoute}"}
	addTLS := patch("{tlsSecret: tls}")
	dropTLS := patch("{tlsSecret: null}")
	newBackend := patch("{backends: [{service: canary, port: 81}]}")

	return map[string]sweepSteps{
		"create":   faultsIn(sweepSteps{dependencies, programmed}, create, addTLS),
		"add-tls":  faultsIn(sweepSteps{dependencies, programmed, create}, addTLS, dropTLS),
		"drop-tls": faultsIn(sweepSteps{dependencies, programmed, create, addTLS}, dropTLS, addTLS),
		"backend":  faultsIn(sweepSteps{dependencies, programmed, create}, newBackend, remove),
		"delete":   faultsIn(sweepSteps{dependencies, programmed, create, addTLS}, remove, create),
	}
}

// newSweep starts a control plane, and returns a scenario that lacks only its steps.
func newSweep(t *testing.T) sweep.Scenario {
	control := controlplane.ForTest(t, controlplane.Config{
		Full: true,
		CRDs: append(e2e.GatewayCRDs(t), "../../../manifests/crd"),
	})
	e2e.CreateGateway(t, control, "public") // for its GatewayClass; each run has a Gateway of its own
	const timeout = 40 * time.Second        // the longest backoff is 30 seconds
	return sweep.Scenario{
		ControlPlane: control,
		Controller:   run(e2e.ControllerBinary(t)),
		Invariant:    checkInvariants,
		Timeout:      timeout,
	}
}

// run returns a Controller that runs the given build of cmd/controller.
func run(binary string) sweep.RunFunc {
	return sweep.Program{Command: []string{
		binary, "--namespaces=$NAMESPACE", "--leader-election-namespace=$NAMESPACE", "--tls-secrets",
		"--default-gateway=$NAMESPACE/public", "--health-probe-bind-address=", "--metrics-bind-address=", "--debug-bind-address=",
	}}.Run
}

var previous = flag.String("previous", "", "the build of cmd/controller that TestUpgrade starts with (default: the current build)")

// The previous version writes the children of two WebApps, and one WebApp orphans its children. The
// current version must roll out nothing, and must then update, adopt and delete these children.
func TestUpgrade(t *testing.T) {
	app := func(name, fields string) string {
		return "{apiVersion: platform.tejo.dev/v1alpha1, kind: WebApp, metadata: {name: " + name + "}, " + fields + "}"
	}
	apply := func(name, image string) sweep.Step {
		spec := `spec: {image: "` + image + `", replicas: 1, configRef: web, template: {spec: {containers: [{name: a, args: [a]}]}},
  strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}, ports: [{name: a, port: 80, targetPort: 8080}, {name: b, port: 81}]}`
		return sweep.Step{Apply: app(name, spec), Want: app(name, wantReady)}
	}
	before := sweepSteps{
		{Apply: "{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {a: b}}"},
		apply("web", "web:1"),
		apply("orphaned", "web:1"),
		{Delete: app("orphaned", ""), Propagation: metav1.DeletePropagationOrphan, Gone: app("orphaned", "")},
	}
	after := sweepSteps{apply("web", "web:2"), apply("orphaned", "web:2"), {Delete: app("web", "")}}
	report, err := sweep.Run(t.Context(), sweep.Scenario{
		CRDs:       []string{"../../../manifests/crd"},
		Controller: run(e2e.ControllerBinary(t)),
		Steps:      slices.Concat(before, after),
		Upgrade:    &sweep.Upgrade{Previous: run(cmp.Or(*previous, e2e.ControllerBinary(t))), AfterStep: len(before)},
	}, sweep.Options{Only: regexp.MustCompile("upgrade")})
	if err != nil {
		t.Fatal(err)
	}
	if t.Log(report); len(report.Causes) > 0 {
		t.Error("the upgrade has findings")
	}
}

func TestSweep(t *testing.T) {
	scenario := newSweep(t)
	for name, steps := range appScenarios() {
		scenario := scenario
		scenario.Steps, scenario.Settle = steps, settleFor(steps)
		t.Run("app-"+name, func(t *testing.T) { sweep.Test(t, scenario) })
	}
	for name, steps := range routeScenarios() {
		scenario.Steps, scenario.Actor = steps, acceptEverything
		t.Run("route-"+name, func(t *testing.T) { sweep.Test(t, scenario) })
	}
}

// acceptEverything simulates a gateway that accepts every object. A status update that fails with a
// conflict needs no retry, because the newer object causes another event.
func acceptEverything(ctx context.Context, config *rest.Config) error {
	client := gatewayclient.NewForConfigOrDie(config)
	accept := func(o any) {
		switch o := o.(type) {
		case *gatewayv1.ListenerSet:
			if set := o.DeepCopy(); !listenerSetAccepted(set) {
				set.Status.Conditions = e2e.ParseConditions(set.Generation, e2e.Accepted)
				_, _ = client.GatewayV1().ListenerSets(set.Namespace).UpdateStatus(ctx, set, metav1.UpdateOptions{})
			}
		case *gatewayv1.HTTPRoute:
			if route := o.DeepCopy(); !httpRouteAccepted(route) {
				route.Status.Parents = []gatewayv1.RouteParentStatus{{
					ControllerName: "example.com/gateway",
					ParentRef:      route.Spec.ParentRefs[0],
					Conditions:     e2e.ParseConditions(route.Generation, e2e.Accepted),
				}}
				_, _ = client.GatewayV1().HTTPRoutes(route.Namespace).UpdateStatus(ctx, route, metav1.UpdateOptions{})
			}
		}
	}
	watched := map[string]runtime.Object{"listenersets": &gatewayv1.ListenerSet{}, "httproutes": &gatewayv1.HTTPRoute{}}
	for resource, object := range watched {
		_, informer := cache.NewInformerWithOptions(cache.InformerOptions{
			ListerWatcher: cache.NewListWatchFromClient(client.GatewayV1().RESTClient(), resource, "", fields.Everything()),
			ObjectType:    object,
			Handler:       cache.ResourceEventHandlerFuncs{AddFunc: accept, UpdateFunc: func(_, o any) { accept(o) }},
		})
		go informer.RunWithContext(ctx)
	}
	<-ctx.Done()
	return nil
}

// A controller that adds its finalizer after creating the children passes every test without
// faults. But if the controller is down between these two writes, a WebApp can be deleted without a
// drain.
func TestSweepFindsLateFinalizer(t *testing.T) {
	scenario := newSweep(t)
	correct := scenario.Controller
	scenario.Steps = appScenarios()["create"]
	scenario.Controller = func(ctx context.Context, config *rest.Config) error {
		config.Wrap(e2e.Interceptor(dropFinalizerBeforeDeployment).Wrap)
		proxy, err := faultproxy.Start(config)
		if err != nil {
			return err
		}
		defer proxy.Close()
		return correct(ctx, proxy.Config())
	}
	report, err := sweep.Run(t.Context(), scenario, sweep.Options{Only: regexp.MustCompile("down")})
	if err != nil {
		t.Fatal(err)
	}
	t.Log(report)
	if err := e2e.Contains(report.String(), goneBeforePods, "FAULT: "); err != nil {
		t.Error(err)
	}
}

// dropFinalizerBeforeDeployment empties the patches of a WebApp until it has a Deployment. The next reconcile then adds the
// finalizer.
func dropFinalizerBeforeDeployment(r *http.Request, next http.RoundTripper) (*http.Response, error) {
	if !e2e.IsPatchOf(r, "webapps/web") {
		return next.RoundTrip(r)
	}
	path := strings.NewReplacer(v1alpha1.SchemeGroupVersion.String(), "apps/v1", "webapps", "deployments").Replace(r.URL.Path)
	request, err := http.NewRequestWithContext(r.Context(), http.MethodGet, "https://"+r.URL.Host+path, nil)
	if err != nil {
		return nil, err
	}
	request.Header.Set("Authorization", r.Header.Get("Authorization"))
	deployment, err := next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	deployment.Body.Close()
	if deployment.StatusCode == http.StatusNotFound {
		r.Body = io.NopCloser(strings.NewReader("[]"))
		r.GetBody = nil
		r.ContentLength = 2
	}
	return next.RoundTrip(r)
}

// The commands in docs/tutorials/first-sweep.md print the report that the page shows. After the fix on that page,
// they report no findings.
func TestSweepGuide(t *testing.T) {
	guide := e2e.ReadFile(t, "../../../docs/tutorials/first-sweep.md")
	block := func(language string) string {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(guide)[1]
	}
	if got, want := block("yaml"), e2e.ReadFile(t, "../../../examples/issuer/scenario.yaml"); got != want {
		t.Errorf("got the scenario\n%s\nwant that of the example:\n%s", got, want)
	}
	paste := func(goFlags string, wantExitCode int, want string) {
		t.Helper()
		command := exec.Command("hack/goenv.sh", "sh", "-ec", block("sh"))
		command.Dir, command.Env = "../../..", append(os.Environ(), "GOFLAGS="+goFlags)
		output, _ := command.CombinedOutput() // the exit code follows
		if err := errors.Join(e2e.Equal(command.ProcessState.ExitCode(), wantExitCode), e2e.Contains(string(output), want)); err != nil {
			t.Error(err)
		}
	}
	paste("", 1, block("text"))

	source, err := filepath.Abs("../../../examples/issuer/main.go")
	if err != nil {
		t.Fatal(err)
	}
	side := func(keep, drop string) string {
		return regexp.MustCompile(`(?m)^[`+drop+`].*\n|^[`+keep+`]`).ReplaceAllString(block("diff"), "")
	}
	fixed, overlay := filepath.Join(t.TempDir(), "main.go"), filepath.Join(t.TempDir(), "overlay.json")
	if err := errors.Join(
		os.WriteFile(fixed, []byte(strings.Replace(e2e.ReadFile(t, source), side("-", "+"), side("+", "-"), 1)), 0o600),
		os.WriteFile(overlay, fmt.Appendf(nil, `{"Replace": {%q: %q}}`, source, fixed), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	paste("-overlay="+overlay, 0, "\n0 of ")
}
