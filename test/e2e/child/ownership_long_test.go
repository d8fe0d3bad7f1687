//go:build long

package child

import "testing"

func TestOwnershipInRandomHistoriesAllSeeds(t *testing.T) { testOwnership(t, 200) }
