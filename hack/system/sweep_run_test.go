//go:build long

package system

import (
	"errors"
	"fmt"
	"net/http"
	"path"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/metadata"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

const (
	// sweepPatience is how long a run may take to reach a state. It allows for the longest backoff and a busy machine.
	sweepPatience = 100 * time.Second
	// sweepAttempts is how often a reconcile may fail under a fault before the run goes on.
	sweepAttempts = 3
	// sweepMaxWrites is how often the controller may write under a fault before the run goes on. It may never stop.
	sweepMaxWrites = 20
)

// sweepRun plays a scenario once, in a namespace of its own. The controllers run in this process, behind a proxy. So the
// run can tell from their caches and queues that they are at rest, and never has to infer that from silence.
type sweepRun struct {
	*fixture
	scenario  sweepScenario
	fault     sweepFault
	k         int
	reference *sweepRun // the run without faults; nil in that one

	proxy    *faultproxy.Proxy
	metadata metadata.Interface
	recorder *sweepRecorder
	steps    []sweepStep
	taken    int // how many of the steps

	// These are shared with afterWrite.
	writes  atomic.Int64 // that the API server has applied
	pauseAt atomic.Int64 // the number of the write to pause; 0 from then on
	resume  chan bool    // ends the pause; true loses the response

	// The results.
	states      []string // after each step; only in the reference
	sweptWrites int      // that the swept step has caused; only in the reference
	churn       map[string]int
	struck      bool // whether the fault has happened
	differences []string
}

// play takes all steps, and fills in the results.
func (r *sweepRun) play() {
	r.steps = slices.Concat(r.scenario.setup, []sweepStep{r.scenario.swept}, r.scenario.then)
	r.resume = make(chan bool, 1)
	r.metadata = metadata.NewForConfigOrDie(r.control.Config())
	r.createDependencies()
	r.recorder = startSweepRecorder(r.fixture, r.scenario.kinds)
	defer r.recorder.stop()

	var err error
	r.proxy, err = faultproxy.Start(r.control.Config())
	r.must(err)
	defer r.proxy.Close()
	r.proxy.AfterWrite(r.afterWrite)
	r.startBehindProxy()
	defer r.stopControllers()
	defer close(r.resume) // in case the test ends during a pause

	for r.taken < len(r.steps) && len(r.differences) == 0 {
		switch {
		case r.taken != len(r.scenario.setup):
			r.takeStep()
			r.waitForState()
		case r.reference == nil:
			before := r.writes.Load()
			r.takeStep()
			r.waitForState()
			r.sweptWrites = int(r.writes.Load() - before)
		default:
			r.takeStepWithFault()
			r.waitForState()
		}
	}
	r.checkHistory()
}

func (r *sweepRun) differ(format string, args ...any) {
	r.differences = append(r.differences, fmt.Sprintf(format, args...))
}

func (r *sweepRun) report() string {
	repeat := fmt.Sprintf("hack/goenv.sh go test -C hack/system -tags long -v -run '^%s$' .", strings.ReplaceAll(r.Name(), "/", "$/^"))
	return fmt.Sprintf("scenario %s, fault %s, k=%d:\n%s\nto repeat only this: %s",
		r.scenario.name, r.fault.name, r.k, strings.Join(r.differences, "\n"), repeat)
}

// createDependencies creates what the owners refer to.
func (r *sweepRun) createDependencies() {
	if r.scenario.kinds.owner() == appKinds.owner() {
		_, err := r.configMaps().Create(r.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "web"}}, metav1.CreateOptions{})
		r.must(err)
		return
	}
	r.createService("shop", 80)
	r.createService("canary", 81)
	r.createSecret("tls")
}

func (r *sweepRun) startBehindProxy() {
	config := r.proxy.Config()
	config.QPS = -1
	if r.scenario.bug != nil {
		config.Wrap(r.scenario.bug.wrap)
	}
	r.startControllersWith(config)
}

// afterWrite is the proxy's hook. During a pause the controller gets neither its response nor any event.
func (r *sweepRun) afterWrite(request *http.Request) (lose bool) {
	_, object, _ := strings.Cut(request.URL.Path, r.ns+"/")
	r.Logf("    %s %s", request.Method, object)
	if r.pauseAt.CompareAndSwap(r.writes.Add(1), 0) {
		return <-r.resume
	}
	return false
}

