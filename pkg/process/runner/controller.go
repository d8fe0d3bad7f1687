package runner

import (
	"errors"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/process/internal/stall"
)

// Controller describes the controller that a [Runner] runs.
type Controller struct {
	// Primary is the informer for the kind that the controller reconciles. The debug endpoints and
	// the metrics about objects read its cache. To run the controller with --shard, the informer
	// must set shared.Options.Sharded. If it sets Fields, they must include status.conditions and
	// status.observedGeneration, as far as the kind has these fields.
	//
	// The Runner expects a reconcile for each generation of each primary object, and reports an
	// object as stalled if there is none. Leave Primary nil if the controller's keys are not the
	// names of objects, for example if it maps all objects to one key.
	Primary Primary
	// Reconcile is required.
	Reconcile controller.ReconcileFunc
	// Pausable lets users pause a primary object with the annotation steadwatch.tejo.dev/paused,
	// which the informer's Fields and Transform must keep. The Runner skips the reconciles of such
	// an object unless it is being deleted, and confirms the pause in an Event.
	//
	// Do not set it for a controller that enforces a policy. Everyone who can edit an object could
	// then hide the object from the controller.
	Pausable bool
}

// Validate returns an error if a field that c needs is nil, or if the option Fields of the primary
// informer leaves out a field that the Runner reads.
func (c Controller) Validate() error {
	switch {
	case c.Reconcile == nil:
		return errors.New("Controller.Reconcile is nil: set it to the reconcile function")
	case c.Pausable && c.Primary == nil:
		return errors.New("Controller.Pausable needs an informer to read the annotation from: set Controller.Primary")
	case c.Primary == nil:
		return nil
	}
	return stall.CheckFields(c.Primary.Informers(), c.Pausable)
}

// Primary contains the methods of *shared.Informer that do not depend on the type of its objects.
type Primary interface {
	Resource() schema.GroupVersionResource
	Options() shared.Options
	Scope() *shared.Scope
	Informers() []*informer.Informer
	GetIndexer() cache.Indexer
	AddEventHandler(cache.ResourceEventHandler)
}
