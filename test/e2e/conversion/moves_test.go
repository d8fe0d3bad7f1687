package conversion

import (
	"fmt"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// sameSite holds one object in each version.
var sameSite = map[string]string{
	"v1alpha1": `{status: {addr: a}, spec: {image: nginx, timeout: 90s, limits: {cpu: 9007199254740993, memory: 1Gi},
		options: {debug: true}, values: {x: [1]}, ports: [{num: 80}, {num: 443, tls: true}]}}`,
	"v1": `{status: {endpoint: {address: a}}, spec: {container: {image: nginx}, cpu: 9007199254740993, memory: 1Gi,
		options: {debug: true, timeout: 90s}, values: {x: [1]}, ports: [{port: 80}, {port: 443, tls: true}]}}`,
	"v2": `{status: {endpoint: {address: a}}, spec: {app: {image: nginx}, cpu: 9007199254740993, memory: 1Gi,
		tuning: {debug: true, timeout: 90s}, chart: {values: {x: [1]}}, ports: [{port: 80}, {port: 443, tls: {enabled: true}}]}}`,
}

func TestEachVersionIsAppliedReadAndWatched(t *testing.T) {
	f := newFixture(t)
	f.install()
	for _, written := range versions {
		apply := func() *unstructured.Unstructured {
			site, options := f.site(written, written, sameSite[written]), metav1.ApplyOptions{FieldManager: "user"}
			_, err := f.sites(written).Apply(t.Context(), written, site, options)
			f.Must(err)
			applied, err := f.sites(written).ApplyStatus(t.Context(), written, site, options)
			f.Must(err)
			return applied
		}
		first := apply()
		f.Check("an identical apply in "+written, e2e.Equal(apply().GetResourceVersion(), first.GetResourceVersion()))

		for _, read := range versions {
			f.expect(read, written, sameSite[read])
			watcher, err := f.sites(read).Watch(t.Context(), metav1.ListOptions{FieldSelector: "metadata.name=" + written})
			f.Must(err)
			event := <-watcher.ResultChan()
			watcher.Stop()
			if diff := cmp.Diff(runtime.Object(f.get(read, written)), event.Object); diff != "" {
				t.Errorf("the event of %s in %s (-get +watch):\n%s", written, read, diff)
			}
		}
	}
	f.expectList(len(versions))
}

func TestManagersKeepTheirFieldsAcrossVersions(t *testing.T) {
	f := newFixture(t)
	f.install()
	apply := func(version, manager, fields string) error {
		_, err := f.sites(version).Apply(t.Context(), "a", f.site(version, "a", fields), metav1.ApplyOptions{FieldManager: manager})
		return err
	}
	f.Must(apply("v1alpha1", "old", `spec: {image: nginx, limits: {cpu: 1}, ports: [{num: 80}]}`))
	f.Must(apply("v2", "new", `spec: {memory: 1Gi, ports: [{port: 443, tls: {enabled: true}}]}`))
	f.expect("v1", "a", `spec: {container: {image: nginx}, cpu: 1, memory: 1Gi, ports: [{port: 80}, {port: 443, tls: true}]}`)

	if err := apply("v1", "third", `spec: {container: {image: other}}`); !apierrors.IsConflict(err) {
		t.Errorf("got the error %v for another manager's field, want a conflict", err)
	}

	t.Log("The first manager changes its version, and drops two fields.")
	f.Must(apply("v2", "old", `spec: {app: {image: nginx}}`))
	f.expect("v1alpha1", "a", `spec: {image: nginx, limits: {memory: 1Gi}, ports: [{num: 443, tls: true}]}`)
}

func TestThereAndBackIsTheIdentity(t *testing.T) {
	f := newFixture(t)
	f.install()
	var crd apiextensionsv1.CustomResourceDefinition
	f.Must(runtime.DefaultUnstructuredConverter.FromUnstructured(f.crd.Object, &crd))
	t.Log("-seed", *e2e.Seed)
	random := rand.New(rand.NewPCG(*e2e.Seed, 0))
	for n := range 90 {
		own, other := crd.Spec.Versions[n%3], versions[(n+1+n/3%2)%3]
		name, fields := fmt.Sprint("site-", n), randomValue(random, own.Schema.OpenAPIV3Schema).(map[string]any)
		f.create(own.Name, name, e2e.ToJSON(fields))
		f.patch(own.Name, name, e2e.ToJSON(map[string]any{"status": fields["status"]}), "status")

		copied := f.get(other, name)
		copied.SetLabels(map[string]string{"written-in": other})
		_, err := f.sites(other).Update(t.Context(), copied, metav1.UpdateOptions{FieldValidation: "Strict"})
		f.Must(err)

		got := f.get(own.Name, name).Object
		got = map[string]any{"spec": got["spec"], "status": got["status"]}
		if diff := cmp.Diff(withoutEmptyParents(fields), withoutEmptyParents(got)); diff != "" {
			t.Errorf("from %s to %s and back (-want +got):\n%s", own.Name, other, diff)
		}
	}
}

func randomValue(random *rand.Rand, s *apiextensionsv1.JSONSchemaProps) any {
	switch {
	case s.Type == "string":
		return []string{"", "90s", "1d", "<\"ü\\\u2028\n", "007"}[random.IntN(5)]
	case s.Type == "integer":
		return random.Int64N(math.MaxInt64)
	case s.Type == "boolean":
		return random.IntN(2) == 0
	case s.Type == "array":
		items := make([]any, random.IntN(3))
		for n := range items {
			items[n] = randomValue(random, s.Items.Schema)
		}
		return items
	case s.XPreserveUnknownFields != nil:
		return map[string]any{"image": []any{0.5, nil, map[string]any{}}}
	}
	object := map[string]any{}
	for _, name := range slices.Sorted(maps.Keys(s.Properties)) {
		if property := s.Properties[name]; random.IntN(4) > 0 || slices.Contains(s.Required, name) {
			object[name] = randomValue(random, &property)
		}
	}
	return object
}

// withoutEmptyParents removes the members of objects that are empty or null, and returns value.
func withoutEmptyParents(value any) any {
	switch value := value.(type) {
	case []any:
		for _, item := range value {
			withoutEmptyParents(item)
		}
	case map[string]any:
		for name, member := range value {
			if object, isObject := withoutEmptyParents(member).(map[string]any); member == nil || (isObject && len(object) == 0) {
				delete(value, name)
			}
		}
	}
	return value
}
