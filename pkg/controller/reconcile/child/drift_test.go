package child_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

const (
	contestedAfter = 5
	quietPeriod    = 10 * time.Minute
	maxBackoff     = 30 * time.Minute
)

// driftFixture holds a Set whose cache always contains a child that another writer changed, so
// every Apply finds something to revert.
type driftFixture struct {
	t      *testing.T
	cached *shared.Informer[object]
	server *scriptedServer
	set    *child.Set[object]
	owner  *corev1.ServiceAccount
	events *record.FakeRecorder
}

func newDriftFixture(t *testing.T, drifted object) *driftFixture {
	f := &driftFixture{t: t, cached: newInformer(), server: &scriptedServer{}}
	f.set = child.NewSetOn(ownerKind, noOwners(), f.cached, f.server.client, fieldManager)
	f.owner = &corev1.ServiceAccount{ObjectMeta: *newOwner().(*metav1.ObjectMeta)}
	f.events = record.NewFakeRecorder(100)
	f.set.SetEvents(f.events)
	f.cache(drifted)
	return f
}

func (f *driftFixture) cache(o object) {
	f.t.Helper()
	if err := f.cached.GetIndexer().Add(o); err != nil {
		f.t.Fatal(err)
	}
}

// apply applies manifest, and expects exactly these calls.
func (f *driftFixture) apply(manifest string, calls ...call) error {
	f.t.Helper()
	*f.server = scriptedServer{script: calls}
	_, err := f.set.Apply(f.t.Context(), f.owner, parse(f.t, manifest))
	f.server.expectScriptDone(f.t)
	return err
}

// revertUntilContested expects exactly n reverts, after which there is a pause. It returns the error's message.
func (f *driftFixture) revertUntilContested(n int) string {
	f.t.Helper()
	return f.revertManifestUntilContested(settings, n)
}

// revertManifestUntilContested is like revertUntilContested for a child of the given manifest.
func (f *driftFixture) revertManifestUntilContested(manifest string, n int) string {
	f.t.Helper()
	for i := 1; i <= n; i++ {
		if err := f.apply(manifest, call{request: applyVersion7}); (err != nil) != (i == n) {
			f.t.Fatalf("revert %d of %d: got error %v, want one only for the last", i, n, err)
		}
	}
	err := f.apply(manifest)
	if !apierrors.IsInvalid(err) || !child.IsContested(err) || apierrors.ReasonForError(err) != "FieldManagerConflict" {
		f.t.Fatalf("got error %v, want Invalid with the reason FieldManagerConflict", err)
	}
	return err.Error()
}

// driftedSettings returns a child of settings in which the field manager "intruder" has changed .data.a.
func driftedSettings(t *testing.T) object {
	return newChild(t, settings, managedBy(ours(`{f:data: {f:b: {}}}`), theirs(settingsFields)))
}

func TestRevertsOfAContestedFieldSlowDownAndTheErrorIsStable(t *testing.T) {
	if testing.Short() {
		t.Skip("simulates more than a day of retries")
	}
	for _, period := range []time.Duration{15 * time.Second, time.Minute, 5 * time.Minute, 9 * time.Minute} {
		t.Run(period.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				drifted := driftedSettings(t)
				repaired := changed(drifted, managedBy(ours(settingsFields)))
				f, manifest := newDriftFixture(t, repaired), parse(t, settings)
				var messages []string // one entry each time the error changes
				run := func(duration time.Duration, otherWrites bool) (reverts int) {
					const retry = 15 * time.Second
					for elapsed := time.Duration(0); elapsed < duration; elapsed += retry {
						if otherWrites && elapsed%period == 0 {
							f.cache(drifted)
						}
						*f.server = scriptedServer{script: []call{{request: applyVersion7}}}
						_, err := f.set.Apply(t.Context(), f.owner, manifest)
						messages = slices.Compact(append(messages, fmt.Sprint(err)))
						if len(f.server.requests) > 0 {
							reverts++
							f.cache(changed(repaired, atVersion(fmt.Sprint(time.Now().Unix()))))
						}
						time.Sleep(retry)
					}
					return reverts
				}

				if got := run(3*time.Hour, true); got > 15 {
					t.Errorf("got %d reverts in the first three hours, want at most 15", got)
				}
				if got := run(3*time.Hour, true); got > 6 {
					t.Errorf("got %d reverts in the next three hours, want at most 6", got)
				}
				if len(messages) != 2 || !strings.Contains(messages[1], `"intruder" keeps changing .data.a`) {
					t.Fatalf("got the errors %q, want none and then always the same", messages)
				}
				run(maxBackoff+quietPeriod+time.Minute, false)
				if len(messages) != 3 || messages[2] != "<nil>" {
					t.Fatalf("got the errors %q, want none at last, because the other writer has stopped", messages)
				}
				f.cache(drifted)
				f.revertUntilContested(contestedAfter)
			})
		})
	}
}