// tryStep takes the next step, unless there is none or the previous owner is in its way.
func (r *sweepRun) tryStep() bool {
	if r.taken == len(r.steps) {
		return false
	}
	step, owners := r.steps[r.taken], r.metadata.Resource(r.scenario.kinds.owner()).Namespace(r.ns)
	if step.creates && notFound(owners.Get(r.Context(), "web", metav1.GetOptions{})) != nil {
		return false
	}
	r.Log("the user", step.what)
	step.do(r.fixture)
	r.taken++
	return true
}

func (r *sweepRun) takeStep() {
	poll.Eventually(r, "the next step", func() error {
		if !r.tryStep() {
			return errors.New("got the previous owner, want it gone")
		}
		return nil
	})
}

// takeStepWithFault takes the swept step, and all others too if the fault lasts.
func (r *sweepRun) takeStepWithFault() {
	if r.k > 0 {
		r.pauseAt.Store(r.writes.Load() + int64(r.k))
		r.takeStep()
		if !r.waitForPause() {
			return
		}
	}

	r.Log("the fault begins")
	r.struck = true
	release := r.proxy.Add(faultproxy.Rule{Freeze: true, Match: func(request *http.Request) bool {
		return faultproxy.IsWatch(request) && r.holds(path.Base(request.URL.Path))
	}})
	if r.fault.crash {
		r.proxy.Close() // so that the reconcile in progress can do nothing more
	}
	if r.fault.lasts {
		r.tryStep() // during the pause, so that the rest of the reconcile and its retry come after it in every run
	}
	if r.k > 0 {
		r.resume <- r.fault.lose
	}
	if r.fault.crash {
		r.stopControllers()
	}
	if r.fault.lasts {
		r.waitUnderFault()
		for r.tryStep() {
			r.waitUnderFault()
		}
	}

	r.Log("the fault ends")
	release()
	if r.fault.crash {
		r.must(r.proxy.Up())
		r.startBehindProxy()
	}
	// A finalizer may have kept the user from going on. The state is not compared before that, because a controller may skip
	// a change to an owner that has since been deleted.
	for r.fault.lasts && r.taken < len(r.steps) {
		r.takeStep()
	}
}

// holds reports whether the fault holds the watches of a resource.
func (r *sweepRun) holds(resource string) bool {
	if resource == r.scenario.kinds.owner().Resource {
		return r.fault.holdOwner
	}
	return r.fault.holdOthers
}

// waitForPause waits for the k-th write. It returns false if the controller has completed the step with fewer.
func (r *sweepRun) waitForPause() (paused bool) {
	poll.Eventually(r, "the k-th write", func() error {
		if paused = r.pauseAt.Load() == 0; paused {
			return nil
		}
		if err := errors.Join(r.compareState(r.observe()), r.queuesAtRest()); err != nil {
			return err
		}
		paused = r.pauseAt.Swap(0) == 0
		return nil
	})
	return paused
}

// waitUnderFault gives the cluster and the controller the time to do whatever they do under the fault. If it returned too
// early, the run would test less, but not fail.
func (r *sweepRun) waitUnderFault() {
	limit := r.writes.Load() + sweepMaxWrites
	poll.Eventually(r, "the cluster to come to rest under the fault", func() error {
		if r.writes.Load() >= limit {
			return nil
		}
		objects := r.observe()
		if err := errors.Join(objects.clusterAtRest(), r.queuesAtRest()); err != nil {
			return err
		}
		if err := r.cachesAreCurrent(); err != nil {
			return err
		}
		return errors.Join(r.compareWithServer(objects), r.queuesAtRest())
	})
}

// waitForState waits until the latest step has led to the same state as in the reference, and nothing is left that could
// change it. If that does not happen, the run differs.
func (r *sweepRun) waitForState() {
	deadline := time.Now().Add(sweepPatience)
	poll.EventuallyWithin(r, 2*sweepPatience, "the state", func() error {
		objects := r.observe()
		err := r.compareState(objects)
		if err == nil {
			r.settle() // only now, because the reconcile that it causes would make up for a missed event
			err = r.compareWithServer(objects)
		}
		switch {
		case err == nil && r.reference == nil:
			r.states = append(r.states, objects.describe(r.ns))
		case err != nil && time.Now().After(deadline):
			r.differ("after the user %s: %v\n%s", r.steps[r.taken-1].what, err, r.diffState(objects))
			return nil
		}
		return err
	})
}

