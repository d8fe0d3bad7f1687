//go:build long

package manager

import (
	"fmt"
	"testing"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// A standby tries to acquire the Lease at random intervals, so one trial can pass by chance.
func TestStandbyLeadsAfterEveryRestart(t *testing.T) {
	for trial := range 10 {
		t.Run(fmt.Sprint(trial), func(t *testing.T) {
			t.Parallel()
			restartLeaderWithFrozenWatches(e2e.NewFixture(t, e2e.SharedControlPlane(t)))
		})
	}
}
