package child

import (
	"reflect"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// podSpecPaths holds the path of the pod spec in each built-in kind that has a pod template.
var podSpecPaths = map[schema.GroupKind][]string{
	{Group: "apps", Kind: "DaemonSet"}:   {"spec", "template", "spec"},
	{Group: "apps", Kind: "Deployment"}:  {"spec", "template", "spec"},
	{Group: "apps", Kind: "ReplicaSet"}:  {"spec", "template", "spec"},
	{Group: "apps", Kind: "StatefulSet"}: {"spec", "template", "spec"},
	{Group: "batch", Kind: "CronJob"}:    {"spec", "jobTemplate", "spec", "template", "spec"},
	{Group: "batch", Kind: "Job"}:        {"spec", "template", "spec"},
	{Kind: "PodTemplate"}:                {"template", "spec"},
	{Kind: "ReplicationController"}:      {"spec", "template", "spec"},
}

// alignServiceAccount gives serviceAccountName and the deprecated serviceAccount the same value, if
// the pod template of desired sets at least one of them.
//
// The API server defaults each field from the other. If Apply owned only one field, it could not
// remove the account, because the API server would restore that field from the other.
func alignServiceAccount(desired *unstructured.Unstructured) {
	path, hasTemplate := podSpecPaths[desired.GroupVersionKind().GroupKind()]
	if !hasTemplate {
		return
	}
	// If a value has the wrong type, the API server reports that mistake.
	value, _, _ := unstructured.NestedFieldNoCopy(desired.Object, path...)
	pod, _ := value.(map[string]any)
	name, deprecated := pod["serviceAccountName"], pod["serviceAccount"]
	switch {
	case reflect.DeepEqual(name, deprecated):
		return
	case name == nil, name == "" && deprecated != nil:
		pod["serviceAccountName"] = deprecated
	default: // serviceAccountName takes precedence in the API server too
		pod["serviceAccount"] = name
	}
}
