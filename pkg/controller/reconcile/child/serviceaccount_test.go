package child_test

import (
	"fmt"
	"testing"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestServiceAccountIsAlignedOnlyInBuiltInWorkloads(t *testing.T) {
	for kind, want := range map[string]string{
		"apiVersion: apps/v1, kind: DaemonSet":             "a",
		"apiVersion: apps/v1, kind: ReplicaSet":            "a",
		"apiVersion: apps/v1, kind: StatefulSet":           "a",
		"apiVersion: v1, kind: ReplicationController":      "a",
		"apiVersion: apps.example.com/v1, kind: DaemonSet": "",
	} {
		sent := newChild(t, fmt.Sprintf("{%s, spec: {template: {spec: {serviceAccountName: a}}}}", kind))
		if got, _, _ := unstructured.NestedString(sent.Object, "spec", "template", "spec", "serviceAccount"); got != want {
			t.Errorf("%s: got the serviceAccount %q, want %q", kind, got, want)
		}
	}
}
