package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/sweep/internal/compare"
)

// environment holds the state that the components of one test run share. This includes the run's
// namespace and the records of all requests and object changes.
type environment struct {
	ctx  context.Context
	fail context.CancelCauseFunc // aborts the run with an error

	scope      scope
	ignore     compare.IgnoreList
	normalizer *compare.Normalizer

	activity *activity
	recorder *recorder
	requests *requestLog
	trace    *trace
}

// noteChange resets the idle timer because the named object changed. It does nothing if all changed
// fields are in the ignore list. paths lists the changed fields, and is empty if the object was
// created or deleted.
func (e *environment) noteChange(object string, paths []string) {
	if !e.ignore.IgnoresChange(object, paths) {
		e.activity.noteChange()
	}
}

// onEvent passes a watch event from the recorder to noteChange. before is nil if the object was
// created, and after is nil if it was deleted.
func (e *environment) onEvent(before, after *unstructured.Unstructured) {
	var paths []string
	if before != nil && after != nil {
		paths = e.normalizePaths(compare.ChangedPaths(before, after))
	}
	e.noteChange(e.normalizer.NameOf(cmp.Or(after, before)), paths)
}

func (e *environment) normalizePaths(paths []string) (normalized []string) {
	for _, path := range paths {
		normalized = append(normalized, e.normalizer.Text(path))
	}
	return normalized
}

// run is a single execution of a scenario, with at most one fault. It owns a namespace and the
// running controller. The code that goes through the steps is in runsteps.go and upgrade.go.
type run struct {
	*environment
	scenario Scenario
	baseline *baseline // nil in the baseline runs and in the upgrade run

	executor   *stepExecutor
	observer   *observer
	injector   *injector
	controller *instance
	log        *logBuffer

	mu    sync.Mutex
	ports map[string]string // maps a variable, such as $PORT1, to its port number
}

type runKey struct{}

func runOf(ctx context.Context) *run { return ctx.Value(runKey{}).(*run) }

// runner executes the runs of a scenario on one control plane.
type runner struct {
	scenario Scenario
	ignore   compare.IgnoreList
	cluster  *cluster
	secrets  Objects // the Secrets that existed before the first run
}

// execute sets up a run with the fault f, calls body, and then deletes the objects that the run
// created. b is the baseline to compare with, and can be nil. body must record the controller's
// bugs as findings in the result, and return an error only if the run could not be completed.
func (s *runner) execute(ctx context.Context, f fault, b *baseline, body func(*run, *result) error) (*result, error) {
	r, res := s.newRun(ctx, f, b), &result{fault: f}
	err := r.prepareAndRun(func() error { return body(r, res) })
	if r.ctx.Err() != nil && len(res.findings) == 0 {
		err = context.Cause(r.ctx)
	}
	r.fail(nil)
	err = cmp.Or(err, r.cleanUp(context.WithoutCancel(ctx)))
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}

	res.wasInjected, res.requests, res.written = r.injector.is(injected), r.requests.snapshot(), r.recorder.resources()
	res.secrets = secretTexts(slices.Concat(s.secrets, r.recorder.secrets()), r.normalizer)
	if b != nil {
		res.secrets = append(res.secrets, b.secrets...)
	}
	redact := newRedactor(res.secrets)
	res.trace = r.trace.lines(func(detail string) string { return r.normalizer.Text(redact(detail)) })
	res.log = redact(r.log.String())
	if err != nil {
		return nil, res.errorWithTrace(err)
	}
	return res, nil
}

func (s *runner) newRun(ctx context.Context, f fault, b *baseline) *run {
	namespace, log := "sweep-"+rand.String(7), &logBuffer{}
	e := &environment{
		scope:      scope{s.cluster, namespace, s.scenario.ClusterWide},
		ignore:     s.ignore,
		normalizer: compare.NewNormalizer(namespace, time.Now(), fmt.Sprint(s.scenario.Steps)),
		activity:   &activity{timeout: s.scenario.Timeout},
		requests:   newRequestLog(),
		trace:      &trace{log: log},
	}
	r := &run{environment: e, scenario: s.scenario, baseline: b, log: log, ports: map[string]string{}}
	logger := textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(log)))
	e.ctx, e.fail = context.WithCancelCause(klog.NewContext(context.WithValue(ctx, runKey{}, r), logger))
	e.recorder = &recorder{
		ctx: e.ctx, scope: e.scope, normalizer: e.normalizer, onChange: e.onEvent, fail: e.fail,
		watched: map[schema.GroupResource]bool{}, included: map[objectID]bool{},
	}
	r.injector = &injector{fault: f, trace: e.trace, activity: e.activity}
	r.observer = &observer{environment: e, injector: r.injector}
	r.executor = &stepExecutor{environment: e}
	return r
}

