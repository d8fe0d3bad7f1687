//go:build long

package child

import "testing"

// The kinds have 32 groups of fields, so this test makes 1,344 runs.
func TestRandomStepsAllSeeds(t *testing.T) { testRandomSteps(t, 42) }
