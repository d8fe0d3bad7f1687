package child_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
)

func TestPreviewShowsAChangeWithoutWritingIt(t *testing.T) {
	t.Parallel()
	f := newFixture(t, deployments)
	f.release(deploymentWith(`image: one`))
	f.patch(types.StrategicMergePatchType, deploymentWith(`workingDir: /hotfix`))
	live := f.release(deploymentWith(`image: one, workingDir: /hotfix`))

	for fields, wantLeftovers := range map[string]bool{`image: two, workingDir: /hotfix`: false, `image: two`: true} {
		got, hasLeftovers, err := f.set.Preview(t.Context(), live, parse(t, deploymentWith(fields)))

		mustSucceed(t, err)
		if want := strings.Replace(templateOf(live), `"one"`, `"two"`, 1); templateOf(got) != want || hasLeftovers != wantLeftovers {
			t.Errorf("%s: got the template %s and leftovers: %t, want %s and %t",
				fields, templateOf(got), hasLeftovers, want, wantLeftovers)
		}
		metadata := func(o object) []any { return []any{o.GetLabels(), o.GetAnnotations(), o.GetOwnerReferences()} }
		if diff := cmp.Diff(metadata(live), metadata(got)); diff != "" {
			t.Errorf("%s: metadata (-want +got):\n%s", fields, diff)
		}
	}
	if got := templateOf(f.live()); got != templateOf(live) {
		t.Errorf("got the stored template %s, want it unchanged", got)
	}
}

func TestPreviewRefusesLargeManagedFields(t *testing.T) {
	large := newEntry("intruder", metav1.ManagedFieldsOperationUpdate, tree{"f:" + strings.Repeat("x", 1<<20): tree{}})
	set, server := newSet(t, nil)

	_, _, err := set.Preview(t.Context(), newChild(t, webService, managedBy(large)), parse(t, webService))

	server.expectScriptDone(t)
	if !apierrors.IsInvalid(err) {
		t.Errorf("got the error %v, want Invalid", err)
	}
}

func TestManagersOf(t *testing.T) {
	service := newChild(t, webService, managedBy(
		ours(`{f:spec: {f:type: {}}}`),
		theirs(`{f:metadata: {f:labels: {f:a.b/c: {}, f:clusterIP: {}}}, f:spec: {f:type: {}}}`)))
	other := theirs(`{}`).Manager
	for path, want := range map[string][]string{
		"spec":                     {fieldManager, other},
		"spec.type":                {fieldManager, other},
		"metadata.labels['a.b/c']": {other},
		"spec.clusterIP":           nil,
	} {
		if got := child.ManagersOf(service, path); !slices.Equal(got, want) {
			t.Errorf("%s: got the managers %q, want %q", path, got, want)
		}
	}
}
