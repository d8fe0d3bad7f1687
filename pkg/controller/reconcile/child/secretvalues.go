package child

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/lru"
	"sigs.k8s.io/structured-merge-diff/v6/fieldpath"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/writeerror"
)

// secretValues compares the configured values of a Secret with the stored values. For any other
// kind it is the zero value, whose methods find no difference.
//
// The hash annotation of a Secret covers its keys but not its values, because anyone who sees the
// annotation could test guesses against it. The Set remembers the applied values in memory instead.
type secretValues struct {
	configured map[string]any
	digest     string     // identifies configured, and must never leave the process
	applied    *lru.Cache // maps a secretKey to appliedValues
}

// appliedValues describes the values with which Apply has last succeeded for a Secret.
type appliedValues struct {
	digest string
	// mutated holds the paths at which the API server has stored other values, as after a webhook
	// has filled them in. These values need no comparison.
	mutated *fieldpath.Set
}

// valuesOf returns the values of desired. Call it before the retained values are added to desired.
func (s *Set[T]) valuesOf(desired *unstructured.Unstructured) secretValues {
	configured, _ := desired.Object["data"].(map[string]any)
	if !isSecret(desired) || len(configured) == 0 {
		return secretValues{}
	}
	data, _ := json.Marshal(configured) // cannot fail: it was decoded from JSON
	digest := sha256.Sum256(data)
	return secretValues{configured: configured, digest: string(digest[:]), applied: s.appliedValues}
}

// needsRead reports whether the values must be compared, and a Transform may have dropped, blanked
// or replaced one of them in cached.
func (v secretValues) needsRead(cached informer.Object) bool {
	if v.digest == "" {
		return false
	}
	last, areNew := v.recall(cached)
	if areNew {
		return false
	}
	stored, _ := contentOf(cached)["data"].(map[string]any)
	for key, configured := range v.configured {
		isInDoubt := isSameValue("", stored[key]) || !isSameValue(configured, stored[key])
		if isInDoubt && !last.mutated.Has(fieldpath.MakePathOrDie("data", key)) {
			return true
		}
	}
	return false
}

// outdatedIn returns the paths of the values that have to be written to secret, and what the Set
// has last applied to it.
func (v secretValues) outdatedIn(secret informer.Object) (outdated []fieldpath.Path, last appliedValues) {
	if v.digest == "" {
		return nil, last
	}
	last, areNew := v.recall(secret)
	if areNew {
		return v.missingFrom(&unstructured.Unstructured{}), last // all of them
	}
	return slices.DeleteFunc(v.missingFrom(secret), last.mutated.Has), last
}

// compare returns the paths in ours whose values have to be written to secret. areNew is false if
// the Set has applied these values before, so that another writer must have changed them. If secret
// is up to date, compare remembers that, so that the next new values need no read.
func (v secretValues) compare(secret informer.Object, ours *fieldpath.Set) (changed []fieldpath.Path, areNew bool) {
	outdated, last := v.outdatedIn(secret)
	if v.digest != "" && len(outdated) == 0 {
		v.applied.Add(secretKey(secret), appliedValues{v.digest, last.mutated})
	}
	changed = slices.DeleteFunc(outdated, func(path fieldpath.Path) bool { return !ours.Has(path) })
	return changed, len(changed) > 0 && last.digest != v.digest
}

// recordApply remembers the outcome of an apply request.
func (v secretValues) recordApply(request, response informer.Object, err error) {
	switch {
	case v.digest == "":
	case err == nil:
		v.applied.Add(secretKey(response), appliedValues{v.digest, fieldpath.NewSet(v.missingFrom(response)...)})
	case !writeerror.IsRefusal(err) && !apierrors.IsConflict(err): // the request may have succeeded
		v.applied.Remove(secretKey(request))
	}
}

// recall returns what the Set has last applied to secret. areNew is true if those are other values.
func (v secretValues) recall(secret metav1.Object) (last appliedValues, areNew bool) {
	value, found := v.applied.Get(secretKey(secret))
	if !found {
		return appliedValues{mutated: fieldpath.NewSet()}, false
	}
	last = value.(appliedValues)
	return last, last.digest != v.digest
}

// missingFrom returns the paths of the configured values that secret lacks.
func (v secretValues) missingFrom(secret informer.Object) (paths []fieldpath.Path) {
	stored, _ := contentOf(secret)["data"].(map[string]any)
	for key, configured := range v.configured {
		if value, found := stored[key]; !found || !isSameValue(configured, value) {
			paths = append(paths, fieldpath.MakePathOrDie("data", key))
		}
	}
	return paths
}

func secretKey(secret metav1.Object) string {
	return string(secret.GetUID()) + "/" + cache.MetaObjectToName(secret).String()
}

// isSameValue compares two values in base64, which can be wrapped into lines in different ways.
func isSameValue(configured, stored any) bool {
	configuredText, _ := configured.(string)
	storedText, _ := stored.(string)
	want, err := base64.StdEncoding.DecodeString(configuredText)
	got, _ := base64.StdEncoding.DecodeString(storedText) // cannot fail: the API server encoded it
	return err == nil && bytes.Equal(got, want)
}
