package informer

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	corev1 "k8s.io/api/core/v1"
	policyv1 "k8s.io/api/policy/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// Listers show the result of every kind of write, even while no watch is open. The informer forgets
// the recorded writes when the watch has caught up.
func TestReadYourWrites(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	ctx := t.Context()
	frozen, thaw := context.WithCancel(ctx)
	defer thaw()
	factory := shared.NewFactory(f.Intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.URL.Query().Has("watch") {
			select {
			case <-frozen.Done():
			case <-r.Context().Done(): // The informer relists if another test creates a namespace during the sync.
			}
		}
		return next.RoundTrip(r)
	}), shared.FactoryOptions{Namespaces: []string{f.Namespace}})
	scope := factory.NewScope(f.Context())
	selected := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{LabelSelector: "!other"})
	stripped := shared.Options{Transform: informer.StripManagedFields}
	partial := shared.Namespaced[*metav1.PartialObjectMetadata](scope, e2e.ConfigMapResource, stripped)
	routes := shared.Namespaced[*networking.ApplicationRoute](scope, applicationroute.Resource, shared.Options{})
	namespaceResource := corev1.SchemeGroupVersion.WithResource("namespaces")
	namespaces := shared.ClusterWide[*corev1.Namespace](scope, namespaceResource, shared.Options{})
	factory.Start(ctx)
	f.Must(scope.WaitForCacheSync(ctx))

	kube := kubernetes.NewForConfigOrDie(factory.ClientConfig())
	client, dryRun := kube.CoreV1().ConfigMaps(f.Namespace), []string{metav1.DryRunAll}
	expect := func(reason string, err error, want string) {
		t.Helper()
		all, listErr := corelisters.NewConfigMapLister(selected.GetIndexer()).ConfigMaps(f.Namespace).List(labels.Everything())
		f.Must(listErr)
		got := ""
		for _, m := range all {
			got += fmt.Sprint(m.Data["k"], " deleted=", m.DeletionTimestamp != nil)
		}
		if err != nil || got != want {
			t.Fatalf("%s: got %q and the error %v, want %q", reason, got, err, want)
		}
	}
	m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "x-"}, Data: map[string]string{"k": "1"}}
	m, err := client.Create(ctx, m, metav1.CreateOptions{})
	expect("create", err, "1 deleted=false")
	if o, err := partial.Get(cache.MetaObjectToName(m)); err != nil || o.ManagedFields != nil || m.ManagedFields == nil {
		t.Errorf("a second informer with a Transform has %v, %v, want the object without the managedFields of the response",
			o, err)
	}
	_, err = client.Patch(ctx, m.Name, types.MergePatchType, []byte(`{"data":{"k":"2"}}`), metav1.PatchOptions{})
	expect("patch", err, "2 deleted=false")
	_, err = client.Patch(ctx, m.Name, types.MergePatchType, []byte(`{"data":{"k":"3"}}`), metav1.PatchOptions{DryRun: dryRun})
	expect("dry run", err, "2 deleted=false")
	_, err = metadata.NewForConfigOrDie(factory.ClientConfig()).Resource(e2e.ConfigMapResource).Namespace(f.Namespace).
		Patch(ctx, m.Name, types.MergePatchType, []byte(`{"metadata":{"labels":{"a":"b"}}}`), metav1.PatchOptions{})
	expect("a response with only metadata", err, "2 deleted=false")
	unselected := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "y", Labels: labels.Set{"other": ""}}}
	_, err = client.Create(ctx, unselected, metav1.CreateOptions{})
	expect("outside the selector", err, "2 deleted=false")
	expect("dry run of a delete", client.Delete(ctx, m.Name, metav1.DeleteOptions{DryRun: dryRun}), "2 deleted=false")
	expect("delete", client.Delete(ctx, m.Name, metav1.DeleteOptions{}), "2 deleted=true")

	_, err = kube.CoreV1().Namespaces().Patch(ctx, f.Namespace, types.MergePatchType,
		[]byte(`{"status":{"conditions":[{"type":"A","status":"True"}]}}`), metav1.PatchOptions{}, "status")
	f.Must(err)
	namespace, err := namespaces.Get(cache.ObjectName{Name: f.Namespace})
	f.Must(err)
	f.Check("conditions of a cluster-scoped object", e2e.Equal(len(namespace.Status.Conditions), 1))
	untyped := dynamic.NewForConfigOrDie(factory.ClientConfig()).Resource(applicationroute.Resource).Namespace(f.Namespace)
	_, err = untyped.Create(ctx, untypedRoute("bad", "1"), metav1.CreateOptions{})
	if _, getErr := routes.Get(cache.NewObjectName(f.Namespace, "bad")); !informer.IsUndecodable(err) || !informer.IsUndecodable(getErr) {
		t.Errorf("an undecodable response: got %v from the client and %v from the cache, want UndecodableErrors",
			err, getErr)
	}

	f.Must(f.ConfigMaps().Delete(ctx, "y", metav1.DeleteOptions{})) // by another client
	thaw()
	poll.Eventually(t, "the caches to be empty", func() error {
		return e2e.Equal(len(selected.GetIndexer().List())+len(partial.GetIndexer().List()), 0)
	})
}

