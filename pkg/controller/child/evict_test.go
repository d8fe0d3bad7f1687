package child_test

import (
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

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
