package sweep

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"runtime"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// Scenario says what to sweep. Only Controller and Steps are required.
type Scenario struct {
	Controller Controller
	Steps      []Step

	// CRDs lists files of YAML or JSON, or directories of such files, that are applied once before
	// all runs. They may also hold other objects that all runs share and that no run changes.
	CRDs []string

	// Upgrade adds one run in which Controller takes over from its previous version.
	Upgrade *Upgrade

	// ControlPlane is the control plane to use. By default the sweep starts a full one, with a
	// garbage collector and simulated nodes. Test never downloads or compiles the binaries of a
	// control plane. If they are missing, it fails with the command that gets them.
	ControlPlane *controlplane.ControlPlane

	// ClusterWide must be set if a step or the controller writes cluster-scoped objects, or writes
	// to several namespaces. The runs then take turns, and nothing else may use the control plane
	// meanwhile. Otherwise each run's controller sees only the namespace of that run.
	ClusterWide bool

	// Ignore lists what may differ, in the form in which the report prints it: an object
	// ("ConfigMap/lock"), a field of any object (".status.lastSync"), both ("Foo/* .status.attempts"),
	// or a count ("Pod/web (creations)"). A field includes everything below it, and * stands for any
	// text without a space.
	Ignore []string

	// Invariant is called for each change of an object that a step or the controller writes, whoever
	// has made the change, in the order in which the API server has stored the changes. An error is
	// a finding. Invariant must keep no state, because it sees each change again after every later
	// step, and different runs call it concurrently.
	Invariant func(before, after Objects) error

	// Actor runs beside the controller, without faults. It plays a part that the control plane
	// lacks, such as a gateway or an external service.
	Actor Controller

	// Settle is how long the cluster has to be idle until a step counts as complete. The default
	// is 2 seconds.
	Settle time.Duration
	// Timeout is how long the cluster has to be idle until a wrong state counts as final. It has to
	// exceed the controller's delay before a retry. If the controller is still busy after three
	// times as long, that is a finding too. The default is 15 seconds.
	Timeout time.Duration
	// Baselines is the number of runs without faults. A field that varies between them is not
	// compared. The default is 3, and the minimum is 2.
	Baselines int
	// Parallel is the number of runs at a time. The default is 4 for each CPU, and at most 16.
	Parallel int
}

// Upgrade describes the run named "upgrade". The previous version of the controller plays the first
// steps. Then it is stopped, the CRDs are updated, and the Scenario's Controller plays the remaining
// steps. To test a rollback, swap the two versions and their CRDs.
//
// It is a finding if the takeover rolls out a workload, deletes an object or changes a value of a
// Secret, if the API server rejects the new CRDs, or if a step no longer works. The run has no other
// faults. It starts a full control plane of its own, even if the Scenario has one.
type Upgrade struct {
	// Previous runs the previous version. It is required.
	Previous Controller
	// CRDs replaces Scenario.CRDs until the takeover. By default, both versions have the same CRDs.
	CRDs []string
	// AfterStep is the number of steps that the previous version plays. It must be at least 1.
	AfterStep int
}

// Controller runs a controller until ctx ends. That stands for a crash, and all of its requests fail
// from then on. Each call has to begin with empty memory, and the calls for different runs are
// concurrent. The logger of ctx writes to the run's log.
//
// If a Controller returns early in a run with a fault, it is called again, as a kubelet would restart
// it. A panic in a goroutine that it has started ends the whole test, which a [Program] avoids.
type Controller func(ctx context.Context, config *rest.Config) error

// Namespace returns the namespace of a run, given the context of its Controller or Actor.
func Namespace(ctx context.Context) string { return runOf(ctx).scope.namespace }

// Step is one action of a user. It has exactly one of Apply, Patch and Delete.
//
// Each string is YAML, with "---" between objects. $NAMESPACE stands for the namespace of the run,
// which is also the default. $PORT1, $PORT2 and so on stand for the run's ports, as in a [Program].
type Step struct {
	// Apply holds objects for a server-side apply. If one is being deleted, the step waits for that.
	Apply string
	// Patch holds JSON merge patches, each with an apiVersion, a kind and a name. A patch with a
	// status is also sent to the status subresource.
	Patch string
	// Delete holds the objects to delete. If an object has a name, its other fields do not matter.
	// An object without a name is a pattern as in Want, and all objects that match it are deleted.
	// The step fails if an object does not exist, or if nothing matches a pattern.
	Delete string
	// Propagation is the policy for Delete. The default is Background.
	Propagation metav1.DeletionPropagation

	// Want holds fields that objects must have after the step. Without a name, any object of the
	// kind can match. Each item of a list has to match some item, and a null requires a field to be
	// absent. Give each step a Want, or a scenario that never works is only compared with itself.
	Want string
	// Gone holds objects that must not exist after the step. They are matched as in Delete.
	Gone string

	// NoFaults prevents any fault from beginning in this step. A fault that has begun in the
	// previous step can still last through it.
	NoFaults bool
}

// Objects holds the objects that the steps or the controller of a run have written, as they are at
// one time. They must not be modified.
type Objects []*unstructured.Unstructured

// Get returns the object with a kind and name, or nil.
func (objects Objects) Get(kind, name string) *unstructured.Unstructured {
	for _, o := range objects {
		if o.GetKind() == kind && o.GetName() == name {
			return o
		}
	}
	return nil
}

func (s Scenario) validate() error {
	switch {
	case s.Controller == nil:
		return errors.New("the scenario has no controller")
	case len(s.Steps) == 0:
		return errors.New("the scenario has no steps")
	case s.Settle < 0 || s.Timeout < 0 || s.Parallel < 0:
		return errors.New("settle, timeout and parallel must not be negative")
	case s.Baselines < 0 || s.Baselines == 1:
		return fmt.Errorf("baselines is %d: it takes at least 2 to tell which fields vary without faults", s.Baselines)
	case s.Upgrade != nil && s.Upgrade.Previous == nil:
		return errors.New("the upgrade has no previous controller")
	case s.Upgrade != nil && (s.Upgrade.AfterStep < 1 || s.Upgrade.AfterStep > len(s.Steps)):
		return fmt.Errorf("upgrade.afterStep is %d: want the last step that the previous version plays, from 1 to %d",
			s.Upgrade.AfterStep, len(s.Steps))
	}
	for i, step := range s.Steps {
		if _, err := step.parse(func(text string) string { return text }); err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}

func (s Scenario) withDefaults() Scenario {
	s.Settle = cmp.Or(s.Settle, 2*time.Second)
	s.Timeout = max(cmp.Or(s.Timeout, 15*time.Second), s.Settle)
	s.Baselines = cmp.Or(s.Baselines, 3)
	s.Parallel = cmp.Or(s.Parallel, min(4*runtime.GOMAXPROCS(0), 16))
	if s.ClusterWide {
		s.Parallel = 1
	}
	return s
}
