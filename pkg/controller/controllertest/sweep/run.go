package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/rand"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"
)

const (
	pollInterval = 50 * time.Millisecond
	// moment is the silence that is enough if the state is known to be right.
	moment = 250 * time.Millisecond
	// reaction is the silence that lets a controller act under a fault. If that is too short, a run only tests less.
	reaction = time.Second
)

// run plays the scenario once, in a namespace of its own.
type run struct {
	*sweep
	fault     fault
	namespace string
	steps     []parsedStep
	afterSkip map[int]outcome // of the run that has skipped the fault's step entirely, if there is one

	ctx  context.Context
	fail context.CancelCauseFunc // ends the run with an error that is not the controller's harm

	controller *instance
	observer   *observer
	recorder   *recorder
	activity   activity
	journal    journal
	log        logBuffer
	faultState faultState

	previous      Objects // after the latest step that is complete
	beforeRestart state   // if that is the fault
	hasSkipped    bool    // the user has taken a step before the previous one was complete

	// The results.
	readAtStart sets.Set[string] // the resources that the controller lists or watches before the first step
	outcomes    map[int]outcome  // by step
	harm        []difference
	harmStep    int
}

type runKey struct{}

func runOf(ctx context.Context) *run { return ctx.Value(runKey{}).(*run) }

// play plays a run, and removes what that has created. Harm is not an error.
func (s *sweep) play(ctx context.Context, f fault, afterSkip map[int]outcome) (*run, error) {
	r := &run{
		sweep: s, fault: f, afterSkip: afterSkip, namespace: "sweep-" + rand.String(7),
		outcomes: map[int]outcome{}, journal: journal{step: -1},
	}
	r.journal.log = &r.log
	for _, step := range s.Steps {
		parsed, _ := step.parse(r.namespace) // validate has parsed it
		r.steps = append(r.steps, parsed)
	}
	logger := textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(&r.log)))
	r.ctx, r.fail = context.WithCancelCause(klog.NewContext(context.WithValue(ctx, runKey{}, r), logger))
	r.observer = &observer{run: r, strikeAfter: f.after, read: sets.New[string](), watched: sets.New[string]()}
	r.recorder = &recorder{
		ctx: r.ctx, cluster: s.cluster, onChange: r.onChange, fail: r.fail,
		watched: map[schema.GroupResource]bool{}, included: map[objectID]bool{},
	}
	if !s.ClusterWide {
		r.recorder.namespace = r.namespace
	}

	err := r.playSteps()
	if r.ctx.Err() != nil {
		err = context.Cause(r.ctx)
	}
	r.fail(nil)
	if cleanUpErr := r.cleanUp(context.WithoutCancel(ctx)); err == nil {
		err = cleanUpErr
	}
	if err != nil && ctx.Err() == nil {
		return r, r.explain(err)
	}
	return r, context.Cause(ctx)
}

func (r *run) playSteps() (err error) {
	r.activity.noteChange()
	if err := r.cluster.createNamespace(r.ctx, r.namespace); err != nil {
		return err
	}
	if err := r.recorder.watch(secrets); err != nil { // so that the report can hide their data, whoever writes them
		return err
	}
	if r.Actor != nil {
		onExit := func(err error) { r.fail(exitError("the actor", err)) }
		actor, err := startInstance(r.ctx, r.cluster.config, r.Actor, r.forwardConfined, onExit)
		if err != nil {
			return err
		}
		defer func() { _ = actor.stop() }() // its requests fail from then on, even if it does not return
	}
	defer func() {
		if stopErr := r.stopController(); err == nil {
			err = stopErr
		}
	}()
	if err := r.startController(); err != nil {
		return err
	}
	r.readAtStart = r.observer.readResources()

	for n := 0; n < len(r.steps) && len(r.harm) == 0; n++ {
		silence := moment
		if r.fault.name != "" && r.fault.step == n {
			n, err = r.takeStepWithFault(n)
			silence = r.Settle // a retry may still do harm
		} else {
			err = r.takeStep(n)
		}
		if errors.Is(err, errNotYet) && r.faultState.struck() {
			r.harm = []difference{{field: field{object: "the user"}, text: err.Error()}}
			return nil
		}
		if err != nil {
			return err
		}
		if err := r.judgeStep(n, silence); err != nil {
			return err
		}
	}
	return nil
}

func (r *run) cleanUp(ctx context.Context) error {
	created := append([]objectKey{{resource: namespaces, name: r.namespace}}, r.recorder.createdObjects()...)
	for _, key := range slices.Backward(created) {
		if err := r.cluster.remove(ctx, key); err != nil {
			return fmt.Errorf("clean up: %w", err)
		}
	}
	return nil
}

// checkInScope returns an error for a write that would disturb other runs.
func (r *run) checkInScope(key objectKey) error {
	if r.ClusterWide || key.namespace == r.namespace || key.resource == namespaces && key.name == r.namespace {
		return nil
	}
	if (target{objectKey: key}).isLease() {
		return errors.New("all runs would share this Lease: turn leader election off, or move it to $NAMESPACE")
	}
	return errors.New("that is outside the namespace of the run: use $NAMESPACE, or set clusterWide")
}

// forwardConfined is an interceptor that hides the objects of other runs.
func (r *run) forwardConfined(_ *instance, request *http.Request, next http.RoundTripper) (*http.Response, error) {
	if t, isResource := targetOf(request); isResource && !r.ClusterWide {
		r.cluster.confine(request, t, r.namespace)
	}
	return next.RoundTrip(request)
}

