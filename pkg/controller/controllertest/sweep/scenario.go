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

	// CRDs are YAML files, or folders of them, that are applied once, before all runs. They may also have other objects that all
	// runs share and none changes.
	CRDs []string

	// ControlPlane is the control plane to use. By default the sweep starts a full one, with a garbage collector and simulated
	// nodes. Test never downloads or compiles its programs, and fails with the command that does.
	ControlPlane *controlplane.ControlPlane

	// ClusterWide is for steps or a controller that write cluster-scoped objects, or to several namespaces. The runs then take
	// turns, and nothing else may use the control plane meanwhile. Otherwise each run's controller sees only that run's namespace.
	ClusterWide bool

	// Ignore has what may differ between runs, as the report prints it: an object ("ConfigMap/lock"), a field of any object
	// (".status.lastSync") or both ("Foo/* .status.attempts"). A field includes all below it, and * stands for any text.
	Ignore []string

	// Invariant is called for each change of an object that a step or the controller writes, whoever has made the change, in the
	// order in which the API server has stored them. An error is harm. It must keep no state: it sees a change again
	// after each later step, and different runs call it concurrently.
	Invariant func(before, after Objects) error

	// Actor runs beside the controller, without faults. It plays a part that the control plane lacks, such as a gateway.
	Actor Controller

	// Settle is the silence after which a step counts as complete. The default is 2 seconds.
	Settle time.Duration
	// Patience is the silence after which a wrong state counts as final. It has to exceed the controller's delay before a retry.
	// A controller that is still busy after three times as long never comes to rest. The default is 15 seconds.
	Patience time.Duration
	// References is the number of runs without faults. A field in which they differ is not compared. The default is 3.
	References int
	// Parallel is the number of runs at a time. The default is 4 for each CPU, and at most 16.
	Parallel int
}

// Controller runs a controller until ctx ends, which stands for a crash: its requests fail from then on. Each call has to begin
// with empty memory, and calls for different runs are concurrent. If it returns early under a fault, it is called again, as a
// kubelet would restart it. The logger of ctx writes to the run's log. A panic in another goroutine than that of the call ends
// the whole test, which a [Program] avoids.
type Controller func(ctx context.Context, config *rest.Config) error

// Namespace returns the namespace of a run, given the context of its Controller or Actor.
func Namespace(ctx context.Context) string { return runOf(ctx).namespace }

// Step is one action of a user. It has exactly one of Apply, Patch and Delete.
//
// Each string is YAML, with "---" between objects. $NAMESPACE stands for the namespace of the run, which is also the default.
type Step struct {
	// Apply has objects for a server-side apply. It waits for one that is being deleted.
	Apply string
	// Patch has JSON merge patches, each with its apiVersion, kind and name. One with a status also goes to that subresource.
	Patch string
	// Delete has objects, of which only the apiVersion, kind and name count.
	Delete string
	// Propagation is the policy for Delete. The default is Background.
	Propagation metav1.DeletionPropagation

	// Want has fields that objects must have after the step. Without a name any object of the kind will do, and each item of a
	// list has to match some item. A null wants a field to be absent. Use it: otherwise
	// a scenario that never works is compared with itself.
	Want string
	// Gone has objects that must not exist after the step. One without a name is matched like those of Want.
	Gone string

	// NoFaults begins no fault in this step. A fault of the previous step can still last through it.
	NoFaults bool
}

// Objects are those that a step or the controller of a run writes, at one time. They must not be modified.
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
	case s.Settle < 0 || s.Patience < 0 || s.Parallel < 0:
		return errors.New("settle, patience and parallel must not be negative")
	case s.References < 0 || s.References == 1:
		return fmt.Errorf("references is %d: it takes at least 2 to tell which fields differ without faults", s.References)
	}
	for i, step := range s.Steps {
		if _, err := step.parse("namespace"); err != nil {
			return fmt.Errorf("step %d: %w", i+1, err)
		}
	}
	return nil
}

func (s Scenario) withDefaults() Scenario {
	s.Settle = cmp.Or(s.Settle, 2*time.Second)
	s.Patience = max(cmp.Or(s.Patience, 15*time.Second), s.Settle)
	s.References = cmp.Or(s.References, 3)
	s.Parallel = cmp.Or(s.Parallel, min(4*runtime.GOMAXPROCS(0), 16))
	if s.ClusterWide {
		s.Parallel = 1
	}
	return s
}
