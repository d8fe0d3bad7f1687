package reverts

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
)

var changeOfA = []Change{{Field: ".a", Manager: "other"}}

// fight calls Do the given number of times, with a revert that succeeds. It returns the number of
// reverts, and the result of the last call.
func fight(t *testing.T, l *Limiter, object types.UID, changes []Change, times int) (count int, contested *Change) {
	t.Helper()
	for range times {
		var err error
		contested, err = l.Do(klog.Logger{}, object, DesiredState{}, changes, func() (bool, error) {
			count++
			return true, nil
		})
		if err != nil {
			t.Fatal(err)
		}
	}
	return count, contested
}

func TestBackoffDoublesAndOutlastsTheQuietPeriod(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimiter("things", 1<<20)
		var got []int
		for minute := range 100 {
			count, contested := fight(t, l, "x", changeOfA, 10)
			if contested == nil || *contested != changeOfA[0] {
				t.Fatalf("minute %d: got the contested change %v, want %v", minute, contested, changeOfA[0])
			}
			got = append(got, slices.Repeat([]int{minute}, count)...)
			time.Sleep(time.Minute)
		}
		if want := []int{0, 0, 0, 0, 0, 1, 3, 7, 15, 31, 61, 91}; !slices.Equal(got, want) {
			t.Errorf("got reverts in the minutes %v, want %v", got, want)
		}
	})
}

func TestWhatCountsAndWhatResetsTheCount(t *testing.T) {
	do := func(desired DesiredState, isModified bool, err error) func(*testing.T, *Limiter) {
		return func(t *testing.T, l *Limiter) {
			_, got := l.Do(klog.Logger{}, "x", desired, changeOfA, func() (bool, error) { return isModified, err })
			if !errors.Is(got, err) {
				t.Errorf("got the error %v, want %v", got, err)
			}
		}
	}
	for name, test := range map[string]struct {
		afterTwoReverts func(*testing.T, *Limiter)
		wantRemaining   int
	}{
		"a revert":               {do(DesiredState{}, true, nil), 2},
		"a write without effect": {do(DesiredState{}, false, nil), 3},
		"a failed write":         {do(DesiredState{}, true, errors.New("failed")), 3},
		"another field":          {func(t *testing.T, l *Limiter) { fight(t, l, "x", []Change{{Field: ".b"}}, 10) }, 3},
		"another object":         {func(t *testing.T, l *Limiter) { fight(t, l, "y", changeOfA, 10) }, 3},
		"another desired state":  {do(DesiredState{Generation: 1}, false, nil), 5},
		"the quiet period":       {func(*testing.T, *Limiter) { time.Sleep(QuietPeriod) }, 5},
		"Forget":                 {func(_ *testing.T, l *Limiter) { l.Forget("x") }, 5},
	} {
		synctest.Test(t, func(t *testing.T) {
			l := NewLimiter("things", 1<<20)
			fight(t, l, "x", changeOfA, 2)
			test.afterTwoReverts(t, l)
			if got, _ := fight(t, l, "x", changeOfA, 10); got != test.wantRemaining {
				t.Errorf("after %s: got %d reverts until the backoff, want %d", name, got, test.wantRemaining)
			}
		})
	}
}

func TestLargestHistoryIsDropped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l := NewLimiter("things", 3000) // enough for two histories
		fight(t, l, "old", changeOfA, contestedAfter)
		fight(t, l, "large", append([]Change{{Field: ".b"}}, changeOfA...), contestedAfter)
		fight(t, l, "new", changeOfA, contestedAfter)

		for object, want := range map[types.UID]bool{"old": true, "large": false, "new": true} {
			if _, contested := fight(t, l, object, nil, 1); (contested != nil) != want {
				t.Errorf("%s: got the contested change %v, want one: %t", object, contested, want)
			}
		}
	})
}