func TestOccasionalEditsAreAlwaysRevertedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDriftFixture(t, driftedSettings(t))
		for range 3 * contestedAfter {
			if err := f.apply(settings, call{request: applyVersion7}); err != nil {
				t.Fatalf("got error %v, want none", err)
			}
			time.Sleep(quietPeriod)
		}
	})
}

func TestChangeOfTheOwnerResetsTheRevertHistory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newDriftFixture(t, driftedSettings(t))
		f.revertUntilContested(contestedAfter)
		f.owner.Generation++
		f.revertUntilContested(contestedAfter)
	})
}

func TestRevertIsAnEvent(t *testing.T) {
	upToDate := newChild(t, settings, managedBy(ours(settingsFields)))
	undo := theirs(`{f:data: {f:a: {}}, f:metadata: {f:annotations: {f:` + hashAnnotation + `: {}}}}`)
	afterUndo := newEntry(fieldManager, metav1.ManagedFieldsOperationApply,
		parseYAML(`{f:data: {f:b: {}}, f:metadata: {f:annotations: {f:b: {}}}}`))
	ownPatch := theirs(settingsFields)
	ownPatch.Manager = fieldManager

	for name, test := range map[string]struct {
		cached   object
		response object
		shard    string // the shard of the owner
		want     string // empty if there is no Event
	}{
		"a changed field": {cached: driftedSettings(t), want: `.data.a, changed by field manager "intruder"`},
		"a removed field": {cached: changed(upToDate, managedBy(ours(`{}`))), want: `.data, removed by another writer`},
		"the hash is not named": {
			cached: changed(upToDate, managedBy(afterUndo, undo)), want: `.data.a, changed by field manager "intruder"`,
		},
		"a shard label that was set by hand": {
			cached: changed(upToDate, inShard("by-hand"),
				managedBy(ours(settingsFields), theirs(`{f:metadata: {f:labels: {f:`+apis.ShardLabel+`: {}}}}`))),
			want: `.metadata.labels.` + apis.ShardLabel + `, changed by field manager "intruder"`,
		},
		"a new configuration":              {cached: newChild(t, otherSettings, managedBy(ours(settingsFields)))},
		"a move to another shard":          {cached: upToDate, shard: "b"},
		"an object that is handed over":    {cached: changed(upToDate, managedBy(theirs(settingsFields)))},
		"a patch by the controller itself": {cached: changed(upToDate, managedBy(ours(`{}`), ownPatch))},
		"a write that changes nothing":     {cached: driftedSettings(t), response: driftedSettings(t)},
	} {
		t.Run(name, func(t *testing.T) {
			f := newDriftFixture(t, test.cached)
			inShard(test.shard)(f.owner)
			if err := f.apply(settings, call{request: applyVersion7, response: test.response}); err != nil {
				t.Fatal(err)
			}
			close(f.events.Events)

			var want string
			if test.want != "" {
				want = `Warning Reverted configmaps "x": reverted ` + test.want +
					". Change the ServiceAccount instead. Compatible fields that other writers added were kept."
			}
			if got := <-f.events.Events; got != want {
				t.Errorf("got the Event %q, want %q", got, want)
			}
		})
	}
}

