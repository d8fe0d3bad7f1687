//go:build long

package controller

import "testing"

// Each test in this file runs a randomized test with all of its seeds. The test with the same name
// but without the suffix runs only a few seeds.

func TestRandomWorkloadsAllSeeds(t *testing.T) { testRandomWorkloads(t, 300) }

func TestRandomWorkloadsTakeAsLongWithTheFIFOAsWithClientGoAllSeeds(t *testing.T) {
	testRandomWorkloadsWithTheFIFO(t, 300)
}

func TestWaitsBesideSlowNeighborsAllSeeds(t *testing.T) { testWaitsBesideSlowNeighbors(t, 200) }

func TestNoKeyWaitsLongerThanItsBoundAllSeeds(t *testing.T) { testBounds(t, 1000) }

func TestWaitsBesideAHungAndABusyNamespaceAllSeeds(t *testing.T) {
	testWaitsBesideAHungAndABusyNamespace(t, 3000)
}

func TestRandomCallsHaveTheSameEffectAsInClientGoAllSeeds(t *testing.T) { testRandomCalls(t, 200) }

func TestHealthyControllersConvergeAsWithoutDetectionAllSeeds(t *testing.T) {
	testHealthyControllersConverge(t, 40)
}

func TestNoEventIsLostAllSeeds(t *testing.T) { testNoEventIsLost(t, 20) }
