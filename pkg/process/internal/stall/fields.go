package stall

import (
	"fmt"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// CheckFields returns an error if the informers of a controller's primary objects leave out a field
// that shows whether an object has converged or is paused.
func CheckFields(primary []*informer.Informer, isPausable bool) error {
	for _, i := range primary {
		if err := i.CheckFields("status.conditions", "status.observedGeneration"); err != nil {
			return fmt.Errorf("the status shows whether a primary object has converged, but %w", err)
		}
		if err := i.CheckFields("metadata.annotations"); err != nil && isPausable {
			return fmt.Errorf("an annotation pauses the objects of a pausable controller, but %w", err)
		}
	}
	return nil
}
