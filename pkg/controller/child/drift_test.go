package child_test

import (
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

const (
	revertBurst    = 5
	revertInterval = 15 * time.Second

	reasonRateLimited metav1.StatusReason = "FieldManagerConflict"
)

// fight is a Set whose cache keeps showing a child that another writer has changed, so each Apply wants to revert it.
type fight struct {
	t      *testing.T
	cached *informer.Shared[object]
	server *scriptedServer
	set    *child.Set[object]
}

func newFight(t *testing.T, drifted object) *fight {
	f := &fight{t: t, cached: newInformer(), server: &scriptedServer{}}
	f.set = child.NewSet(ownerKind, f.cached, f.server.client, fieldManager)
	f.cache(drifted)
	return f
}

func (f *fight) cache(o object) {
	f.t.Helper()
	if err := f.cached.GetIndexer().Add(o); err != nil {
		f.t.Fatal(err)
	}
}

// apply applies manifest, and expects exactly these calls.
func (f *fight) apply(manifest string, calls ...call) error {
	f.t.Helper()
	*f.server = scriptedServer{script: calls}
	_, err := f.set.Apply(f.t.Context(), newOwner(), parse(f.t, manifest))
	f.server.expectScriptDone(f.t)
	return err
}

func (f *fight) expectWrites(n int, manifest string) {
	f.t.Helper()
	for i := range n {
		if err := f.apply(manifest, call{request: applyVersion7}); err != nil {
			f.t.Fatalf("write %d of %d: got error %v, want none", i+1, n, err)
		}
	}
}

// expectRateLimited applies settings, expects no request, and returns the error's message.
func (f *fight) expectRateLimited() string {
	f.t.Helper()
	err := f.apply(settings)
	if !apierrors.IsInvalid(err) || apierrors.ReasonForError(err) != reasonRateLimited {
		f.t.Fatalf("got error %v, want Invalid with the reason %s", err, reasonRateLimited)
	}
	return err.Error()
}

// driftedSettings returns a child of settings in which the field manager "intruder" has changed .data.a.
func driftedSettings(t *testing.T) object {
	return newChild(t, settings, managedBy(ours(`{}`), theirs(settingsFields)))
}

func TestRevertsAreLimitedToABurstAndThenOneInEachInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newFight(t, driftedSettings(t))
		f.expectWrites(revertBurst, settings)
		f.expectRateLimited()

		time.Sleep(revertInterval - time.Second)
		f.expectRateLimited()

		time.Sleep(time.Second)
		f.expectWrites(1, settings)
		f.expectRateLimited()

		time.Sleep(revertBurst * revertInterval)
		f.expectWrites(revertBurst, settings)
		f.expectRateLimited()
	})
}

func TestRateLimitErrorNamesTheWriterAndTheField(t *testing.T) {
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
			want:    "keeps changing .metadata.labels." + informer.ShardLabel,
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFight(t, test.drifted)
				f.expectWrites(revertBurst, settings)
				if got := f.expectRateLimited(); !strings.Contains(got, test.want) {
					t.Errorf("got error %q, want it to contain %q", got, test.want)
				}
			})
		})
	}
}

func TestRateLimitHoldsUpNothingElse(t *testing.T) {
	drifted := driftedSettings(t)
	recreated := drifted.DeepCopy()
	recreated.SetUID("new-uid")

	for name, test := range map[string]struct {
		cached   object
		manifest string
		request  string
	}{
		"a new configuration": {
			cached: drifted, manifest: otherSettings, request: applyVersion7,
		},
		"another field": {
			cached: changed(drifted, managedBy(ours(settingsFields)), inShard("by-hand")), manifest: settings, request: applyVersion7,
		},
		"another child": {
			cached: recreated, manifest: settings, request: "apply prod/x uid=new-uid resourceVersion=7",
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFight(t, drifted)
				f.expectWrites(revertBurst, settings)
				f.cache(test.cached)
				if err := f.apply(test.manifest, call{request: test.request}); err != nil {
					t.Errorf("got error %v, want none", err)
				}
			})
		})
	}
}

func TestOnlyRevertsThatMeetAnotherWriterCountTowardsTheLimit(t *testing.T) {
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
		"a Conflict": {
			calls:      []call{{request: applyVersion7, err: errConflict}, {request: get, response: repaired}},
			wantCounts: true,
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
				f := newFight(t, drifted)
				if err := f.apply(settings, test.calls...); !errors.Is(err, test.wantErr) {
					t.Fatalf("got error %v, want %v", err, test.wantErr)
				}
				left := revertBurst
				if test.wantCounts {
					left--
				}
				f.expectWrites(left, settings)
				f.expectRateLimited()
			})
		})
	}
}

