package controller

import (
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestPatchedPaths(t *testing.T) {
	for patch, want := range map[string][]string{
		`{"metadata": {"labels": {"a.b/c": "d", "e": null}}, "status": {}}`: {".metadata.labels.a.b/c", ".metadata.labels.e"},
		"spec:\n  ports: [{port: 80}]":                                      {".spec.ports"},
		`{"stringData": {"password": "a"}}`:                                 {".data.password", ".stringData.password"},
		`[{"op": "add", "path": "/spec/ports/0/name"}]`:                     {".spec.ports"},
		`[{"op": "remove", "path": "/metadata/labels/a~1b"}]`:               {".metadata.labels.a/b"},
		`[{"op": "test", "path": "/spec"}]`:                                 {},
		"\xd9\xd9\xf7 is CBOR":                                              nil,
	} {
		got := patchedPaths([]byte(patch))

		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("the paths of %q (-want +got):\n%s", patch, diff)
		}
	}
}

func TestUpdateThatReturnsItsOwnVersionHasChangedNothing(t *testing.T) {
	for returned, want := range map[string]bool{"5": false, "6": true} {
		body := strings.NewReader(`{"metadata": {"resourceVersion": "5"}}`)
		update, err := http.NewRequestWithContext(t.Context(), http.MethodPut, "/", body)
		if err != nil {
			t.Fatal(err)
		}

		if _, got := describeWrite(update, http.StatusOK, metav1.ObjectMeta{UID: "a", ResourceVersion: returned}); got != want {
			t.Errorf("an update of version 5 returns %s: got that it counts as a write: %t, want %t", returned, got, want)
		}
	}
}
