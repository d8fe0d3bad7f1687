package child_test

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	batchv1ac "k8s.io/client-go/applyconfigurations/batch/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// docs/embed.md quotes these two functions.

func ensurePassword(ctx context.Context, secrets *child.Set[*corev1.Secret], owner metav1.Object) error {
	name := owner.GetName() + "-password"
	existing := slices.DeleteFunc(secrets.List(owner), func(s *corev1.Secret) bool { return s.Name != name && s.DeletionTimestamp != nil })
	if slices.ContainsFunc(existing, func(s *corev1.Secret) bool { return s.Name == name }) {
		return secrets.Prune(ctx, owner, existing...) // deletes nothing, keeps the owner reference current, and fails during a deletion
	}
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: name}, StringData: map[string]string{"password": rand.Text()}}
	_, err := secrets.Create(ctx, owner, secret) // AlreadyExists if the cache is behind, or the name is taken
	return err
}

func ensureMigration(ctx context.Context, jobs *child.Set[*batchv1.Job], owner metav1.Object, image string) error {
	container := corev1ac.Container().WithName("migrate").WithImage(image)
	pod := corev1ac.PodSpec().WithRestartPolicy(corev1.RestartPolicyNever).WithContainers(container)
	spec := batchv1ac.JobSpec().WithTemplate(corev1ac.PodTemplateSpec().WithSpec(pod))
	data, err := json.Marshal(spec)
	if err != nil {
		return err
	}
	name := fmt.Sprintf("migrate-%.8x", sha256.Sum256(append(data, owner.GetUID()...)))
	job, err := jobs.Apply(ctx, owner, batchv1ac.Job(name, owner.GetNamespace()).WithSpec(spec))
	if err != nil {
		return err
	}
	return jobs.Prune(ctx, owner, job) // deletes the earlier Job and its pods
}

func TestRecipeGeneratesASecretOnce(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t, secrets), t.Context()
	cached := shared.Namespaced[*corev1.Secret](f.cached.Scope(), secrets, informer.Options{})
	set := child.NewSet(ownerKind, noOwners(), cached, f.kube.CoreV1().Secrets, fieldManager)
	live := func() *corev1.Secret {
		secret, err := f.kube.CoreV1().Secrets(f.owner.Namespace).Get(ctx, "owner-password", metav1.GetOptions{})
		if err != nil {
			t.Fatal(err)
		}
		return secret
	}
	if err := ensurePassword(ctx, set, f.owner); err != nil {
		t.Fatal(err)
	}
	first := live()
	if err := ensurePassword(ctx, set, f.owner); !apierrors.IsAlreadyExists(err) {
		t.Errorf("with a stale cache: got error %v, want AlreadyExists", err)
	}
	if err := cached.GetIndexer().Add(first); err != nil {
		t.Fatal(err)
	}
	if err := ensurePassword(ctx, set, f.owner); err != nil {
		t.Errorf("with a current cache: got error %v, want none", err)
	}
	if diff := cmp.Diff(first, live()); diff != "" {
		t.Errorf("the Secret has changed (-first +now):\n%s", diff)
	}
}

func TestRecipeReplacesAJob(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t, batchv1.SchemeGroupVersion.WithResource("jobs")), t.Context()
	cached := shared.Namespaced[*batchv1.Job](f.cached.Scope(), f.resource, informer.Options{})
	set := child.NewSet(ownerKind, noOwners(), cached, f.kube.BatchV1().Jobs, fieldManager)
	for _, image := range []string{"one", "one", "two"} {
		if err := ensureMigration(ctx, set, f.owner, image); err != nil {
			t.Fatal(err)
		}
		jobs, err := f.kube.BatchV1().Jobs(f.owner.Namespace).List(ctx, metav1.ListOptions{})
		if err != nil {
			t.Fatal(err)
		}
		if len(jobs.Items) != 1 || jobs.Items[0].Spec.Template.Spec.Containers[0].Image != image {
			t.Fatalf("got the Jobs %v, want one with the image %q", jobs.Items, image)
		}
		if err := cached.GetIndexer().Add(&jobs.Items[0]); err != nil {
			t.Fatal(err)
		}
	}
}