// In the tests of eviction, another writer has replaced the port 80 by a port 9090 with the same name. The API server
// rejects a Service that has both.
const (
	webService = `{apiVersion: v1, kind: Service, spec: {type: ClusterIP, ports: [{name: http, port: 80}]}}`

	port80Fields   = `f:ports: {'k:{"port":80,"protocol":"TCP"}': {.: {}, f:name: {}, f:port: {}}}`
	port9090Fields = `f:ports: {'k:{"port":9090,"protocol":"TCP"}': {.: {}, f:name: {}, f:port: {}}}`

	dryRunCreate  = "create prod/x dryRun"
	patchVersion7 = "merge-patch prod/x resourceVersion=7"
)

func serviceWithReplacedPort(t *testing.T) object {
	return newChild(t, webService, managedBy(
		ours(`{f:spec: {f:type: {}}}`),
		theirs(`{f:spec: {f:externalIPs: {}, `+port9090Fields+`}}`)))
}

func TestRejectedApplyIsRetriedOnlyIfAReplacementIsTheCause(t *testing.T) {
	replaced := serviceWithReplacedPort(t)
	patched := changed(replaced, atVersion("8"))
	portIsIntact := changed(replaced, managedBy(ours(`{f:spec: {`+port80Fields+`}}`), theirs(`{f:spec: {f:type: {}}}`)))
	typeIsRemoved := changed(replaced, managedBy(ours(`{f:spec: {`+port80Fields+`}}`), theirs(`{f:spec: {f:externalIPs: {}}}`)))

	for name, test := range map[string]struct {
		calls   []call // after the rejected apply
		wantErr error
	}{
		"the configuration is valid alone": {
			calls: []call{
				{request: get, response: replaced},
				{request: dryRunCreate, err: errAlreadyExists},
				{request: patchVersion7, response: patched},
				{request: applyVersion8},
			},
		},
		"an exhausted quota does not make it invalid": {
			calls: []call{
				{request: get, response: replaced},
				{request: dryRunCreate, err: errForbidden},
				{request: patchVersion7, response: patched},
				{request: applyVersion8},
			},
		},
		"the configuration is invalid by itself": {
			calls: []call{
				{request: get, response: replaced},
				{request: dryRunCreate, err: apierrors.NewInvalid(ownerKind.GroupKind(), "dry run", nil)},
			},
			wantErr: errInvalid,
		},
		"no configured field is absent": {
			calls:   []call{{request: get, response: portIsIntact}},
			wantErr: errInvalid,
		},
		"a field directly below spec is absent, whose siblings are never evicted": {
			calls:   []call{{request: get, response: typeIsRemoved}},
			wantErr: errInvalid,
		},
		"the get fails": {
			calls:   []call{{request: get, err: errUnavailable}},
			wantErr: errInvalid,
		},
		"the patch is for the version whose owner was checked, not for a newer one": {
			calls: []call{
				{request: get, response: changed(replaced, atVersion("8"))},
				{request: dryRunCreate, err: errAlreadyExists},
				{request: patchVersion7, err: errConflict},
				{request: get, err: errUnavailable}, // Apply starts over
			},
			wantErr: errUnavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			calls := slices.Concat([]call{{request: applyVersion7, err: errInvalid}}, test.calls)
			set, server := newSet(t, calls, replaced)

			_, err := set.Apply(t.Context(), newOwner(), parse(t, webService))

			server.expectScriptDone(t)
			if !errors.Is(err, test.wantErr) {
				t.Errorf("got error %v, want %v", err, test.wantErr)
			}
		})
	}
}

func TestEvictionTakesOverOnlyTheReplacement(t *testing.T) {
	replaced := serviceWithReplacedPort(t)
	set, server := newSet(t, []call{
		{request: applyVersion7, err: errInvalid},
		{request: get, response: replaced},
		{request: dryRunCreate, err: errAlreadyExists},
		{request: patchVersion7, response: changed(replaced, atVersion("8"))},
		{request: applyVersion8},
	}, replaced)

	if _, err := set.Apply(t.Context(), newOwner(), parse(t, webService)); err != nil {
		t.Fatal(err)
	}

	server.expectScriptDone(t)
	want := []metav1.ManagedFieldsEntry{
		ours(`{f:spec: {f:type: {}, ` + port9090Fields + `}}`),
		theirs(`{f:spec: {f:externalIPs: {}}}`),
	}
	mergePatch := server.bodies[3]
	if diff := cmp.Diff(want, mergePatch.GetManagedFields()); diff != "" {
		t.Errorf("managedFields in the merge patch (-want +got):\n%s", diff)
	}
}
