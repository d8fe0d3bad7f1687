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
	"sync/atomic"
	"time"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/compare"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep/internal/external"
)

// run is a single execution of a scenario, with at most one fault. It owns a namespace and the
// running controller. The code that goes through the steps is in runsteps.go and upgrade.go.
type run struct {
	*observer
	scenario Scenario
	// listedAtStart holds the resources that the controller lists while it starts. It is nil in the
	// baseline runs and in the upgrade run.
	listedAtStart sets.Set[string]
	// calls describes the external calls of the baseline. It is zero if there is no baseline yet.
	calls         external.Baseline
	certificate   *external.Certificate // nil without External.Hosts
	sharedSecrets Objects               // the Secrets that existed before the first run

	executor    *stepExecutor
	interceptor *interceptor
	injector    *injector
	system      *external.System // nil without Scenario.External
	controller  *instance        // mu guards it against the calls to the external system
	log         logBuffer
	hasDied     atomic.Bool // true if the controller has exited by itself, or has failed to start

	mu    sync.Mutex
	ports map[string]string // maps a variable, such as $PORT1, to its port number
}

func newRun(ctx context.Context, scenario Scenario, ignore compare.IgnoreList, cluster *cluster, f fault) *run {
	namespace := "sweep-" + rand.String(7)
	r := &run{scenario: scenario, ports: map[string]string{}}
	r.observer = &observer{
		// The upgrade run has a control plane of its own, so it cannot disturb other runs.
		scope:      scope{cluster, namespace, scenario.ClusterWide || f.start == atUpgrade},
		ignore:     ignore,
		normalizer: compare.NewNormalizer(namespace, time.Now(), fmt.Sprint(scenario.Steps)),
		activity:   &activity{timeout: scenario.Timeout},
		requests:   &requestLog{step: startup, sent: requests{listed: sets.New[string](), watched: sets.New[string]()}},
		trace:      &trace{log: &r.log},
	}
	ctx = klog.NewContext(ctx, textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(&r.log))))
	r.ctx, r.fail = context.WithCancelCause(withRun(ctx, runInfo{namespace: namespace, log: &r.log, expand: r.expand}))
	r.recorder = &recorder{
		ctx: r.ctx, scope: r.scope, normalizer: r.normalizer, onChange: r.onEvent, fail: r.fail,
		watched: map[schema.GroupResource]bool{}, included: map[objectID]bool{},
	}
	r.injector = &injector{observer: r.observer, fault: f}
	r.interceptor = &interceptor{observer: r.observer, injector: r.injector}
	r.executor = &stepExecutor{observer: r.observer}
	return r
}

// prepareAndRun parses the steps, creates the namespace, starts Scenario.Actor, connects to the
// external system, and calls body. When body returns, prepareAndRun stops all that it has started.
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
		onExit := func(err error) {
			err = errors.New("the actor " + describeExit(err))
			if r.scenario.External != nil {
				err = external.Error{Err: err}
			}
			r.fail(err)
		}
		info := runOf(r.ctx)
		info.gracePeriod = 10 * time.Second
		actor, err := startInstance(withRun(r.ctx, info), r.scope.cluster.config, r.scenario.Actor, forward, onExit)
		if err != nil {
			return err
		}
		// stop makes the actor's requests fail even if the actor does not return, so the error can
		// be ignored.
		defer func() { _ = actor.stop() }()
	}
	if e := r.scenario.External; e != nil {
		if err := r.connectToSystem(); err != nil {
			return err
		}
		if e.Listen != "" {
			stop, err := r.startCallProxy()
			if err != nil {
				return err
			}
			defer stop()
		}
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
// resources. It returns a controllerError if the controller lists nothing.
func (r *run) startController(controller RunFunc) (err error) {
	r.activity.noteChange()
	info := runOf(r.ctx)
	if r.certificate != nil {
		info.env = r.certificate.Environment(r.expand(r.scenario.External.Listen))
	}
	r.mu.Lock()
	r.controller, err = startInstance(withRun(r.ctx, info), r.scope.cluster.config, controller, r.interceptor.intercept, r.onExit)
	r.mu.Unlock()
	if err != nil {
		return err
	}
	hasStarted, err := r.activity.waitFor(r.ctx, func() (bool, error) {
		listed := r.requests.snapshot().listed
		if r.listedAtStart == nil {
			return listed.Len() > 0 && r.activity.isIdleFor(r.scenario.Settle), nil
		}
		return listed.IsSuperset(r.listedAtStart) && r.activity.isIdleFor(briefIdle), nil
	})
	if err == nil && !hasStarted && r.requests.snapshot().listed.Len() == 0 {
		r.hasDied.Store(true)
		return controllerError("did not list or watch anything: " +
			"make sure that it uses the provided kubeconfig or rest.Config, or increase timeout if it starts slowly")
	}
	return err
}

func (r *run) currentController() *instance {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.controller
}

// onExit handles a controller that exited without being stopped. In a run with a fault, onExit
// records the exit and prepares for the restart. In any other run, it fails the run.
func (r *run) onExit(err error) {
	r.hasDied.Store(true)
	if r.listedAtStart == nil {
		r.fail(controllerError(describeExit(err)))
		return
	}
	r.trace.add(action{text: "the controller exits, and is restarted", detail: "it " + describeExit(err)})
	if err := r.interceptor.cleanUpInstance(r.ctx); err != nil {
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
	return r.interceptor.cleanUpInstance(context.WithoutCancel(r.ctx))
}
