//go:build long

package system

// The sweep looks for faults that nobody has thought of, with the method of Sieve (Sun et al., OSDI 2022). It plays each
// scenario once without faults, and then again for each fault and each write of the controller, with that fault right
// after that write. Such a run differs unless it reaches the same states as the first one, and does no harm on the way.
//
// This file has the scenarios and the faults. sweep_run_test.go plays one run, sweep_objects_test.go records and compares
// its objects, and sweep_history_test.go says what harm is.
//
// The garbage collector and the Deployment controller are the real ones. The gateway is simulated, and accepts everything.

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// sweepScenario is what a user does to one WebApp or ApplicationRoute, the owner.
type sweepScenario struct {
	name  string
	kinds sweepKinds
	setup []sweepStep // without faults
	swept sweepStep   // faults follow each write that this step causes
	then  []sweepStep // under the fault or after it

	bug interceptor // if set, it changes the requests of the controller
}

// sweepStep is something that the user does.
type sweepStep struct {
	what    string
	creates bool // the owner, so the previous one has to be gone
	do      func(*fixture)
}

func appScenarios() []sweepScenario {
	type steps = []sweepStep
	patch := func(spec string) sweepStep {
		return sweepStep{what: "patches the WebApp with " + spec, do: func(f *fixture) { f.patchApp(spec) }}
	}
	deleteWith := func(policy metav1.DeletionPropagation) sweepStep {
		return sweepStep{what: "deletes the WebApp with the policy " + string(policy), do: func(f *fixture) {
			f.must(f.apps.Delete(f.Context(), "web", metav1.DeleteOptions{PropagationPolicy: &policy}))
		}}
	}
	create := sweepStep{what: "creates the WebApp", creates: true, do: func(f *fixture) {
		f.createApp(drainForAnHour, func(s *v1alpha1.WebAppSpec) { s.Replicas, s.ConfigRef = new(int32(1)), "web" })
	}}
	editConfig := sweepStep{what: "edits the ConfigMap", do: func(f *fixture) {
		_, err := f.configMaps().Patch(f.Context(), "web", types.MergePatchType, []byte(`{"data": {"a": "b"}}`), metav1.PatchOptions{})
		f.must(err)
	}}
	newImage, oldImage, scale := patch(`{"image": "web:2"}`), patch(`{"image": "web:1"}`), patch(`{"replicas": 2}`)
	remove, orphan := deleteWith(metav1.DeletePropagationBackground), deleteWith(metav1.DeletePropagationOrphan)

	return []sweepScenario{
		{name: "app-create", kinds: appKinds, swept: create, then: steps{remove}},
		{name: "app-config", kinds: appKinds, setup: steps{create}, swept: editConfig, then: steps{scale}},
		{name: "app-image", kinds: appKinds, setup: steps{create}, swept: newImage, then: steps{oldImage}},
		{name: "app-scale", kinds: appKinds, setup: steps{create}, swept: scale, then: steps{orphan, create}},
		{name: "app-delete", kinds: appKinds, setup: steps{create}, swept: remove, then: steps{create}},
		{name: "app-orphan", kinds: appKinds, setup: steps{create}, swept: orphan, then: steps{create}},
		{name: "app-adopt", kinds: appKinds, setup: steps{create, orphan}, swept: create, then: steps{editConfig}},
	}
}

