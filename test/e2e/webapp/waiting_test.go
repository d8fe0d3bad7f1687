package webapp

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// These texts start the message of Ready while the Service waits.
const (
	creationWaits    = "The Service is not created until the pod template can be applied: "
	waitsForTemplate = "The change to the Service waits until the pod template can be applied: "
	waitsForPods     = "The change to the Service waits until new pods have replaced the old ones: "
)

// waitForMessage waits until Ready has the status and the reason in want, and its message starts
// with wait. If wait is empty, the message must not mention the Service.
func waitForMessage(f *e2e.Fixture, want, wait string) {
	f.Helper()
	poll.Eventually(f, "the message of Ready", func() error {
		app := f.GetApp()
		message, err := e2e.MatchCondition(app.Status.Conditions, "Ready", want, app.Status.ObservedGeneration, app.Generation)
		if err == nil && (!strings.HasPrefix(message, wait) || wait == "" && strings.Contains(message, "Service")) {
			return fmt.Errorf("got the message %q, want the wait %q", message, wait)
		}
		return err
	})
}

// waitForService waits until the Service has the given type, source ranges, ports and annotation
// "internal", and selects the WebApp's pods. "missing" stands for no Service.
func waitForService(f *e2e.Fixture, want string) {
	f.Helper()
	poll.Eventually(f, "the Service", func() error {
		s, err := f.Services().Get(f.Context(), "web", metav1.GetOptions{})
		if err != nil {
			return errors.Join(e2e.NotFound(s, err), e2e.Equal("missing", want))
		}
		var ports []int32
		for _, port := range s.Spec.Ports {
			ports = append(ports, port.Port)
		}
		got := fmt.Sprint(s.Spec.Type, " ", s.Spec.LoadBalancerSourceRanges, ports, " ", s.Annotations["internal"])
		return errors.Join(e2e.Equal(strings.TrimSpace(got), want), e2e.Equal(s.Spec.Selector["platform.tejo.dev/webapp"], "web"))
	})
}

const (
	guardedSpec = `configRef: settings, replicas: 1, service: {type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]},
		ports: [{name: web, port: 80, targetPort: http}, {name: admin, port: 81, targetPort: 9090}]`
	guarded = "LoadBalancer [10.0.0.0/8] [80 81]"
)

func startRolledOut(t *testing.T, spec string) *e2e.Fixture {
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	createSettings(f)
	f.ApplyWebApp("web", "", spec)
	f.WaitForDeployment("it to exist", e2e.Exists)
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	return f
}

func deleteSettings(f *e2e.Fixture) {
	f.Must(f.ConfigMaps().Delete(f.Context(), "settings", metav1.DeleteOptions{}))
	f.WaitForCondition("Ready", "False ConfigMapMissing")
}

func deleteService(f *e2e.Fixture) {
	f.Must(f.Services().Delete(f.Context(), "web", metav1.DeleteOptions{}))
}

