package finalizer_test

import (
	"context"
	"errors"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

var (
	errConflict = apierrors.NewConflict(corev1.Resource("nodes"), "worker", errors.New("the object has been modified"))
	errNotFound = apierrors.NewNotFound(corev1.Resource("nodes"), "worker")
)

// recordingClient records patches. It responds with err, or else with a Node at resourceVersion 8.
type recordingClient struct {
	err     error
	patches []string
}

func (c *recordingClient) Patch(_ context.Context, name string, patchType types.PatchType, data []byte,
	_ metav1.PatchOptions, _ ...string) (*corev1.Node, error) {
	c.patches = append(c.patches, name+" "+string(patchType)+" "+string(data))
	if c.err != nil {
		return &corev1.Node{}, c.err // like a generated client
	}
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{ResourceVersion: "8"}}, nil
}

func newNode(finalizers []string) *corev1.Node {
	return &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "worker", ResourceVersion: "7", Finalizers: slices.Clone(finalizers)}}
}

// patch returns the one patch that changes the finalizers of newNode, on condition that it has not changed.
func patch(from, to string) []string {
	return []string{`worker application/json-patch+json [{"op":"test","path":"/metadata/finalizers","value":` + from + `},` +
		`{"op":"add","path":"/metadata/finalizers","value":` + to + `},{"op":"add","path":"/metadata/resourceVersion","value":"7"}]`}
}

func TestAddPatchesOnlyIfTheFinalizerIsMissing(t *testing.T) {
	for name, test := range map[string]struct {
		finalizers  []string
		response    error
		wantPatches []string
		wantVersion string
	}{
		"the first finalizer": {wantPatches: patch(`null`, `["ours"]`), wantVersion: "8"},
		"others are kept": {
			finalizers:  []string{"theirs"},
			wantPatches: patch(`["theirs"]`, `["theirs","ours"]`),
			wantVersion: "8",
		},
		"already present": {finalizers: []string{"ours"}, wantVersion: "7"},
		"stale object":    {response: errConflict, wantPatches: patch(`null`, `["ours"]`)},
		"deleted object":  {response: errNotFound, wantPatches: patch(`null`, `["ours"]`)},
	} {
		t.Run(name, func(t *testing.T) {
			client, cached := &recordingClient{err: test.response}, newNode(test.finalizers)

			got, err := finalizer.Add(t.Context(), client, cached, "ours")

			if !errors.Is(err, test.response) {
				t.Fatalf("got error %v, want %v", err, test.response)
			}
			if err != nil && got != nil {
				t.Errorf("got the object %v together with an error, want nil", got)
			}
			if err == nil && got.ResourceVersion != test.wantVersion {
				t.Errorf("got an object with resourceVersion %s, want %s", got.ResourceVersion, test.wantVersion)
			}
			if diff := cmp.Diff(test.wantPatches, client.patches); diff != "" {
				t.Errorf("patches (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(test.finalizers, cached.Finalizers); diff != "" {
				t.Errorf("the cached object was modified (-before +after):\n%s", diff)
			}
		})
	}
}

func TestRemovePatchesOnlyIfTheFinalizerIsPresent(t *testing.T) {
	onlyOurs := []string{"ours"}
	for name, test := range map[string]struct {
		finalizers  []string
		response    error
		wantPatches []string
		wantErr     error
	}{
		"the last finalizer": {finalizers: onlyOurs, wantPatches: patch(`["ours"]`, `[]`)},
		"others are kept": {
			finalizers:  []string{"ours", "theirs"},
			wantPatches: patch(`["ours","theirs"]`, `["theirs"]`),
		},
		"already absent": {finalizers: []string{"theirs"}},
		"stale object": {
			finalizers:  onlyOurs,
			response:    errConflict,
			wantPatches: patch(`["ours"]`, `[]`),
			wantErr:     errConflict,
		},
		"deleted object": {finalizers: onlyOurs, response: errNotFound, wantPatches: patch(`["ours"]`, `[]`)},
		"undecodable response": {
			finalizers:  onlyOurs,
			response:    &informer.UndecodableError{},
			wantPatches: patch(`["ours"]`, `[]`),
		},
	} {
		t.Run(name, func(t *testing.T) {
			client, cached := &recordingClient{err: test.response}, newNode(test.finalizers)

			err := finalizer.Remove(t.Context(), client, cached, "ours")

			if !errors.Is(err, test.wantErr) {
				t.Errorf("got error %v, want %v", err, test.wantErr)
			}
			if diff := cmp.Diff(test.wantPatches, client.patches); diff != "" {
				t.Errorf("patches (-want +got):\n%s", diff)
			}
			if diff := cmp.Diff(test.finalizers, cached.Finalizers); diff != "" {
				t.Errorf("the cached object was modified (-before +after):\n%s", diff)
			}
		})
	}
}
