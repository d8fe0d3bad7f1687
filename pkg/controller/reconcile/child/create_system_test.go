package child_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// newSelectingSet returns a Set whose cache stays empty, as it does for a child that its selector does not match.
func newSelectingSet(t *testing.T, kube kubernetes.Interface, events record.EventRecorder) *child.Set[*corev1.ConfigMap] {
	queue := controller.NewQueue("", controller.Options{})
	t.Cleanup(queue.ShutDown)
	owners := shared.Namespaced[*corev1.ServiceAccount](newInformer().Scope(), accountResource, shared.Options{})
	return child.NewSet(child.NewOwner(owners, "ServiceAccount", queue, events, fieldManager), configMaps, kube.CoreV1().ConfigMaps,
		child.Options{Informer: shared.Options{LabelSelector: "app=shop,slot,!paused"}})
}

func selectedChild() *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "x", Labels: map[string]string{"app": "shop", "slot": "1", "team": "a"}}}
}

func TestCreateRestoresOnlyTheLabelsThatItsSelectorNeeds(t *testing.T) {
	t.Parallel()
	f := newFixture(t, configMaps)
	config := plane.ForTest(t).Config()
	config.Wrap(f.recordRequests)
	set := newSelectingSet(t, kubernetes.NewForConfigOrDie(config), nil)
	_, err := set.Create(t.Context(), f.owner, selectedChild())
	mustSucceed(t, err)

	for _, test := range []struct {
		edit      string
		want      map[string]string
		wantPatch bool
	}{
		{`{"app": null}`, map[string]string{"app": "shop", "slot": "1", "team": "a"}, true},
		{`{"app": "other", "paused": ""}`, map[string]string{"app": "shop", "slot": "1", "team": "a"}, true},
		{`{"slot": "2", "team": "b"}`, map[string]string{"app": "shop", "slot": "2", "team": "b"}, false},
		{`null`, map[string]string{"app": "shop", "slot": "1"}, true},
	} {
		patch := []byte(`{"metadata": {"labels": ` + test.edit + `}}`)
		_, err := f.other.Patch(t.Context(), "x", types.MergePatchType, patch, metav1.PatchOptions{})
		mustSucceed(t, err)
		f.requests = nil

		kept, err := set.Create(t.Context(), f.owner, selectedChild())

		mustSucceed(t, err)
		if diff := cmp.Diff(test.want, f.live().GetLabels()) + cmp.Diff(test.want, kept.Labels); diff != "" {
			t.Errorf("after %s: labels (-want +got):\n%s", test.edit, diff)
		}
		if test.wantPatch {
			f.expectRequests("POST 409", "GET 200", "PATCH 200")
		} else {
			f.expectRequests("POST 409", "GET 200")
		}
	}

	t.Log("The object of another owner gets no label.")
	f.edit(removeField("/metadata/labels"))
	stranger := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: f.owner.Namespace, Name: "other", UID: "other"}}
	if _, err := set.Create(t.Context(), stranger, selectedChild()); !apierrors.IsAlreadyExists(err) || len(f.live().GetLabels()) > 0 {
		t.Errorf("got the error %v and the labels %v, want AlreadyExists and none", err, f.live().GetLabels())
	}
}

// newUnlabeledChild returns a Set, whose requests f records, and whose child has lost its labels.
func newUnlabeledChild(t *testing.T) (*fixture, *child.Set[*corev1.ConfigMap]) {
	f := newFixture(t, configMaps)
	config := plane.ForTest(t).Config()
	config.Wrap(f.recordRequests)
	set := newSelectingSet(t, kubernetes.NewForConfigOrDie(config), nil)
	_, err := set.Create(t.Context(), f.owner, selectedChild())
	mustSucceed(t, err)
	f.edit(removeField("/metadata/labels"))
	f.requests = nil
	return f, set
}

func TestCreateRestoresTheLabelsOfABusyChild(t *testing.T) {
	t.Parallel()
	f, set := newUnlabeledChild(t)
	f.beforeRequest = func() { f.edit(setField("/data", fmt.Sprintf(`{requests: "%d"}`, len(f.requests)))) }

	_, err := set.Create(t.Context(), f.owner, selectedChild())

	if got := f.live().GetLabels(); err != nil || got["app"] != "shop" {
		t.Errorf("got the error %v and the labels %v after the requests %q, want app=shop", err, got, f.requests)
	}
}

func TestCreateDoesNotLabelAnObjectThatHasReplacedItsChild(t *testing.T) {
	t.Parallel()
	f, set := newUnlabeledChild(t)
	f.beforeRequest = func() {
		if len(f.requests) == 2 { // the POST and the GET
			client := f.kube.CoreV1().ConfigMaps(f.owner.Namespace)
			mustSucceed(t, client.Delete(t.Context(), "x", metav1.DeleteOptions{}))
			_, err := client.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "x"}}, metav1.CreateOptions{})
			mustSucceed(t, err)
		}
	}

	_, err := set.Create(t.Context(), f.owner, selectedChild())

	if got := f.live().GetLabels(); len(f.requests) != 3 || len(got) > 0 {
		t.Errorf("got the error %v and the labels %v after the requests %q, want a PATCH without effect", err, got, f.requests)
	}
}

func TestCreateReturnsAChildWhoseLabelsItMayNotRestore(t *testing.T) {
	kube, events := fake.NewClientset(), record.NewFakeRecorder(1)
	set := newSelectingSet(t, kube, events)
	owner := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "owner", UID: "1"}}
	created, err := set.Create(t.Context(), owner, selectedChild())
	mustSucceed(t, err)
	created.Labels = nil
	_, err = kube.CoreV1().ConfigMaps("prod").Update(t.Context(), created, metav1.UpdateOptions{})
	mustSucceed(t, err)
	kube.PrependReactor("patch", "configmaps", func(clienttesting.Action) (bool, runtime.Object, error) {
		return true, nil, apierrors.NewForbidden(configMaps.GroupResource(), "x", nil)
	})

	kept, err := set.Create(t.Context(), owner, selectedChild())

	if err != nil || kept.Name != "x" || len(events.Events) == 0 || !strings.HasPrefix(<-events.Events, "Warning NotWatched") {
		t.Errorf("got %v and the error %v, want the child, and the Event NotWatched", kept, err)
	}
}
