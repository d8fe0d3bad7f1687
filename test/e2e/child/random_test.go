package child

import (
	"flag"
	"fmt"
	"hash/crc32"
	"maps"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var (
	plane controlplane.Shared

	seeds = flag.Uint64("seeds", 2, "the number of runs for each group of fields of each resource")
)

func TestMain(m *testing.M) { os.Exit(plane.Main(m)) }

func TestRandomSteps(t *testing.T) { testRandomSteps(t, *seeds) }

func testRandomSteps(t *testing.T, runsPerGroup uint64) {
	for _, resource := range slices.Sorted(maps.Keys(kinds)) {
		t.Run(resource, func(t *testing.T) {
			t.Parallel()
			b := newBench(t, resource, kinds[resource])
			for i := range runsPerGroup * uint64(len(b.kind.groups)) {
				b.check(*e2e.Seed+i, generate(b.kind, *e2e.Seed+i), b.play)
			}
			t.Logf("counts: %s", encode(b.counts))
		})
	}
}

// check plays the steps of a seed. It reports a new finding with the fewest steps that lead to it.
func (b *bench) check(seed uint64, steps []step, play func([]step) finding) {
	f := play(steps)
	b.counts["runs"]++
	switch {
	case f.limit != "":
		b.counts[f.limit]++
	case f.class != "" && !b.isReported[f.class+f.path]:
		b.isReported[f.class+f.path] = true
		steps, f = b.shrink(steps, f, play)
		b.t.Errorf("seed %d: %s: %s: %.600s, after these steps:\n%s", seed, f.class, f.path, f.detail, describe(steps))
	}
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

func generate(k kind, seed uint64) (steps []step) {
	random := rand.New(rand.NewPCG(seed, uint64(crc32.ChecksumIEEE([]byte(k.base)))))
	first, second := k.groups[seed%uint64(len(k.groups))], pick(random, k.groups...)
	change := func(verb string) step {
		g := pick(random, first, first, first, first, first, second, second, metadataGroup)
		path := pick(random, slices.Sorted(maps.Keys(g))...)
		if random.IntN(5) == 0 {
			return step{verb, path, ""}
		}
		return step{verb, path, pick(random, g[path]...)}
	}
	for range random.IntN(5) {
		steps = append(steps, change("configure"))
	}
	steps = append(steps, step{verb: "reconcile"})
	for range 16 {
		switch n := random.IntN(20); {
		case n < 6:
			steps = append(steps, change("configure"))
		case n < 8:
			steps = append(steps, step{verb: pick(random, "reset", "delete", "recreate", "restart")})
		case n < 9 && k.scalable:
			steps = append(steps, step{"scale", "", pick(random, "0", "1", "5")})
		default:
			steps = append(steps, change(pick(random, "update", "patch", "apply")))
		}
		if verb := pick(random, "reconcile", "reconcile", "reconcile-stale", "", ""); verb != "" {
			steps = append(steps, step{verb: verb})
		}
	}
	if random.IntN(4) == 0 {
		steps = append(steps, step{"prune-stale", "metadata ownerReferences", pick(random, "", otherController)})
	} else {
		steps = append(steps, step{verb: "reconcile"}, step{"foreign", pick(random, foreignObjects...), pick(random, "cached", "")})
	}
	return steps
}

const otherController = `[{apiVersion: v1, kind: ServiceAccount, name: other, uid: other-uid, controller: true}]`

// shrink removes steps for as long as the remaining steps lead to the same finding.
func (b *bench) shrink(steps []step, f finding, play func([]step) finding) ([]step, finding) {
	counts := maps.Clone(b.counts)
	defer func() { b.counts = counts }()
	for _, size := range []int{8, 4, 2, 1, 1} {
		for end := len(steps); end >= size; end -= size {
			fewer := slices.Concat(steps[:end-size], steps[end:])
			if got := play(fewer); got.class == f.class && got.path == f.path && got.limit == "" {
				steps, f = fewer, got
			}
		}
	}
	return steps, f
}

func describe(steps []step) string {
	var text strings.Builder
	for _, s := range steps {
		fmt.Fprintf(&text, "{%q, %q, `%s`},\n", s.verb, s.path, s.value)
	}
	return text.String()
}
