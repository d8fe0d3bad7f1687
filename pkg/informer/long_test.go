//go:build long

package informer

import "testing"

// Each test in this file runs a simulation with many seeds. The test with the same name but without the suffix runs only a few.

func TestSingleFaultsAllSeeds(t *testing.T) { testScenarios(t, singleFaults, 30) }

func TestRandomFaultsAllSeeds(t *testing.T) { testScenarios(t, randomSchedules, 50) }
