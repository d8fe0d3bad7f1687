package child_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/validation/field"
)

// In these tests, another writer has replaced port 80 with a port 9090 that has the same name. The
// API server rejects a Service that contains both ports.
const (
	webService = `{apiVersion: v1, kind: Service, spec: {type: ClusterIP, ports: [{name: http, port: 80}]}}`

	port80Fields   = `f:ports: {'k:{"port":80,"protocol":"TCP"}': {.: {}, f:name: {}, f:port: {}}}`
	port9090Fields = `f:ports: {'k:{"port":9090,"protocol":"TCP"}': {.: {}, f:name: {}, f:port: {}}}`

	dryRunPatch   = "patch prod/x dryRun"
	patchVersion7 = "merge-patch prod/x resourceVersion=7"
)

var (
	duplicateName    = field.Duplicate(field.NewPath("spec", "ports").Index(1).Child("name"), "http")
	errDuplicateName = invalid(duplicateName)
)

func invalid(causes ...*field.Error) error {
	return apierrors.NewInvalid(schema.GroupKind{Kind: "Service"}, "x", causes)
}

func serviceWithReplacedPort(t *testing.T) object {
	service := newChild(t, webService, managedBy(
		ours(`{f:spec: {f:type: {}}}`),
		theirs(`{f:spec: {f:externalIPs: {}, `+port9090Fields+`}}`)))
	service.Object["spec"] = parseYAML(`{type: ClusterIP, externalIPs: [192.0.2.1], ports: [{name: http, port: 9090, protocol: TCP}]}`)
	return service
}

func TestRejectedApplyIsRetriedOnlyIfReplacementsAreTheCause(t *testing.T) {
	replaced := serviceWithReplacedPort(t)
	portIsIntact := newChild(t, webService, managedBy(ours(`{f:spec: {`+port80Fields+`}}`), theirs(`{f:spec: {f:type: {}}}`)))
	errBelowSpec := invalid(field.Forbidden(field.NewPath("spec", "externalIPs"), "not with this type"))

	for name, test := range map[string]struct {
		rejection error
		calls     []call // after the rejected apply
		wantErr   error
	}{
		"the child is valid without the replacement": {
			rejection: errDuplicateName,
			calls: []call{
				{request: get, response: replaced},
				{request: dryRunPatch, response: replaced},
				{request: patchVersion7, response: changed(replaced, atVersion("8"))},
				{request: applyVersion8},
			},
		},
		"the child would still be invalid": {
			rejection: errDuplicateName,
			calls:     []call{{request: get, response: replaced}, {request: dryRunPatch, err: errInvalid}},
			wantErr:   errDuplicateName,
		},
		"the dry run finds that the child has changed": {
			rejection: errDuplicateName,
			calls: []call{
				{request: get, response: replaced},
				{request: dryRunPatch, err: errConflict},
				{request: get, err: errUnavailable}, // Apply starts over
			},
			wantErr: errUnavailable,
		},
		"the rejection names no field": {
			rejection: errInvalid,
			calls:     []call{{request: get, response: replaced}, {request: dryRunPatch, err: errInvalid}},
			wantErr:   errInvalid,
		},
		"no configured field is absent": {
			rejection: errDuplicateName,
			calls:     []call{{request: get, response: portIsIntact}},
			wantErr:   errDuplicateName,
		},
		"the rejection names a field directly below spec, which is never removed": {
			rejection: errBelowSpec,
			calls:     []call{{request: get, response: replaced}, {request: dryRunPatch, err: errBelowSpec}},
			wantErr:   errBelowSpec,
		},
		"the get fails": {
			rejection: errDuplicateName,
			calls:     []call{{request: get, err: errUnavailable}},
			wantErr:   errUnavailable,
		},
		"the patch is for the version whose owner was checked, not for a newer one": {
			rejection: errDuplicateName,
			calls: []call{
				{request: get, response: changed(replaced, atVersion("8"))},
				{request: dryRunPatch, response: replaced},
				{request: patchVersion7, err: errConflict},
				{request: get, err: errUnavailable}, // Apply starts over
			},
			wantErr: errUnavailable,
		},
	} {
		t.Run(name, func(t *testing.T) {
			calls := slices.Concat([]call{{request: applyVersion7, err: test.rejection}}, test.calls)
			set, server := newSet(t, calls, replaced)

			_, err := set.Apply(t.Context(), newOwner(), parse(t, webService))

			server.expectScriptDone(t)
			if !errors.Is(err, test.wantErr) {
				t.Errorf("got error %v, want %v", err, test.wantErr)
			}
		})
	}
}

