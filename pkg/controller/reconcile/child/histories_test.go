package child

import (
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
)

func TestHistoryOfADeletedChildExpires(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		histories := revertHistories{byChild: map[types.UID]storedHistory{}}
		var history revertHistory
		for _, child := range []types.UID{"deleted", "recent", "new"} {
			history = revertHistory{byField: map[string]fieldReverts{}}
			history.countRevert([]drift{{field: ".data.a"}})
			histories.set(child, history)
			time.Sleep(quietPeriod - time.Minute)
		}

		if _, found := histories.byChild["deleted"]; found || histories.bytes != 2*estimateBytes(history) {
			t.Errorf("got %v with %d bytes, want only the two later histories", histories.byChild, histories.bytes)
		}
	})
}
