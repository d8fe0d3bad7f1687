package child_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
)

func TestMetadataOfASecretDoesNotDependOnItsValues(t *testing.T) {
	t.Parallel()
	for name, options := range caches {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, secrets)
			apply := func(set *child.Set[*corev1.Secret], password string) *corev1.Secret {
				t.Helper()
				_, err := set.Apply(t.Context(), f.owner,
					corev1ac.Secret("x", f.owner.Namespace).WithStringData(map[string]string{"password": password}))
				mustSucceed(t, err)
				live, err := f.kube.CoreV1().Secrets(f.owner.Namespace).Get(t.Context(), "x", metav1.GetOptions{})
				mustSucceed(t, err)
				if got := string(live.Data["password"]); got != password {
					t.Fatalf("got the password %q, want %q", got, password)
				}
				return live
			}
			set := f.startOperator(fieldManager, options)
			first := apply(set, "one")

			// The last value is applied by a process that has not seen the earlier values.
			secrets := []*corev1.Secret{apply(set, "two"), apply(set, ""), apply(f.startOperator(fieldManager, options), "one")}
			for _, later := range secrets {
				if diff := cmp.Diff(first.Annotations, later.Annotations); diff != "" {
					t.Errorf("annotations (-first value +later value):\n%s", diff)
				}
			}
		})
	}
}

func TestUnchangedSecretCostsNoRequest(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: v1, kind: Secret, data: {wrapped: "b25l\nIHR3bw==", empty: ""}}`
	for name, test := range map[string]struct {
		dropsData        bool
		wantAfterRestart []string
	}{
		"with its data in the cache": {},
		"without":                    {dropsData: true, wantAfterRestart: []string{"GET 200"}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, secrets)
			applied := f.mustApply(manifest)
			if test.dropsData {
				delete(applied.Object, "data")
			}
			mustSucceed(t, f.cached.GetIndexer().Add(applied))
			f.mustApply(manifest)
			f.expectRequests()

			f.restart()
			f.mustApply(manifest)
			f.expectRequests(test.wantAfterRestart...)
			f.mustApply(manifest)
			f.expectRequests()
		})
	}
}