// onChange takes the recorder's events. Either version may be nil.
func (r *run) onChange(before, after *unstructured.Unstructured) {
	var paths []string
	if before != nil && after != nil {
		paths = changedFields(before, after)
	}
	if !r.ignored.hasChange(nameOf(cmp.Or(after, before), r.namespace), paths) {
		r.activity.noteChange()
	}
}

// startController returns when the controller reads what it does without faults.
func (r *run) startController() (err error) {
	r.activity.noteChange()
	r.controller, err = startInstance(r.ctx, r.cluster.config, r.Controller, r.observer.intercept, r.onExit)
	if err != nil {
		return err
	}
	hasStarted, err := r.waitFor(func() (bool, error) {
		read := r.observer.readResources()
		if r.reference == nil {
			return read.Len() > 0 && r.activity.silence() >= r.Settle, nil
		}
		return read.IsSuperset(r.reference.atStart) && r.activity.silence() >= moment, nil
	})
	// After a fault, a controller that does not start shows in the state.
	if err == nil && !hasStarted && !r.faultState.struck() && r.observer.readResources().Len() == 0 {
		return errors.New("the controller has not listed or watched anything: " +
			"let it use the given configuration, or raise patience if it starts slowly")
	}
	return err
}

func (r *run) onExit(err error) {
	if r.reference == nil {
		r.fail(exitError("the controller", err))
		return
	}
	r.journal.note(exitError("the controller", err).Error() + "; it is restarted")
	if err := r.observer.forgetInstance(r.ctx); err != nil {
		r.fail(err)
	}
	r.activity.noteChange()
}

func exitError(who string, err error) error {
	if err == nil {
		return fmt.Errorf("%s has ended by itself", who)
	}
	return fmt.Errorf("%s has failed: %w", who, err)
}

func (r *run) stopController() error {
	if r.controller == nil {
		return nil
	}
	if err := r.controller.stop(); err != nil {
		return err
	}
	return r.observer.forgetInstance(r.ctx)
}

func (r *run) takeStep(n int) error {
	var notYet error
	isTaken, err := r.waitFor(func() (bool, error) {
		if notYet = r.tryStep(r.ctx, n); errors.Is(notYet, errNotYet) {
			return false, nil
		}
		return true, notYet
	})
	if err == nil && !isTaken {
		return notYet
	}
	return err
}

// takeStepWithFault takes a step, and the next one too if the fault lasts that long. It returns the last that it has taken, when the
// fault has ended.
func (r *run) takeStepWithFault(n int) (last int, err error) {
	if err := r.takeStepUntilFault(n); err != nil || !r.faultState.struck() {
		return n, err
	}
	if r.fault.until != atOnce {
		r.waitUnderFault()
	}
	if r.fault.until == nextStep && n+1 < len(r.steps) {
		switch err := r.tryStep(r.ctx, n+1); {
		case err == nil:
			n, r.hasSkipped = n+1, true
			r.waitUnderFault()
		case !errors.Is(err, errNotYet):
			return n, err
		}
	}
	r.catchUp("")
	if r.fault.crash || r.fault.restart {
		r.journal.noteFault("the controller starts again")
		return n, r.startController()
	}
	return n, nil
}

// takeStepUntilFault takes a step, and returns when the fault has struck. It does not strike if the step is complete without the
// write that it follows.
func (r *run) takeStepUntilFault(n int) error {
	f := r.fault
	if f.after == nil && !f.restart {
		if err := r.strike(); err != nil {
			return err
		}
		return r.takeStep(n)
	}
	if err := r.takeStep(n); err != nil {
		return err
	}
	isComplete, err := r.waitFor(func() (bool, error) {
		isAtRest := f.restart && r.activity.silence() >= moment || r.activity.silence() >= r.Settle
		return r.faultState.struck() || isAtRest && len(r.reference.compareState(n, r.currentState())) == 0, nil
	})
	r.observer.cancelFault()
	switch {
	case err != nil:
		return err
	case f.restart && isComplete:
		r.beforeRestart = r.currentState()
		return r.strike()
	case f.crash && r.faultState.struck():
		return r.stopController()
	}
	return nil
}

// strike begins a fault that follows no write.
func (r *run) strike() error {
	r.journal.noteFault(r.fault.describe())
	if r.fault.late != "" {
		r.faultState.strike(holdWatches(r.controller.proxy, r.fault.late))
		return nil
	}
	r.faultState.strike(nil)
	return r.stopController()
}

// catchUp ends a fault of watches, and reports whether there was one.
func (r *run) catchUp(when string) bool {
	catchUp := r.faultState.takeCatchUp()
	if catchUp == nil {
		return false
	}
	r.journal.noteFault("the controller's cache catches up" + when)
	r.activity.noteChange()
	catchUp()
	return true
}

// waitUnderFault gives the cluster and the controller the time to do whatever they do under the fault, which may never end.
func (r *run) waitUnderFault() {
	silence := reaction
	if r.fault.crash {
		silence = moment
	}
	for end := time.Now().Add(2 * r.Settle); r.activity.silence() < silence && time.Now().Before(end) && r.ctx.Err() == nil; {
		time.Sleep(pollInterval)
	}
}

// waitFor returns false if a condition does not come true. Its patience counts silence, so that a busy machine fails no run.
func (r *run) waitFor(condition func() (bool, error)) (bool, error) {
	for start := time.Now(); ; {
		waited := time.Since(start)
		isLastTry := waited > r.Patience && r.activity.silence() > r.Patience || waited > 3*r.Patience
		if isTrue, err := condition(); isTrue || err != nil || isLastTry {
			return isTrue, err
		}
		if err := sleep(r.ctx, min(pollInterval+waited/10, time.Second)); err != nil {
			return false, err
		}
	}
}
