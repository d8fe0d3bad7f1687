package child_test

import (
	"fmt"
	"net/http"
	"reflect"
	"strings"
	"sync/atomic"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func TestSetWorksOnACacheWithFewFields(t *testing.T) {
	t.Parallel()
	f := newFixture(t, deployments)
	var writes atomic.Int32
	factory := shared.NewFactory(plane.ForTest(t).Config(), shared.FactoryOptions{Namespaces: []string{f.owner.Namespace}})
	config := factory.ClientConfig()
	config.Wrap(func(next http.RoundTripper) http.RoundTripper {
		return roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if r.Method != http.MethodGet {
				writes.Add(1)
			}
			return next.RoundTrip(r)
		})
	})
	scope, queue := factory.NewScope(t.Context()), controller.NewQueue("test", controller.Options{})
	t.Cleanup(queue.ShutDown)
	owners := shared.Namespaced[*corev1.ServiceAccount](scope, corev1.SchemeGroupVersion.WithResource("serviceaccounts"),
		shared.Options{Fields: []string{"metadata.name"}})
	set := child.NewSet(child.NewOwner(owners, "ServiceAccount", queue, nil, fieldManager), deployments,
		kubernetes.NewForConfigOrDie(config).AppsV1().Deployments,
		child.Options{Informer: shared.Options{Fields: []string{"spec.replicas"}}, Retain: []string{"spec.replicas"}})
	mustSucceed(t, scope.Err())
	startInformers(t, factory)
	client := f.kube.AppsV1().Deployments(f.owner.Namespace)
	applyAndRead := func(replicas string) *appsv1.Deployment {
		t.Helper()
		_, err := set.Apply(t.Context(), f.owner, parse(t, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: x}, spec: {`+replicas+
			`selector: {matchLabels: {a: b}}, template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: ours}]}}}}`))
		mustSucceed(t, err)
		live, err := client.Get(t.Context(), "x", metav1.GetOptions{})
		mustSucceed(t, err)
		return live
	}

	applyAndRead("replicas: 0, ")
	applyAndRead("replicas: 0, ")
	if got := writes.Load(); got != 1 {
		t.Errorf("got %d writes for the same configuration, want 1", got)
	}
	if got := *applyAndRead("").Spec.Replicas; got != 0 {
		t.Errorf("got %d replicas, want the retained 0", got)
	}

	const edit = `[{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "theirs"}]`
	_, err := client.Patch(t.Context(), "x", types.JSONPatchType, []byte(edit), metav1.PatchOptions{})
	mustSucceed(t, err)
	poll.Eventually(t, "the revert of a field that is not cached", func() error {
		if got := applyAndRead("").Spec.Template.Spec.Containers[0].Image; got != "ours" {
			return fmt.Errorf("got the image %s, want ours", got)
		}
		return nil
	})
}

func TestOwnWriteIsCachedWithTheSameFieldsAsFromAWatch(t *testing.T) {
	t.Parallel()
	for _, contentType := range []string{"application/json", "application/vnd.kubernetes.protobuf"} {
		f := newFixture(t, configMaps)
		var watches watchGate
		config := plane.ForTest(t).Config()
		// newCache returns the factory and the cache of one process.
		newCache := func() (*shared.Factory, *shared.Informer[*corev1.Pod]) {
			factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: []string{f.owner.Namespace}})
			pods := shared.Namespaced[*corev1.Pod](factory.NewScope(t.Context()), corev1.SchemeGroupVersion.WithResource("pods"),
				shared.Options{Fields: []string{"spec.containers.image", "spec.volumes.emptyDir"}})
			startInformers(t, factory)
			return factory, pods
		}
		_, watched := newCache()
		config.Wrap(watches.wrap)
		factory, written := newCache()
		config = factory.ClientConfig()
		config.ContentType = contentType
		pod := &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "x", Annotations: map[string]string{"a": "b"}},
			Spec: corev1.PodSpec{
				SchedulingGates:              []corev1.PodSchedulingGate{{Name: "example.com/test"}},
				AutomountServiceAccountToken: new(false),
				ServiceAccountName:           f.owner.Name,
				Containers:                   []corev1.Container{{Name: "a", Image: "a"}},
				Volumes: []corev1.Volume{
					{Name: "a", VolumeSource: corev1.VolumeSource{EmptyDir: &corev1.EmptyDirVolumeSource{}}},
				},
			},
		}
		client := kubernetes.NewForConfigOrDie(config).CoreV1().Pods(f.owner.Namespace)

		watches.holdDuring(func() {
			created, err := client.Create(t.Context(), pod, metav1.CreateOptions{})
			mustSucceed(t, err)
			want := &corev1.Pod{ObjectMeta: created.ObjectMeta, Spec: corev1.PodSpec{
				Containers: []corev1.Container{{Image: "a"}}, Volumes: []corev1.Volume{{VolumeSource: pod.Spec.Volumes[0].VolumeSource}},
			}}
			want.Annotations, want.ManagedFields = nil, nil
			want.GenerateName = "the informer's option Fields has left out fields: write with Patch/Apply"
			for source, pods := range map[string]*shared.Informer[*corev1.Pod]{"the write": written, "the watch": watched} {
				poll.Eventually(t, "the Pod from "+source, func() error {
					if got, err := pods.Get(cache.MetaObjectToName(created)); !reflect.DeepEqual(got, want) {
						return fmt.Errorf("%s: got %v and the error %w, want %v", contentType, got, err, want)
					}
					return nil
				})
			}
		})
	}
}

func TestRetainedFieldMustBeCached(t *testing.T) {
	scope, owner := setUpOwner[object](t, "Widget")

	child.NewSet(owner, secrets, fake.NewClientset().CoreV1().Secrets,
		child.Options{Informer: shared.Options{Fields: []string{"type"}}, Retain: []string{"data['tls.key']"}})

	const want = "Options.Retain: the informer for secrets does not cache data['tls.key']: extend its option Fields"
	if err := scope.Err(); !strings.Contains(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want %s", err, want)
	}
}

func TestRetainRefusesAMalformedPath(t *testing.T) {
	for _, path := range []string{"", ".type", "data[key]", "data.tls.key", "spec.ports[0].port", "metadata.annotations.example.com/team"} {
		scope, owner := setUpOwner[object](t, "Widget")

		child.NewSet(owner, secrets, fake.NewClientset().CoreV1().Secrets, child.Options{Retain: []string{path}})

		if err := scope.Err(); !strings.Contains(fmt.Sprint(err), "is no path") {
			t.Errorf("%q: got the error %v, want one that shows the syntax", path, err)
		}
	}
}

func TestRetainedAnnotationMustBeCached(t *testing.T) {
	for field, wantError := range map[string]bool{"type": true, "metadata.annotations['a.b/c']": false, "metadata.annotations": false} {
		scope, owner := setUpOwner[object](t, "Widget")

		child.NewSet(owner, secrets, fake.NewClientset().CoreV1().Secrets,
			child.Options{
				Informer: shared.Options{Fields: []string{field}},
				Retain:   []string{"metadata.annotations['a.b/c']"},
			})

		if err := scope.Err(); (err != nil) != wantError {
			t.Errorf("with the field %s: got the error %v, want an error: %t", field, err, wantError)
		}
	}
}

func TestSetsWithTheSameFieldsShareTheirCache(t *testing.T) {
	_, owner := setUpOwner[object](t, "Widget")
	newInformer := func() *informer.Informer {
		options := child.Options{Informer: shared.Options{Fields: []string{"type"}}}
		return child.NewSet(owner, secrets, fake.NewClientset().CoreV1().Secrets, options).Informer().Informers()[0]
	}

	if first, second := newInformer(), newInformer(); first != second {
		t.Error("got two informers, want one")
	}
}

// kubectl apply copies the data of a Secret into an annotation.
func TestSetCachesForeignAnnotationsOnlyIfFieldsAsksForThem(t *testing.T) {
	stranger := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{
		Namespace: "prod", Name: "stranger", Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: `{"data": "swordfish"}`},
	}}
	addLabel := func(o informer.Object) { o.SetLabels(map[string]string{"transformed": "true"}) }
	for _, test := range []struct {
		options shared.Options
		want    bool
	}{
		{shared.Options{Fields: []string{"type"}}, false},
		{shared.Options{Fields: []string{"type"}, Transform: addLabel}, false},
		{shared.Options{Fields: []string{"metadata.annotations"}}, true},
		{shared.Options{Fields: []string{"metadata"}}, true},
		{shared.Options{Fields: []string{"metadata.annotations['other']"}}, false},
		{shared.Options{Fields: []string{"metadata.annotations['" + corev1.LastAppliedConfigAnnotation + "']"}}, true},
	} {
		_, owner := setUpOwner[object](t, "Widget")
		set := child.NewSet(owner, secrets, fake.NewClientset().CoreV1().Secrets, child.Options{Informer: test.options})

		cached, err := set.Informer().Informers()[0].AsCached(stranger)

		mustSucceed(t, err)
		if got := strings.Contains(fmt.Sprint(cached), "swordfish"); got != test.want {
			t.Errorf("with the Fields %q: got the data in the cache: %t, want %t", test.options.Fields, got, test.want)
		}
		if got, want := len(cached.GetLabels()) > 0, test.options.Transform != nil; got != want {
			t.Errorf("with the Fields %q: got a call of the transform: %t, want %t", test.options.Fields, got, want)
		}
	}
}