// prepareAndRun parses the steps, creates the namespace, starts Scenario.Actor, and calls body.
// When body returns, prepareAndRun stops the controller and the actor.
func (r *run) prepareAndRun(body func() error) error {
	for i, step := range r.scenario.Steps {
		parsed, err := step.parse(r.expand)
		if err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
		r.executor.steps = append(r.executor.steps, parsed)
	}
	r.activity.noteChange()
	namespace, err := r.scope.cluster.createNamespace(r.ctx, r.scope.namespace)
	if err != nil {
		return err
	}
	r.normalizer.AddObject(namespace)
	// The report must redact the data of all Secrets, no matter which client writes them.
	if err := r.recorder.watch(secrets); err != nil {
		return err
	}

	if r.scenario.Actor != nil {
		forward := func(_ *instance, request *http.Request, next http.RoundTripper) (*http.Response, error) {
			return r.scope.forward(request, next)
		}
		onExit := func(err error) { r.fail(errors.New("the actor " + describeExit(err))) }
		actor, err := startInstance(r.ctx, r.scope.cluster.config, r.scenario.Actor, forward, onExit)
		if err != nil {
			return err
		}
		// stop makes the actor's requests fail even if the actor does not return, so the error can
		// be ignored.
		defer func() { _ = actor.stop() }()
	}
	return cmp.Or(body(), r.stopController())
}

// cleanUp deletes the objects that the run created, newest first, and then the run's namespace.
func (r *run) cleanUp(ctx context.Context) error {
	created := append([]objectKey{{resource: namespaces, name: r.scope.namespace}}, r.recorder.createdObjects()...)
	for _, key := range slices.Backward(created) {
		if err := r.scope.cluster.remove(ctx, key); err != nil {
			return fmt.Errorf("clean up: %w", err)
		}
	}
	return nil
}

var portVariable = regexp.MustCompile(`\$PORT\d*\b`)

// expand replaces $NAMESPACE and port variables such as $PORT1 in text. It reserves a free port the
// first time it sees each port variable.
func (r *run) expand(text string) string {
	r.mu.Lock()
	defer r.mu.Unlock()
	return portVariable.ReplaceAllStringFunc(strings.ReplaceAll(text, "$NAMESPACE", r.scope.namespace), func(variable string) string {
		if r.ports[variable] == "" {
			port, err := controlplane.FreePort()
			if err != nil {
				r.fail(err)
			}
			r.ports[variable] = port
			r.normalizer.AddPort(port, variable)
		}
		return r.ports[variable]
	})
}

// controllerError reports that the controller exited or failed to start.
type controllerError string

func (e controllerError) Error() string { return "the controller " + string(e) }

// startController starts the given controller and waits until it has listed or watched its
// resources.
func (r *run) startController(controller Controller) (err error) {
	r.activity.noteChange()
	r.controller, err = startInstance(r.ctx, r.scope.cluster.config, controller, r.observer.intercept, r.onExit)
	if err != nil {
		return err
	}
	_, err = r.activity.waitFor(r.ctx, func() (bool, error) {
		listed := r.requests.snapshot().listed
		if r.baseline == nil {
			return listed.Len() > 0 && r.activity.isIdleFor(r.scenario.Settle), nil
		}
		return listed.IsSuperset(r.baseline.listedAtStart) && r.activity.isIdleFor(briefIdle), nil
	})
	// If a fault was already injected, a failed start is not an error. The state check reports it
	// as a finding.
	if err == nil && r.requests.snapshot().listed.Len() == 0 && !r.injector.is(injected) {
		return controllerError("did not list or watch anything: " +
			"make sure that it uses the provided kubeconfig or rest.Config, or increase timeout if it starts slowly")
	}
	return err
}

// onExit handles a controller that exited without being stopped. In a run with a fault, onExit
// records the exit and prepares for the restart. In any other run, it fails the run.
func (r *run) onExit(err error) {
	if r.baseline == nil {
		r.fail(controllerError(describeExit(err)))
		return
	}
	r.trace.add(action{text: "the controller exits, and is restarted", detail: "it " + describeExit(err)})
	if err := r.observer.cleanUpInstance(r.ctx); err != nil {
		r.fail(err)
	}
	r.activity.noteChange()
}

func describeExit(err error) string {
	if err == nil {
		return "exited unexpectedly"
	}
	return "failed: " + err.Error()
}

// stopController simulates a crash of the controller and waits until the controller returns. It
// does nothing if no controller was started.
func (r *run) stopController() error {
	if r.controller == nil {
		return nil
	}
	if err := r.controller.stop(); err != nil {
		return err
	}
	return r.observer.cleanUpInstance(context.WithoutCancel(r.ctx))
}