// compareState returns nil if objects are what the latest step should lead to.
func (r *sweepRun) compareState(objects sweepObjects) error {
	if err := errors.Join(objects.clusterAtRest(), objects.ownerIsReadyOrGone()); err != nil || r.reference == nil {
		return err
	}
	if objects.describe(r.ns) != r.reference.states[r.taken-1] {
		return errors.New("got another state than without faults")
	}
	return nil
}

// diffState compares objects with those of the reference after the latest step.
func (r *sweepRun) diffState(objects sweepObjects) string {
	if r.reference == nil {
		return objects.describe(r.ns)
	}
	return "(-without faults +got):\n" + cmp.Diff(r.reference.states[r.taken-1], objects.describe(r.ns))
}

// compareWithServer returns nil if the API server has exactly these versions.
func (r *sweepRun) compareWithServer(objects sweepObjects) error {
	live := map[string]string{}
	for _, kind := range r.scenario.kinds {
		list, err := r.metadata.Resource(kind.resource).Namespace(r.ns).List(r.Context(), metav1.ListOptions{})
		r.must(err)
		for _, o := range list.Items {
			live[kind.resource.Resource] = o.ResourceVersion
		}
	}
	recorded := map[string]string{}
	for resource, o := range objects {
		recorded[resource] = o.GetResourceVersion()
	}
	if diff := cmp.Diff(recorded, live); diff != "" {
		return fmt.Errorf("the objects keep changing (-recorded +live):\n%s", diff)
	}
	return nil
}

// cachesAreCurrent returns nil if the informers have caught up, apart from those that the fault holds.
func (r *sweepRun) cachesAreCurrent() error {
	if r.controllers == nil {
		return nil
	}
	for _, i := range r.controllers.informers {
		if r.holds(i.Resource().Resource) {
			continue
		}
		if err := compareCache(r.Context(), r.metadata, i); err != nil {
			return fmt.Errorf("the cache of %v: %w", i, err)
		}
	}
	return nil
}

// queuesAtRest returns nil if no key is about to be reconciled, other than one that keeps failing.
func (r *sweepRun) queuesAtRest() error {
	if r.controllers == nil {
		return nil
	}
	for _, e := range slices.Concat(r.controllers.apps.Queue.Entries(), r.controllers.routes.Queue.Entries()) {
		failures := e.Last.ConsecutiveFailures
		awaitsRetry := e.State == controller.Delayed && 0 < failures && failures < sweepAttempts
		if e.State == controller.Queued || e.State == controller.Processing || awaitsRetry {
			return fmt.Errorf("got %s in the state %s after %d failures, want it at rest", e.Key, e.State, failures)
		}
	}
	return nil
}

// observe returns the recorded objects, and answers them as a gateway. It sends no other request, so polling is cheap.
func (r *sweepRun) observe() sweepObjects {
	objects := r.recorder.objects()
	// An update fails if its object has changed since. The next call repeats it.
	if set := objects.listenerSet(); set != nil && !listenerSetAccepted(set) {
		set = set.DeepCopy()
		set.Status.Conditions = parseConditions(set.Generation, accepted)
		_, _ = r.gatewayAPI().ListenerSets(r.ns).UpdateStatus(r.Context(), set, metav1.UpdateOptions{})
	}
	if route := objects.httpRoute(); route != nil && !httpRouteAccepted(route) {
		route = route.DeepCopy()
		route.Status.Parents = []gatewayv1.RouteParentStatus{{
			ControllerName: "example.com/gateway",
			ParentRef:      route.Spec.ParentRefs[0],
			Conditions:     parseConditions(route.Generation, accepted),
		}}
		_, _ = r.gatewayAPI().HTTPRoutes(r.ns).UpdateStatus(r.Context(), route, metav1.UpdateOptions{})
	}
	return objects
}
