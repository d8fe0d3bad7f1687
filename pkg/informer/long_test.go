//go:build long

package informer

import (
	"math"
	"testing"
	"time"
)

// Each AllSeeds test runs a simulation with many seeds. The test with the same name but without the suffix runs only a few.

func TestSingleFaultsAllSeeds(t *testing.T) { testScenarios(t, singleFaults, 30) }

func TestRandomFaultsAllSeeds(t *testing.T) { testScenarios(t, randomSchedules, 50) }

// A seed fixes the faults, the changes and the jitter. It cannot fix the order of goroutines that wake at the same instant.
func TestSeedRepeats(t *testing.T) {
	allFaults := randomSchedules[len(randomSchedules)-1]
	for _, w := range workloads {
		s := simulation{ours, w, 0, allFaults.duration, allFaults.inject}
		first := s.run(t)
		for range 19 {
			got := s.run(t)
			if (got.staleness-first.staleness).Abs() > 5*time.Second || math.Abs(got.requests/first.requests-1) > 0.05 {
				t.Errorf("%s: got %+v, want about %+v", w.name, got, first)
			}
		}
	}
}