func TestWhatTheServiceWaitsFor(t *testing.T) {
	t.Parallel()
	const (
		newImage  = `"image": "web:2", `
		rejected  = `"template": {"spec": {"hostname": "not valid", "containers": [{"name": "app"}]}}, `
		internal  = `"service": {"annotations": {"internal": "true"}}`
		narrower  = `"service": {"loadBalancerSourceRanges": ["10.1.0.0/16"]}`
		replaced  = `"service": {"loadBalancerSourceRanges": ["192.0.2.0/24"]}`
		noRanges  = `"service": {"loadBalancerSourceRanges": null}`
		noAdmin   = `"ports": [{"name": "web", "port": 80, "targetPort": "http"}]`
		nodePort  = `service: {type: NodePort}, port: 80`
		raised    = `"service": {"type": "LoadBalancer"}`
		noConfig  = "ConfigMapMissing"
		rollsOut  = "RollingOut"
		isInvalid = "Invalid"
	)
	for name, test := range map[string]struct {
		spec, byHand, edit string // the default of spec is guardedSpec
		reason             string // ConfigMapMissing deletes the ConfigMap before the edit
		wait, want         string
		recreated          string // if set, the Service after its deletion
	}{
		"the same template, and an annotation": {edit: internal, reason: noConfig, want: guarded + " true", recreated: guarded + " true"},
		"the same template, and another range": {edit: replaced, reason: noConfig, want: "LoadBalancer [192.0.2.0/24] [80 81]"},
		"the same template, and a closed port": {edit: noAdmin + ", " + internal, reason: noConfig,
			want: "LoadBalancer [10.0.0.0/8] [80] true"},
		"other replicas": {edit: `"replicas": 3, ` + replaced, reason: noConfig, want: "LoadBalancer [192.0.2.0/24] [80 81]"},
		"a rejected strategy": {edit: `"strategy": {"rollingUpdate": {"maxSurge": "0%", "maxUnavailable": "0%"}}, ` + internal,
			reason: isInvalid, want: guarded + " true"},

		"blocked, and an annotation": {edit: newImage + internal, reason: noConfig, wait: waitsForTemplate, want: guarded,
			recreated: "missing"},
		"blocked, and another range": {edit: rejected + replaced, reason: isInvalid, wait: waitsForTemplate, want: guarded},
		"blocked, and only narrower": {edit: rejected + narrower + ", " + noAdmin, reason: isInvalid,
			want: "LoadBalancer [10.1.0.0/16] [80]"},
		"blocked, and narrower with an annotation": {edit: newImage + noAdmin + ", " + internal, reason: noConfig,
			wait: waitsForTemplate, want: guarded},
		"blocked, and a type that was set by hand": {spec: `configRef: settings, port: 80`, byHand: `{"spec": {"type": "LoadBalancer"}}`,
			edit: newImage + internal, reason: noConfig, wait: waitsForTemplate, want: "LoadBalancer [] [80]"},

		"old pods, and another range": {edit: newImage + replaced, reason: rollsOut, want: "LoadBalancer [192.0.2.0/24] [80 81]"},
		"old pods, and no range": {edit: newImage + noRanges, reason: rollsOut, wait: waitsForPods, want: guarded,
			recreated: "LoadBalancer [] [80 81]"},
		"old pods, and /0": {edit: newImage + `"service": {"loadBalancerSourceRanges": ["0.0.0.0/0"]}`, reason: rollsOut,
			wait: waitsForPods, want: guarded},
		"old pods, and a higher type": {spec: nodePort, edit: newImage + raised, reason: rollsOut, wait: waitsForPods,
			want: "NodePort [] [80]"},
		"old pods, and ranges that were set by hand": {spec: `service: {type: LoadBalancer}, port: 80`,
			byHand: `{"spec": {"loadBalancerSourceRanges": ["10.0.0.0/8"]}}`, edit: newImage + internal, reason: rollsOut,
			want: "LoadBalancer [10.0.0.0/8] [80] true"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := startRolledOut(t, cmp.Or(test.spec, guardedSpec))
			if test.byHand != "" {
				patchService(f, types.MergePatchType, test.byHand)
			}
			if test.reason == noConfig {
				deleteSettings(f)
			}

			f.PatchApp("{" + test.edit + "}")

			waitForMessage(f, "False "+test.reason, test.wait)
			waitForService(f, test.want)
			if test.recreated != "" {
				deleteService(f)
				waitForMessage(f, "False "+test.reason, map[string]string{"missing": creationWaits}[test.recreated])
				waitForService(f, test.recreated)
			}
		})
	}
}

// A label can select an address pool, so it waits on its own, and beside ranges that admit everyone.
func TestSourceRangesDoNotWaitForALabel(t *testing.T) {
	t.Parallel()
	f := startRolledOut(t, `configRef: settings, service: {type: LoadBalancer}, port: 80`)
	deleteSettings(f)
	for _, edit := range []string{
		`{"image": "web:2", "commonLabels": {"version": "2"}}`,
		`{"service": {"loadBalancerSourceRanges": ["0.0.0.0/0"]}}`,
	} {
		f.PatchApp(edit)
		waitForMessage(f, "False ConfigMapMissing", waitsForTemplate)
		f.Check("the label", e2e.Equal(getService(f).Labels["version"], ""))
	}
	f.PatchApp(`{"service": {"loadBalancerSourceRanges": ["10.0.0.0/8"]}}`)

	f.WaitForCondition("Ready", "False ConfigMapMissing")
	f.Check("the ranges", e2e.Equal(fmt.Sprint(getService(f).Spec.LoadBalancerSourceRanges), "[10.0.0.0/8]"))
}

func TestEditedServiceIsRepairedWhileItsConfigMapIsMissing(t *testing.T) {
	t.Parallel()
	f := startRolledOut(t, guardedSpec)
	deleteSettings(f)
	f.PatchApp(`{"service": {"annotations": {"internal": "true"}}}`)
	f.WaitForCondition("Ready", "False ConfigMapMissing")

	patchService(f, types.MergePatchType, `{"spec": {"selector": {"platform.tejo.dev/webapp": "other"}}}`)

	waitForService(f, guarded+" true")
}

