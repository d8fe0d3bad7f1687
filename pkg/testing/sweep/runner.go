package sweep

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/external"
)

// runner executes the runs of a scenario on one control plane.
type runner struct {
	scenario  Scenario
	ignore    compare.IgnoreList
	isVerbose bool
	cluster   *cluster
	secrets   Objects   // the Secrets that existed before the first run
	baseline  *baseline // nil until the baseline runs have finished

	certificate *external.Certificate // nil without External.Hosts
}

// execute sets up a run with the fault f, calls body, and then deletes the objects that the run
// created. It returns an error only if the run could not be completed.
//
// If the external system does not come up, the run is repeated once, because a busy machine can
// delay the start of a server.
func (r *runner) execute(ctx context.Context, f fault, body func(*checker) error) (*result, error) {
	hasStarted := false
	res, err := r.executeOnce(ctx, f, func(c *checker) error {
		hasStarted = true
		return body(c)
	})
	if _, isExternal := errors.AsType[external.Error](err); isExternal && !hasStarted {
		res, err = r.executeOnce(ctx, f, body)
	}
	if err == nil && r.certificate != nil && r.baseline == nil {
		err = checkProxyUse(res)
	}
	return res, err
}

func (r *runner) executeOnce(ctx context.Context, f fault, body func(*checker) error) (*result, error) {
	res := &result{fault: f, observations: map[int]compare.Observation{}}
	c := &checker{run: newRun(ctx, r.scenario, r.ignore, r.cluster, f), result: res, baseline: r.baseline}
	c.certificate = r.certificate
	c.sharedSecrets = r.secrets
	if r.baseline != nil {
		c.calls = r.baseline.calls
	}
	err := c.prepareAndRun(func() error {
		if c.baseline == nil {
			res.unmatchedGone = c.goneEntries()
		}
		return body(c)
	})
	res.wasInjected = c.injector.is(injected)
	err = recordAsFinding(res, cmp.Or(context.Cause(c.ctx), err))
	c.fail(nil)
	err = cmp.Or(err, c.cleanUp(context.WithoutCancel(ctx)))
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	res.requests = c.requests.snapshot()
	res.written = c.recorder.resources()
	res.secrets = secretTexts(slices.Concat(r.secrets, c.recorder.versionsOf(secrets.Resource)), c.normalizer)
	res.finalizers = c.recorder.history().customFinalizers()
	if c.system != nil {
		res.external = c.system.Log()
		for _, credential := range c.system.Credentials() {
			res.secrets = append(res.secrets, printedForms(credential, c.normalizer)...)
		}
	}
	res.secrets = withoutNames(res.secrets, c.executor.steps, c.normalizer)
	if r.baseline != nil {
		res.secrets = append(res.secrets, r.baseline.secrets...)
	}
	redact := newRedactor(res.secrets)
	res.trace = c.trace.lines(func(detail string) string { return c.normalizer.Text(redact(detail)) })
	if r.isVerbose || c.hasDied.Load() {
		res.log = redact(strings.TrimSpace(c.log.String()))
	}
	if _, isExternal := errors.AsType[external.Error](err); isExternal {
		return nil, external.Error{Err: res.errorWithTrace(redact(err.Error()))}
	}
	if err != nil {
		return nil, res.errorWithTrace(redact(err.Error()))
	}
	return res, nil
}

// recordAsFinding adds err to the findings of a run if the controller is to blame for err. It
// returns any other error, which means that the scenario or the sweep itself does not work.
func recordAsFinding(res *result, err error) error {
	controllerErr, isControllerError := errors.AsType[controllerError](err)
	_, isRejection := errors.AsType[*apierrors.StatusError](err)
	isUpgraded := res.fault.start == atUpgrade && res.wasInjected
	var finding compare.Finding
	switch {
	case isControllerError && isUpgraded:
		finding = failure("the new version", "", string(controllerErr))
	case isControllerError && res.wasInjected:
		finding = failure("the restarted controller", "", string(controllerErr))
	case errors.Is(err, errBlocked) && res.fault.start != never:
		finding = compare.Finding{Kind: compare.StepBlocked, Field: compare.Field{Object: "the scenario"}, Message: err.Error()}
	case isUpgraded && (isRejection || meta.IsNoMatchError(err)):
		finding = failure("the API server", "rejects", err.Error())
	default:
		return err
	}
	res.findings = append(res.findings, finding)
	return nil
}