func TestContestedErrorNamesTheWriterAndTheField(t *testing.T) {
	for name, test := range map[string]struct {
		drifted object
		want    string
	}{
		"changed field": {
			drifted: newChild(t, settings, managedBy(ours(`{f:data: {f:b: {}}}`), theirs(settingsFields))),
			want:    `configmaps "x": field manager "intruder" keeps changing .data.a`,
		},
		"removed field, which has no manager": {
			drifted: newChild(t, settings, managedBy(ours(`{}`))),
			want:    `configmaps "x": another writer keeps changing .data`,
		},
		"shard label": {
			drifted: newChild(t, settings, managedBy(ours(settingsFields)), inShard("by-hand")),
			want:    "keeps changing .metadata.labels." + apis.ShardLabel,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newDriftFixture(t, test.drifted)
				if got := f.revertUntilContested(contestedAfter); !strings.Contains(got, test.want) {
					t.Errorf("got error %q, want it to contain %q", got, test.want)
				}
			})
		})
	}
}

func TestContestedFieldDelaysNoOtherWrite(t *testing.T) {
	drifted := driftedSettings(t)
	recreated := drifted.DeepCopy()
	recreated.SetUID("new-uid")

	for name, test := range map[string]struct {
		cached        object
		manifest      string
		request       string
		wantContested bool
	}{
		"a new configuration": {
			cached: drifted, manifest: otherSettings, request: applyVersion7,
		},
		"another field": {
			cached:        changed(drifted, inShard("by-hand")),
			manifest:      settings,
			request:       applyVersion7,
			wantContested: true,
		},
		"another child": {
			cached: recreated, manifest: settings, request: "apply prod/x uid=new-uid resourceVersion=7",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newDriftFixture(t, drifted)
				f.revertUntilContested(contestedAfter)
				f.cache(test.cached)
				if err := f.apply(test.manifest, call{request: test.request}); (err != nil) != test.wantContested {
					t.Errorf("got error %v, want one: %t", err, test.wantContested)
				}
			})
		})
	}
}

func TestOnlyRevertsThatChangeTheChildCount(t *testing.T) {
	drifted := driftedSettings(t)
	repaired := changed(drifted, managedBy(ours(settingsFields)))

	for name, test := range map[string]struct {
		calls      []call
		wantErr    error
		wantCounts bool
	}{
		"a write that changes the child": {
			calls:      []call{{request: applyVersion7}},
			wantCounts: true,
		},
		"a Conflict, of which the status updates after one edit cause several": {
			calls: []call{{request: applyVersion7, err: errConflict}, {request: get, response: repaired}},
		},
		"a write that changes nothing": {
			calls: []call{{request: applyVersion7, response: drifted}},
		},
		"an outage": {
			calls:   []call{{request: applyVersion7, err: errUnavailable}},
			wantErr: errUnavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newDriftFixture(t, drifted)
				if err := f.apply(settings, test.calls...); !errors.Is(err, test.wantErr) {
					t.Fatalf("got error %v, want %v", err, test.wantErr)
				}
				left := contestedAfter
				if test.wantCounts {
					left--
				}
				f.cache(changed(drifted, atGeneration(2))) // Apply does not repeat a write that changed nothing
				f.revertUntilContested(left)
			})
		})
	}
}

// An apply of stringData changes a value, but leaves that value's field with its earlier manager.
func TestValueOfASecretIsRevertedBesideOneThatAWebhookFills(t *testing.T) {
	const manifest = `{apiVersion: v1, kind: Secret, data: {user: b3Vycw==, password: eA==}}`
	filled := newChild(t, manifest, managedBy(ours(`{f:data: {f:user: {}, f:password: {}}}`)))
	filled.Object["data"] = parseYAML(`{user: b3Vycw==, password: ZmlsbGVk}`)
	f := newDriftFixture(t, filled)
	mustSucceed(t, f.cached.GetIndexer().Delete(filled))
	mustSucceed(t, f.apply(manifest, call{request: applyCreate, response: filled}))

	edited := changed(filled, atVersion("8"))
	edited.Object["data"] = parseYAML(`{user: dGhlaXJz, password: ZmlsbGVk}`)
	f.cache(edited)

	mustSucceed(t, f.apply(manifest, call{request: get, response: edited}, call{request: applyVersion8}))
}
