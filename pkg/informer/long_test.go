//go:build long

package informer

import (
	"testing"
	"time"
)

// Each AllSeeds test runs a simulation with many seeds. The test with the same name but without the suffix runs only a few.

func TestSingleFaultsAllSeeds(t *testing.T) { testScenarios(t, singleFaults, 30) }

func TestRandomFaultsAllSeeds(t *testing.T) { testScenarios(t, randomSchedules, 50) }

// A seed fixes the faults, the changes and the jitter. It cannot fix the order of goroutines that wake at the same instant, for
// example because their connection was closed. They then swap their random numbers. This scenario has no such instant.
func TestSeedRepeats(t *testing.T) {
	overload := lasting(10*time.Minute, lastingFault{isOverloaded: true}) // each retry has jitter
	s := simulation{ours, workload{changeInterval: 3 * time.Minute, namespaces: 1}, 0, 15 * time.Minute, overload}
	first := s.run(t)
	for range 19 {
		if got := s.run(t); got != first {
			t.Fatalf("got %+v, want %+v", got, first)
		}
	}
}
