//go:build long

package informer

import "testing"

// TestCopiedConfig runs the same check with a few seeds.
func TestRandomWritesAllSeeds(t *testing.T) { checkRandomWrites(t, startTwoClusters(t), 20) }
