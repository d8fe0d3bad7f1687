package child_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	rbacv1ac "k8s.io/client-go/applyconfigurations/rbac/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestNoChildIsCreatedForADeletedOwner(t *testing.T) {
	f := newFixture(t, deployments)
	f.mustApply(deployment)
	f.sync()
	owners := f.kube.CoreV1().ServiceAccounts(f.owner.Namespace)
	check(owners.Delete(t.Context(), "owner", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationForeground)}))
	f.owner.DeletionTimestamp = new(metav1.Now())

	// The shard label makes Apply write, although the cache still has the child.
	f.owner.Labels = map[string]string{informer.ShardLabel: "a"}
	eventually(t, "the owner is gone", func() bool {
		_, err := owners.Get(t.Context(), "owner", metav1.GetOptions{})
		return apierrors.IsNotFound(err)
	})
	eventually(t, "the child is gone", func() bool {
		return len(must(f.other.List(t.Context(), metav1.ListOptions{})).Items) == 0
	})
	_, applyErr := f.apply(deployment)
	_, createErr := f.set.Create(t.Context(), f.owner, &unstructured.Unstructured{Object: parse(deployment)})
	if !errors.Is(applyErr, child.ErrOwnerDeleted) || !errors.Is(createErr, child.ErrOwnerDeleted) {
		t.Errorf("Apply: %v, Create: %v", applyErr, createErr)
	}
	f.expectRequests("PATCH 409, GET 404")
}

func TestCreateAndPruneJob(t *testing.T) {
	f := newFixture(t, configMaps)
	f.owner.Labels = map[string]string{informer.ShardLabel: "a"}
	config, watchMayDeliver := plane.ForTest(t).Config(), make(chan struct{})
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundTripper(func(r *http.Request) (*http.Response, error) {
			response, err := next.RoundTrip(r)
			if err == nil && r.URL.Query().Has("watch") {
				response.Body = lateBody{response.Body, watchMayDeliver}
			}
			return response, err
		})
	})
	factory := informer.NewFactory(config, f.owner.Namespace)
	kube := kubernetes.NewForConfigOrDie(factory.ClientConfig())
	cached := informer.Namespaced[*batchv1.Job](factory, batchv1.SchemeGroupVersion.WithResource("jobs"), informer.Options{})
	jobs := child.NewSet(ownerKind, cached, kube.BatchV1().Jobs, "test")
	check(factory.Start(t.Context()))
	informer.WaitForCacheSync(t.Context(), factory.Informers()...)

	job := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{GenerateName: "run-"}}
	job.Spec.Template.Spec = corev1.PodSpec{RestartPolicy: "Never", Containers: []corev1.Container{{Name: "a", Image: "a"}}}
	for want := 1; want <= 2; want++ {
		created := must(jobs.Create(t.Context(), f.owner, job))
		if got := len(jobs.List(f.owner)); got != want || created.Labels[informer.ShardLabel] != "a" {
			t.Fatalf("%d children, want %d; labels %v", got, want, created.Labels)
		}
	}
	close(watchMayDeliver)

	pods := func() []corev1.Pod {
		return must(kube.CoreV1().Pods(f.owner.Namespace).List(t.Context(), metav1.ListOptions{})).Items
	}
	eventually(t, "both Jobs have a pod", func() bool { return len(pods()) == 2 })
	keep := jobs.List(f.owner)[0]
	check(jobs.Prune(t.Context(), f.owner, keep))
	eventually(t, "only the pod of the kept Job is left", func() bool {
		left := pods()
		return len(left) == 1 && metav1.IsControlledBy(&left[0], keep)
	})
}

// lateBody holds back a watch's events for the test's Jobs until a channel is closed.
type lateBody struct {
	io.ReadCloser
	until <-chan struct{}
}

func (b lateBody) Read(p []byte) (int, error) {
	n, err := b.ReadCloser.Read(p)
	if bytes.Contains(p[:n], []byte("run-")) {
		<-b.until
	}
	return n, err
}

// A cluster-scoped owner has a cluster-scoped and a namespaced child, neither with the owner's name.
func TestChildOfAnotherNameOrScopeIsRecreated(t *testing.T) {
	control, ctx := plane.ForTest(t), t.Context()
	name, kind := control.Namespace(t), corev1.SchemeGroupVersion.WithKind("Namespace")
	factory, queue := informer.NewFactory(control.Config()), controller.NewQueue("", controller.Options{})
	kube := kubernetes.NewForConfigOrDie(factory.ClientConfig())
	owners := informer.ClusterScoped[*corev1.Namespace](factory, corev1.SchemeGroupVersion.WithResource("namespaces"),
		informer.Options{LabelSelector: corev1.LabelMetadataName + "=" + name})
	cachedRoles := informer.ClusterScoped[*rbacv1.ClusterRole](factory, rbacv1.SchemeGroupVersion.WithResource("clusterroles"),
		informer.Options{})
	cachedSecrets := informer.Namespaced[*corev1.Secret](factory, secrets, informer.Options{})
	owners.AddEventHandler(queue.EnqueueSelf())
	cachedRoles.AddEventHandler(queue.EnqueueOwner(kind, owners.GetIndexer()))
	cachedSecrets.AddEventHandler(queue.EnqueueOwner(kind, owners.GetIndexer()))
	roles := child.NewSet(kind, cachedRoles, child.ClusterScoped(kube.RbacV1().ClusterRoles()), "test")
	tokens := child.NewSet(kind, cachedSecrets, kube.CoreV1().Secrets, "test")
	check(factory.Start(ctx))
	informer.WaitForCacheSync(ctx, factory.Informers()...)
	go queue.Run(ctx, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		owner := must(owners.Get(key))
		_, roleErr := roles.Apply(ctx, owner, rbacv1ac.ClusterRole(name+"-admin"))
		_, tokenErr := tokens.Apply(ctx, owner, corev1ac.Secret("token", name))
		return controller.Result{}, errors.Join(roleErr, tokenErr)
	})

	user := kubernetes.NewForConfigOrDie(control.Config())
	for range 3 {
		eventually(t, "there is a ClusterRole to delete", func() bool {
			return user.RbacV1().ClusterRoles().Delete(ctx, name+"-admin", metav1.DeleteOptions{}) == nil
		})
	}
	for range 3 {
		eventually(t, "there is a Secret to delete", func() bool {
			return user.CoreV1().Secrets(name).Delete(ctx, "token", metav1.DeleteOptions{}) == nil
		})
	}
}
