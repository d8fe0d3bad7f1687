package sweep

import (
	"context"
	"errors"
	"fmt"
	"io"

	"k8s.io/apimachinery/pkg/util/sets"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/external"
)

// externalResource is the resource in the ID of a write to the external system, and the verb in the
// ID of any other call.
const externalResource = "external"

// connectToSystem sets r.system, and waits until the external system returns its state.
func (r *run) connectToSystem() (err error) {
	e := r.scenario.External
	config := external.Config{
		URL: r.expand(e.URL), Listen: r.expand(e.Listen), StatePath: r.expand(e.State),
		Timeout: r.scenario.Timeout, Normalizer: r.normalizer, Ignore: r.ignore,
	}
	if len(e.StateCommand) > 0 {
		config.StateCommand = func(ctx context.Context, stdout io.Writer) error {
			return Program{Command: e.StateCommand, Dir: e.Dir}.run(ctx, r.scope.cluster.config, stdout, nil)
		}
	}
	for _, step := range r.executor.steps {
		for _, o := range step.objects {
			config.Owners = append(config.Owners, r.normalizer.Text(o.GetName()))
		}
	}
	r.system, err = external.New(config, external.Run{
		Step: r.requests.currentStep, Fail: r.fail, NoteChange: r.activity.noteChange, Discount: r.activity.discount,
		NoteRequest: func(key string) func() { return r.activity.noteRequest(externalResource + key) },
		RecordWrite: func(id external.WriteID, paths []string) {
			w := writeID{step: id.Step, verb: id.Verb, resource: externalResource, object: id.Item, nth: id.Nth}
			r.requests.addWrite(write{writeID: w, paths: paths})
		},
		TraceChange:  func(text string, paths []string) { r.trace.add(action{text: text, paths: paths}) },
		TraceFailure: func(text, detail string) { r.trace.add(action{text: text, detail: detail, isFrequent: true}) },
	})
	if err != nil {
		return err
	}
	if r.scenario.Actor == nil {
		return r.system.Connect(r.ctx, "start the fake as the actor, on the port in external.url")
	}
	return r.system.Connect(r.ctx, fmt.Sprintf("the actor was not ready within %s: raise timeout, or check its port", config.Timeout))
}

// startCallProxy listens at External.Listen until stop is called.
func (r *run) startCallProxy() (stop func(), _ error) {
	f := r.injector.fault
	callFault := external.Fault{Effect: f.effectOnCall(), Call: f.call, StaleFor: r.scenario.Settle / 2, Baseline: r.calls}
	if f.write.resource == externalResource {
		callFault.Write = f.write.external()
	}
	return r.system.StartProxy(r.ctx, callFault, r.certificate, func() (external.Controller, bool) {
		i := r.currentController()
		if i == nil {
			return external.Controller{}, false
		}
		return external.Controller{Context: i.ctx, Inject: func() bool { return r.injector.inject(i) }}, true
	})
}

func (id writeID) external() external.WriteID {
	return external.WriteID{Step: id.step, Verb: id.verb, Item: id.object, Nth: id.nth}
}

func (f fault) effectOnCall() external.Effect {
	switch {
	case f.call == (external.Call{}):
		return external.NoEffect
	case f.throttles:
		return external.Throttle
	case f.hasStaleReads:
		return external.StaleReads
	case f.start == afterWrite:
		return external.LoseAnswer
	}
	return external.Fail
}

// externalItems returns the current state of the external system, or nil if there is none.
func (r *run) externalItems() []compare.Item {
	if r.system == nil {
		return nil
	}
	return r.system.State(r.ctx)
}

// originsAfter returns the origins of c.items, whose new items have appeared in the given step.
func (c *checker) originsAfter(step int) external.Origins {
	if step == startup || c.executor.steps[step].verb == "delete" {
		step = external.NoStep
	}
	return c.origins.With(c.items, func(compare.Item) int { return step })
}

// leftovers returns a finding for each item in c.items that has leaked, if step is the last step.
// It lists the other items in c.result.
func (c *checker) leftovers(step int) (leaks []compare.Finding) {
	if step < len(c.scenario.Steps)-1 {
		return nil
	}
	existing := sets.New[string]()
	for _, o := range c.recorder.history().latest() {
		existing.Insert(c.normalizer.NameOf(o))
	}
	leaks, c.result.remainingItems = c.originsAfter(step).Leftovers(c.items, c.executor.written, existing)
	return leaks
}

// checkExternalUse returns an error if a baseline run shows that the sweep does not see what the
// controller does in the external system. e can be nil.
func checkExternalUse(e *External, r *result) error {
	switch {
	case e == nil:
		return nil
	case e.Listen != "" && len(r.external.Calls) == 0:
		return fmt.Errorf("external: the controller never called %s: give it this address instead of the fake's", e.Listen)
	case !r.external.HadItems:
		return errors.New("external: the state of the fake never had an item: check that it lists what the controller creates")
	}
	return nil
}

// checkProxyUse returns an error if a run without faults shows that the controller ignores
// HTTPS_PROXY. Such a controller may be calling the real system, so no other run must start.
func checkProxyUse(r *result) error {
	if len(r.external.Calls) > 0 {
		return nil
	}
	const problem = "external: the controller sent no call through HTTPS_PROXY, and may have called its real host: " +
		"check that it honors HTTPS_PROXY and SSL_CERT_FILE, and check external.hosts"
	if len(r.findings) > 0 {
		return r.findingsError(problem)
	}
	return r.errorWithTrace(problem)
}