// A controller that evicts one pod whenever all are up must see its own eviction, or it takes them all down.
func TestEvictionCountsAsDelete(t *testing.T) {
	t.Parallel()
	for _, contentType := range []string{runtime.ContentTypeJSON, runtime.ContentTypeProtobuf} {
		t.Run(contentType, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			ctx := t.Context()
			createRunningPod(f, "free")
			createRunningPod(f, "protected")
			budget, err := f.Kube.PolicyV1().PodDisruptionBudgets(f.Namespace).Create(ctx, &policyv1.PodDisruptionBudget{
				ObjectMeta: metav1.ObjectMeta{Name: "protected"},
				Spec: policyv1.PodDisruptionBudgetSpec{
					MinAvailable: new(intstr.FromInt32(1)),
					Selector:     &metav1.LabelSelector{MatchLabels: labels.Set{"name": "protected"}},
				},
			}, metav1.CreateOptions{})
			f.Must(err)
			// Without this, the API server asks the client to retry until the disruption controller has seen the budget.
			_, err = f.Kube.PolicyV1().PodDisruptionBudgets(f.Namespace).Patch(ctx, budget.Name, types.MergePatchType,
				[]byte(`{"status":{"observedGeneration":1,"desiredHealthy":1}}`), metav1.PatchOptions{}, "status")
			f.Must(err)

			factory := shared.NewFactory(f.Intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
				if r.URL.Query().Has("watch") {
					<-r.Context().Done()
				}
				return next.RoundTrip(r)
			}), shared.FactoryOptions{Namespaces: []string{f.Namespace}})
			pods := shared.Namespaced[*corev1.Pod](factory.NewScope(f.Context()), podResource, shared.Options{})
			factory.Start(ctx)
			f.Must(pods.Scope().WaitForCacheSync(ctx))
			config := factory.ClientConfig()
			config.ContentType = contentType
			client := kubernetes.NewForConfigOrDie(config).PolicyV1().RESTClient()

			dryRun := []string{metav1.DryRunAll}
			for _, c := range []struct {
				reason, pod              string
				query                    metav1.CreateOptions
				options                  *metav1.DeleteOptions
				wantRefused, wantDeleted bool
			}{
				{reason: "refused", pod: "protected", wantRefused: true},
				{reason: "dry run by the query", pod: "free", query: metav1.CreateOptions{DryRun: dryRun}},
				{reason: "dry run by the deleteOptions", pod: "free", options: &metav1.DeleteOptions{DryRun: dryRun}},
				{reason: "evicted", pod: "free", wantDeleted: true},
			} {
				eviction := &policyv1.Eviction{ObjectMeta: metav1.ObjectMeta{Name: c.pod}, DeleteOptions: c.options}
				err := client.Post().AbsPath("/api/v1").Namespace(f.Namespace).Resource("pods").Name(c.pod).SubResource("eviction").
					VersionedParams(&c.query, metav1.ParameterCodec).Body(eviction).Do(ctx).Error()
				if refused := apierrors.IsTooManyRequests(err); refused != c.wantRefused || (err != nil && !refused) {
					t.Fatalf("%s: got the error %v, want the eviction refused: %t", c.reason, err, c.wantRefused)
				}
				pod, err := pods.Get(cache.NewObjectName(f.Namespace, c.pod))
				f.Must(err)
				f.Check(c.reason+": the lister shows the pod as deleted", e2e.Equal(pod.DeletionTimestamp != nil, c.wantDeleted))
			}
		})
	}
}

func createRunningPod(f *e2e.Fixture, name string) {
	f.Helper()
	pods := f.Kube.CoreV1().Pods(f.Namespace)
	pod, err := pods.Create(f.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels.Set{"name": name}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}},
	}, metav1.CreateOptions{})
	f.Must(err)
	pod.Status = corev1.PodStatus{
		Phase:      corev1.PodRunning,
		Conditions: []corev1.PodCondition{{Type: corev1.PodReady, Status: "True"}},
	}
	_, err = pods.UpdateStatus(f.Context(), pod, metav1.UpdateOptions{})
	f.Must(err)
}