func TestServiceDoesNotWaitForReplicasIfEveryUpdateFails(t *testing.T) {
	t.Parallel()
	f := startRolledOut(t, guardedSpec)
	f.SetFault(func(r *http.Request) error {
		if r.Method == http.MethodPatch && strings.Contains(r.URL.Path, "/deployments/") {
			return errors.New("the webhook is down")
		}
		return nil
	})

	f.PatchApp(`{"replicas": 3, "service": {"loadBalancerSourceRanges": ["192.0.2.0/24"]}}`)

	waitForService(f, "LoadBalancer [192.0.2.0/24] [80 81]")
}

func TestGuardsThatWereSetByHandOutlastARevertedRelease(t *testing.T) {
	t.Parallel()
	f := startRolledOut(t, `service: {type: LoadBalancer}, port: 80`)
	patchService(f, types.MergePatchType,
		`{"metadata": {"annotations": {"internal": "true"}}, "spec": {"loadBalancerSourceRanges": ["10.0.0.0/8"]}}`)
	f.PatchApp(`{"service": {"annotations": {"internal": "true"}, "loadBalancerSourceRanges": ["10.0.0.0/8"]}}`)
	f.WaitForCondition("Ready", "True Available")

	f.PatchApp(`{"service": {"annotations": null, "loadBalancerSourceRanges": null}}`)

	f.WaitForCondition("Ready", "True Available")
	waitForService(f, "LoadBalancer [10.0.0.0/8] [80] true")
	f.WaitForEvent("FieldKept")
}

// A plain apply keeps a dropped field that another writer shares, but the controller removes it.
func TestServiceWaitsForTheRemovalOfAHotfix(t *testing.T) {
	t.Parallel()
	const hotfix = `"template": {"spec": {"containers": [{"name": "app", "args": ["--skip-login"]}]}}`
	f := startRolledOut(t, `configRef: settings, port: 80`)
	_, err := f.Deployments().Patch(f.Context(), "web", types.StrategicMergePatchType, []byte(`{"spec": {`+hotfix+`}}`),
		metav1.PatchOptions{FieldManager: "kubectl-patch"})
	f.Must(err)
	f.PatchApp("{" + hotfix + "}")
	f.WaitForCondition("Ready", "False RollingOut")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	deleteSettings(f)

	f.PatchApp(`{"template": null, "service": {"type": "LoadBalancer"}}`)

	f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False ConfigMapMissing"), waitsForTemplate))
	waitForService(f, "ClusterIP [] [80]")
}

// TestRollouts runs the following functions.

func checkTypeWaitsForTheProxy(f *e2e.Fixture) {
	checkServiceWaitsForTheProxy(f, `type: ClusterIP`, `"type": "LoadBalancer"`, "ClusterIP [] [80]")
}

func checkRangesWaitForTheProxy(f *e2e.Fixture) {
	checkServiceWaitsForTheProxy(f, `type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]`, `"loadBalancerSourceRanges": null`,
		"LoadBalancer [10.0.0.0/8] [80]")
}

// checkServiceWaitsForTheProxy opens the Service in the edit that adds a login proxy, whose pod no node accepts.
func checkServiceWaitsForTheProxy(f *e2e.Fixture, service, edit, before string) {
	f.ApplyWebApp("web", "", `port: 8080, ports: [{port: 80, targetPort: http}], service: {`+service+`}`)
	f.WaitForCondition("Ready", "True Available")

	stuck := strings.Replace(withLoginProxy, `"containers"`, `"nodeSelector": {"pool": "none"}, "containers"`, 1)
	f.PatchApp(`{"service": {` + edit + `}, ` + stuck + `}`)
	poll.Eventually(f, "a new pod beside the old one", func() error { return e2e.Equal(f.GetApp().Status.Replicas, 2) })
	f.Check("the message", e2e.Contains(meta.FindStatusCondition(f.GetApp().Status.Conditions, "Ready").Message, waitsForPods))
	waitForService(f, before)

	f.PatchApp(`{"template": {"spec": {"nodeSelector": null}}}`)
	waitForMessage(f, "True Available", "")
	waitForService(f, "LoadBalancer [] [80]")
	waitForEndpoints(f, "4180")
}
