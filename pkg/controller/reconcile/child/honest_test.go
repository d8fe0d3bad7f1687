package child_test

import (
	"fmt"
	"maps"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
)

// The tests in this file and in honest_system_test.go use large or unusual children that nobody has
// forged. The limits in limits.go must not affect these children.

// manySettings is a ConfigMap with the keys k0 to k599.
var manySettings = toJSON(tree{"apiVersion": "v1", "kind": "ConfigMap", "data": numbered(600, "k%d", "")})

// withoutSettings returns a child of manySettings from which the keys k<from> to k<to-1> were removed.
func withoutSettings(t *testing.T, from, to int) object {
	owned := numbered(600, "f:k%d", tree{})
	for n := from; n < to; n++ {
		delete(owned, fmt.Sprint("f:k", n))
	}
	return newChild(t, manySettings, managedBy(ours(toJSON(tree{"f:data": owned}))))
}

func TestEventNamesTheWriterAndCountsManyRemovedFields(t *testing.T) {
	drifted := withoutSettings(t, 400, 551)
	drifted.SetManagedFields(append(drifted.GetManagedFields(), theirs(`{f:data: {f:k550: {}}}`)))
	f := newDriftFixture(t, drifted)

	mustSucceed(t, f.apply(manySettings, call{request: applyVersion7}))

	close(f.events.Events)
	got := <-f.events.Events
	for _, want := range []string{`.data.k550, changed by field manager "intruder"`, "and 148 more"} {
		if !strings.Contains(got, want) {
			t.Errorf("got the Event %q, want it to contain %q", got, want)
		}
	}
}

func TestFieldIsRevertedAtOnceBesideManyContestedFields(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDriftFixture(t, withoutSettings(t, 400, 550))
		f.revertManifestUntilContested(manySettings, contestedAfter)
		f.cache(withoutSettings(t, 400, 551))

		if err := f.apply(manySettings, call{request: applyVersion7}); !child.IsContested(err) {
			t.Errorf("got the error %v, want the other fields to stay contested", err)
		}
	})
}

func TestFieldBecomesContestedAfterManyOthersWereReverted(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDriftFixture(t, withoutSettings(t, 0, 500))
		mustSucceed(t, f.apply(manySettings, call{request: applyVersion7}))
		f.cache(withoutSettings(t, 599, 600))

		if got := f.revertManifestUntilContested(manySettings, contestedAfter); !strings.Contains(got, ".data.k599") {
			t.Errorf("got the error %q, want it to name .data.k599", got)
		}
	})
}

func TestFieldStaysContestedWhileOtherChildrenFillTheHistories(t *testing.T) {
	if testing.Short() {
		t.Skip("reverts more than 16 MiB of paths")
	}
	synctest.Test(t, func(t *testing.T) {
		f := newDriftFixture(t, driftedSettings(t))
		f.set.SetEvents(nil)
		f.revertUntilContested(contestedAfter)
		other := withoutSettings(t, 1, 600)
		for n := range 200 {
			other.SetUID(types.UID(fmt.Sprint(n)))
			f.cache(other)
			mustSucceed(t, f.apply(manySettings, call{request: fmt.Sprintf("apply prod/x uid=%d resourceVersion=7", n)}))
		}
		f.cache(driftedSettings(t))

		if err := f.apply(settings); !child.IsContested(err) {
			t.Errorf("got the error %v, want the field to stay contested", err)
		}
	})
}

// The items omit random key fields, whose default is "". An item needs a write exactly if the Set has lost its key.
func TestRandomListIsAppliedOnlyIfAnItemIsLost(t *testing.T) {
	if testing.Short() {
		t.Skip("applies lists with hundreds of items")
	}
	random := newRandom(t)
	for range 30 {
		var items []tree
		var keys []string
		owned := tree{}
		defaults := numbered(random.IntN(15), "optional%d", "")
		columns := 1 + random.IntN(100)
		for n := range 2 + random.IntN(500) {
			item := tree{"row": n / columns, "column": n % columns}
			for field := range len(defaults) {
				if random.IntN(2) == 0 {
					item[fmt.Sprint("optional", field)] = fmt.Sprint(random.IntN(3))
				}
			}
			key := maps.Clone(defaults)
			fields := tree{".": tree{}}
			for name, value := range item {
				key[name] = value
				fields["f:"+name] = tree{}
			}
			items = append(items, item)
			keys = append(keys, "k:"+toJSON(key))
			owned[keys[n]] = fields
		}
		manifest := toJSON(tree{"apiVersion": "example.com/v1", "kind": "Example", "list": items})
		applied := newChild(t, manifest)

		f := newDriftFixture(t, changed(applied, managedBy(ours(toJSON(tree{"f:list": owned})))))
		mustSucceed(t, f.apply(manifest))

		delete(owned, keys[random.IntN(len(keys))])
		f.cache(changed(applied, managedBy(ours(toJSON(tree{"f:list": owned})))))
		mustSucceed(t, f.apply(manifest, call{request: applyVersion7}))
	}
}

func TestDroppedHistoriesAreLoggedOnceAMinute(t *testing.T) {
	if testing.Short() {
		t.Skip("reverts 14,000 children")
	}
	synctest.Test(t, func(t *testing.T) {
		logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(0)))
		ctx := klog.NewContext(t.Context(), logger)
		drifted, desired := driftedSettings(t), parse(t, settings)
		set := newSetFor(&fixedServer[object]{})
		mustSucceed(t, set.Informer().GetIndexer().Add(drifted))

		for i, step := range []struct {
			after                  time.Duration
			newChildren, wantLines int
		}{
			{newChildren: 12_000, wantLines: 0},
			{newChildren: 2000, wantLines: 1},
			{after: 59 * time.Second, newChildren: 10, wantLines: 1},
			{after: time.Second, newChildren: 10, wantLines: 2},
			{after: quietPeriod, newChildren: 10, wantLines: 2}, // the expired histories make room
		} {
			time.Sleep(step.after)
			for n := range step.newChildren {
				drifted.SetUID(types.UID(fmt.Sprint(i, "-", n)))
				_, err := set.Apply(ctx, newOwner(), desired)
				mustSucceed(t, err)
			}
			log := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
			if got := strings.Count(log, `without a backoff resource="deployments.apps"`); got != step.wantLines {
				t.Fatalf("step %d: got %d log lines in total, want %d", i, got, step.wantLines)
			}
		}
	})
}
