package informer

import (
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	authenticationv1 "k8s.io/api/authentication/v1"
	autoscalingv1 "k8s.io/api/autoscaling/v1"
	autoscalingv2 "k8s.io/api/autoscaling/v2"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var (
	deploymentResource = appsv1.SchemeGroupVersion.WithResource("deployments")
	podResource        = corev1.SchemeGroupVersion.WithResource("pods")
)

// unwatched is a Factory whose watches deliver nothing. It counts the reads of single objects.
type unwatched struct {
	*e2e.Fixture
	scope *shared.Scope
	kube  kubernetes.Interface // its writes reach the listers
	reads atomic.Int32
}

func newUnwatched(t *testing.T) *unwatched {
	t.Parallel()
	u := &unwatched{Fixture: e2e.NewFixture(t, e2e.SharedControlPlane(t))}
	config := u.Intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if query := r.URL.Query(); strings.Contains(query.Get("fieldSelector"), "metadata.name=") && !query.Has("limit") {
			u.reads.Add(1)
		}
		return next.RoundTrip(r)
	})
	config.QPS = -1
	factory := shared.NewFactory(withoutWatches(config), shared.FactoryOptions{Namespaces: []string{u.Namespace}})
	u.scope, u.kube = factory.NewScope(u.Context()), kubernetes.NewForConfigOrDie(factory.ClientConfig())
	return u
}

func (u *unwatched) start() {
	u.scope.Factory().Start(u.Context())
	u.Must(u.scope.WaitForCacheSync(u.Context()))
}

// wantReads checks the result of a write, and the number of reads since the previous call.
func (u *unwatched) wantReads(write string, err error, want int32) {
	u.Helper()
	u.Must(err)
	u.Check("the reads after "+write, e2e.Equal(u.reads.Swap(0), want))
}

// mustGet returns the cached object. It waits only while the informer is still reading the result
// of a write. Any other error fails the test.
func mustGet[T informer.Type](u *unwatched, from *shared.Informer[T], name string) (o T) {
	u.Helper()
	poll.Eventually(u, "the read after the write", func() (err error) {
		o, err = from.Get(cache.NewObjectName(u.Namespace, name))
		if err != nil && !strings.Contains(err.Error(), "the result of a write has not been read yet") {
			u.Fatal(err)
		}
		return err
	})
	return o
}

func TestStepsThroughScaleAreNotLost(t *testing.T) {
	u, ctx := newUnwatched(t), t.Context()
	deployments := shared.Namespaced[*appsv1.Deployment](u.scope, deploymentResource, shared.Options{})
	shared.Namespaced[*appsv1.Deployment](u.scope, deploymentResource, shared.Options{LabelSelector: "unrelated"})
	u.start()
	client, selected := u.kube.AppsV1().Deployments(u.Namespace), labels.Set{"app": "web"}
	_, err := client.Create(ctx, &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec: appsv1.DeploymentSpec{
			Replicas: new(int32(10)),
			Selector: &metav1.LabelSelector{MatchLabels: selected},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: selected},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}},
			},
		},
	}, metav1.CreateOptions{})
	u.wantReads("a create", err, 0)
	scaleBy := func(step int32, o metav1.UpdateOptions) error {
		replicas := *mustGet(u, deployments, "web").Spec.Replicas + step
		scale := &autoscalingv1.Scale{ObjectMeta: metav1.ObjectMeta{Name: "web"}, Spec: autoscalingv1.ScaleSpec{Replicas: replicas}}
		_, err := client.UpdateScale(ctx, "web", scale, o)
		return err
	}

	for range 5 {
		u.Must(scaleBy(-1, metav1.UpdateOptions{}))
	}

	live, err := client.Get(ctx, "web", metav1.GetOptions{})
	u.Must(err)
	u.Check("the replicas", e2e.Equal(*live.Spec.Replicas, 5))
	u.wantReads("five steps", nil, 5)
	u.wantReads("a scale that changes nothing", scaleBy(0, metav1.UpdateOptions{}), 0)
	u.wantReads("a dry run", scaleBy(1, metav1.UpdateOptions{DryRun: []string{metav1.DryRunAll}}), 0)
}