func TestTakeoverTakesOnlyTheReplacement(t *testing.T) {
	replaced := serviceWithReplacedPort(t)
	set, server := newSet(t, []call{
		{request: applyVersion7, err: errDuplicateName},
		{request: get, response: replaced},
		{request: dryRunPatch, response: replaced},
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

// A trimmer drops the entries for the status, so only the live child exceeds the limit.
func TestTakeoverRefusesLargeManagedFieldsThatTheCacheLacks(t *testing.T) {
	const deployment = `{apiVersion: apps/v1, kind: Deployment,
 spec: {template: {spec: {containers: [{name: a, readinessProbe: {%s: {port: 80}}}]}}}}`
	desired := fmt.Sprintf(deployment, "httpGet")
	cached := newChild(t, desired, managedBy(ours(`{}`)))
	large := newEntry("intruder", metav1.ManagedFieldsOperationUpdate, tree{"f:" + strings.Repeat("x", 1<<20): tree{}})
	large.Subresource = "status"
	live := changed(cached, managedBy(ours(`{}`), large))
	live.Object["spec"] = parseYAML(fmt.Sprintf(deployment, "tcpSocket"))["spec"]
	set, server := newSet(t, []call{{request: applyVersion7, err: errInvalid}, {request: get, response: live}}, cached)

	_, err := set.Apply(t.Context(), newOwner(), parse(t, desired))

	server.expectScriptDone(t)
	if want := "the limit is 524288"; !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), want) {
		t.Errorf("got the error %v, want Invalid with %q", err, want)
	}
}

// Taking over a field can make the managedFields larger. The limit applies only to the stored ones.
func TestTakeoverRepairsAChildAtTheSizeLimit(t *testing.T) {
	own, padding := ours(`{}`), theirs(`{f:a: {}}`)
	padding.Manager = strings.Repeat("x", 500_000) // the size also depends on the digits of this length
	padding.Manager += strings.Repeat("x", 512<<10-own.Size()-padding.Size())
	replaced := changed(serviceWithReplacedPort(t), managedBy(own, padding))

	mustSucceed(t, newDriftFixture(t, replaced).apply(webService,
		call{request: applyVersion7, err: errDuplicateName},
		call{request: get, response: replaced},
		call{request: dryRunPatch, response: replaced},
		call{request: patchVersion7, response: changed(replaced, atVersion("8"))},
		call{request: applyVersion8}))
}

func TestDryRunIsRepeatedOnlyIfMoreThanTheStatusHasChanged(t *testing.T) {
	replaced := serviceWithReplacedPort(t)
	for changedField, dryRuns := range map[string]int{"status": 0, "spec": 1} {
		t.Run(changedField, func(t *testing.T) {
			later := changed(replaced, atVersion("8"))
			mustSucceed(t, unstructured.SetNestedField(later.Object, "new", changedField, "field"))

			mustSucceed(t, newDriftFixture(t, replaced).apply(webService, slices.Concat(
				[]call{
					{request: applyVersion7, err: errDuplicateName},
					{request: get, response: replaced},
					{request: dryRunPatch, response: replaced},
					{request: patchVersion7, err: errConflict},
					{request: get, response: later},
				},
				slices.Repeat([]call{{request: dryRunPatch, response: later}}, dryRuns),
				[]call{
					{request: "merge-patch prod/x resourceVersion=8", response: later},
					{request: applyVersion8},
				})...))
		})
	}
}
