//go:build long

package upgrade

import (
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// A dependency can change what the controller stores, for example by encoding a value differently.
func TestTakeoverFromReleasesWithTheirOwnDependencies(t *testing.T) {
	testTakeovers(t, e2e.ReleasedDependencies)
}