func TestWritesThroughOtherSubresourcesReachListers(t *testing.T) {
	u, ctx := newUnwatched(t), t.Context()
	pods := shared.Namespaced[*corev1.Pod](u.scope, podResource, shared.Options{})
	shared.Namespaced[*corev1.ServiceAccount](u.scope, corev1.SchemeGroupVersion.WithResource("serviceaccounts"), shared.Options{})
	u.start()
	client := u.kube.CoreV1().Pods(u.Namespace)
	for name, bind := range map[string]func(*corev1.Binding) error{
		"subresource": func(b *corev1.Binding) error { return client.Bind(ctx, b, metav1.CreateOptions{}) },
		"resource": func(b *corev1.Binding) error {
			return u.kube.CoreV1().RESTClient().Post().Namespace(u.Namespace).Resource("bindings").Body(b).Do(ctx).Error()
		},
	} {
		named := metav1.ObjectMeta{Name: name}
		spec := corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "nginx"}}}
		_, err := client.Create(ctx, &corev1.Pod{ObjectMeta: named, Spec: spec}, metav1.CreateOptions{})
		u.Must(err)
		u.wantReads("a binding", bind(&corev1.Binding{ObjectMeta: named, Target: corev1.ObjectReference{Name: "worker"}}), 1)
		u.Check("the node", e2e.Equal(mustGet(u, pods, name).Spec.NodeName, "worker"))
	}

	const debugger = `{"spec": {"ephemeralContainers": [{"name": "debug", "image": "busybox"}]}}`
	_, err := client.Patch(ctx, "resource", types.StrategicMergePatchType, []byte(debugger), metav1.PatchOptions{}, "ephemeralcontainers")
	u.wantReads("a write that returns the pod", err, 0)
	u.Check("the ephemeral containers", e2e.Equal(len(mustGet(u, pods, "resource").Spec.EphemeralContainers), 1))

	accounts := u.kube.CoreV1().ServiceAccounts(u.Namespace)
	_, err = accounts.Create(ctx, &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "a"}}, metav1.CreateOptions{})
	u.Must(err)
	_, err = accounts.CreateToken(ctx, "a", &authenticationv1.TokenRequest{}, metav1.CreateOptions{})
	u.wantReads("a request for a token", err, 0)
}

func TestWritesInAnotherFormReachListers(t *testing.T) {
	u, ctx := newUnwatched(t), t.Context()
	typed := shared.Namespaced[*corev1.ConfigMap](u.scope, e2e.ConfigMapResource, shared.Options{})
	partial := shared.Namespaced[*metav1.PartialObjectMetadata](u.scope, e2e.ConfigMapResource, shared.Options{})
	untyped := shared.Namespaced[*unstructured.Unstructured](u.scope, e2e.ConfigMapResource, shared.Options{})
	autoscalers := shared.Namespaced[*autoscalingv2.HorizontalPodAutoscaler](u.scope,
		autoscalingv2.SchemeGroupVersion.WithResource("horizontalpodautoscalers"), shared.Options{})
	u.start()
	config, client := u.scope.Factory().ClientConfig(), u.kube.CoreV1().ConfigMaps(u.Namespace)
	wantListed := func(name, wantLabel string, wantDeleted bool) {
		t.Helper()
		for _, o := range []metav1.Object{mustGet(u, typed, name), mustGet(u, partial, name), mustGet(u, untyped, name)} {
			if label, isDeleted := o.GetLabels()["step"], o.GetDeletionTimestamp() != nil; label != wantLabel || isDeleted != wantDeleted {
				t.Errorf("%T %s: got the label %q and deleted=%t, want %q and %t", o, name, label, isDeleted, wantLabel, wantDeleted)
			}
		}
	}

	for _, name := range []string{"a", "b"} {
		created := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name, Labels: labels.Set{"step": "1"}}}
		_, err := client.Create(ctx, created, metav1.CreateOptions{})
		u.wantReads("a protobuf response, which the unstructured informer cannot use", err, 1)
		wantListed(name, "1", false)
	}

	_, err := metadata.NewForConfigOrDie(config).Resource(e2e.ConfigMapResource).Namespace(u.Namespace).
		Patch(ctx, "a", types.MergePatchType, []byte(`{"metadata": {"labels": {"step": "2"}}}`), metav1.PatchOptions{})
	u.wantReads("a response that only the metadata informer can use", err, 2)
	wantListed("a", "2", false)

	u.wantReads("a DeleteCollection", client.DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{LabelSelector: "step=2"}), 0)
	wantListed("a", "2", true)
	wantListed("b", "1", false)
	u.wantReads("a DeleteCollection with JSON", dynamic.NewForConfigOrDie(config).Resource(e2e.ConfigMapResource).Namespace(u.Namespace).
		DeleteCollection(ctx, metav1.DeleteOptions{}, metav1.ListOptions{}), 0)
	wantListed("b", "1", true)

	_, err = u.kube.AutoscalingV1().HorizontalPodAutoscalers(u.Namespace).Create(ctx, &autoscalingv1.HorizontalPodAutoscaler{
		ObjectMeta: metav1.ObjectMeta{Name: "a"},
		Spec: autoscalingv1.HorizontalPodAutoscalerSpec{
			ScaleTargetRef: autoscalingv1.CrossVersionObjectReference{APIVersion: "apps/v1", Kind: "Deployment", Name: "web"},
			MaxReplicas:    3,
		},
	}, metav1.CreateOptions{})
	u.wantReads("a write through another API version", err, 1)
	u.Check("maxReplicas", e2e.Equal(mustGet(u, autoscalers, "a").Spec.MaxReplicas, 3))
}