func routeScenarios() []sweepScenario {
	type steps = []sweepStep
	patch := func(spec string) sweepStep {
		return sweepStep{what: "patches the route with " + spec, do: func(f *fixture) { f.patchRoute(spec) }}
	}
	create := sweepStep{what: "creates the route", creates: true, do: func(f *fixture) { f.createRoute("web", "", "shop") }}
	remove := sweepStep{what: "deletes the route", do: func(f *fixture) {
		f.must(f.applicationRoutes().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	}}
	addTLS, dropTLS := patch(`{"tlsSecret": "tls"}`), patch(`{"tlsSecret": null}`)
	newBackend := patch(`{"backends": [{"service": "canary", "port": 81}]}`)

	return []sweepScenario{
		{name: "route-create", kinds: routeKinds, swept: create, then: steps{addTLS}},
		{name: "route-add-tls", kinds: routeKinds, setup: steps{create}, swept: addTLS, then: steps{dropTLS}},
		{name: "route-drop-tls", kinds: routeKinds, setup: steps{create, addTLS}, swept: dropTLS, then: steps{addTLS}},
		{name: "route-backend", kinds: routeKinds, setup: steps{create}, swept: newBackend, then: steps{remove}},
		{name: "route-delete", kinds: routeKinds, setup: steps{create, addTLS}, swept: remove, then: steps{create}},
	}
}

// sweepFault is what happens when the API server has applied the k-th write, and the controller awaits the response.
// With k=0 it happens before the swept step.
type sweepFault struct {
	name string

	crash      bool // the controller ends, and another one starts with new caches
	lose       bool // the response
	holdOwner  bool // the watch of the owner delivers nothing
	holdOthers bool // nor do all other watches
	lasts      bool // while the user takes the remaining steps; otherwise it ends at once
}

var sweepFaults = []sweepFault{
	{name: "crash", crash: true},
	{name: "lost", lose: true},
	{name: "down", crash: true, lasts: true},
	{name: "held", holdOwner: true, holdOthers: true, lasts: true},
	{name: "stale-owner", holdOwner: true, lasts: true},
	{name: "lost-stale", lose: true, holdOthers: true, lasts: true},
}

// firstK is 0 if the fault means something without a write.
func (f sweepFault) firstK() int {
	if f.lasts && !f.lose {
		return 0
	}
	return 1
}

func TestSweep(t *testing.T) {
	control := newSweepCluster(t)
	var runs, faultless, differing atomic.Int32
	t.Cleanup(func() {
		t.Logf("%d runs, of which %d differ. %d had fewer than k writes, and hence no fault.",
			runs.Load(), differing.Load(), faultless.Load())
	})
	for _, scenario := range slices.Concat(appScenarios(), routeScenarios()) {
		t.Run(scenario.name, func(t *testing.T) {
			t.Parallel()
			sweep(t, control, scenario, sweepFaults, func(r *sweepRun) {
				runs.Add(1)
				if len(r.differences) > 0 || r.Failed() {
					r.Error(r.report())
					differing.Add(1)
				} else if !r.struck { // the number of status updates varies
					faultless.Add(1)
				}
			})
		})
	}
}

// A controller that adds its finalizer after the children passes every test without faults. If it is down in between, a
// WebApp can be deleted without a drain.
func TestSweepFindsLateFinalizer(t *testing.T) {
	control := newSweepCluster(t)
	scenarios := appScenarios()
	scenario := scenarios[slices.IndexFunc(scenarios, func(s sweepScenario) bool { return s.name == "app-create" })]
	scenario.bug = dropFinalizerBeforeDeployment
	down := sweepFault{name: "down", crash: true, lasts: true}

	var found atomic.Bool
	t.Cleanup(func() {
		if !found.Load() {
			t.Errorf("got no run with the difference %q, want one", goneBeforePods)
		}
	})
	sweep(t, control, scenario, []sweepFault{down}, func(r *sweepRun) {
		if slices.Contains(r.differences, goneBeforePods) {
			r.Log(r.report())
			found.Store(true)
		}
	})
}

// dropFinalizerBeforeDeployment empties the patches of a WebApp until it has a Deployment. The next reconcile then adds the
// finalizer.
func dropFinalizerBeforeDeployment(r *http.Request, next http.RoundTripper) (*http.Response, error) {
	if !isPatchOf(r, "webapps/web") {
		return next.RoundTrip(r)
	}
	path := strings.NewReplacer(v1alpha1.SchemeGroupVersion.String(), "apps/v1", "webapps", "deployments").Replace(r.URL.Path)
	request, err := http.NewRequestWithContext(r.Context(), http.MethodGet, "https://"+r.URL.Host+path, nil)
	if err != nil {
		return nil, err
	}
	deployment, err := next.RoundTrip(request)
	if err != nil {
		return nil, err
	}
	deployment.Body.Close()
	if deployment.StatusCode == http.StatusNotFound {
		r.Body, r.GetBody, r.ContentLength = io.NopCloser(strings.NewReader("{}")), nil, 2
	}
	return next.RoundTrip(r)
}

// newSweepCluster starts a control plane. Its garbage collector takes up to 30 seconds to discover the CRDs, which the
// first runs wait for.
func newSweepCluster(t *testing.T) *controlplane.ControlPlane {
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	installCRDs(t, control)
	if err := control.ApplyFile(t.Context(), "../../manifests/crd"); err != nil { // with the real schema of routes
		t.Fatal(err)
	}
	return control
}

// sweep plays a scenario without faults, and then in a parallel subtest for each fault and write. It passes those runs to judge.
func sweep(t *testing.T, control *controlplane.ControlPlane, scenario sweepScenario, faults []sweepFault, judge func(*sweepRun)) {
	reference := &sweepRun{fixture: newFixture(t, control), scenario: scenario, fault: sweepFault{name: "none"}}
	if reference.play(); len(reference.differences) > 0 {
		t.Fatal(reference.report())
	}
	for _, fault := range faults {
		for k := fault.firstK(); k <= reference.sweptWrites; k++ {
			t.Run(fmt.Sprintf("%s/k=%d", fault.name, k), func(t *testing.T) {
				t.Parallel()
				r := &sweepRun{fixture: newFixture(t, control), scenario: scenario, fault: fault, k: k, reference: reference}
				defer judge(r) // also if the run ends its test
				r.play()
			})
		}
	}
}
