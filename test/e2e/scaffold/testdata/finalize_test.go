package website

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	kubefake "k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controllertest"

	api "github.com/acme/shop/pkg/apis/shop/v1alpha1"
	"github.com/acme/shop/pkg/generated/clientset/versioned/fake"
)

// TestTutorial copies this test into the project. Another finalizer can outlast ours, and each later event then calls finalize.
func TestCleanupEndsWithOurFinalizer(t *testing.T) {
	c := &Controller{Custom: fake.NewSimpleClientset()}
	for finalizer, want := range map[string]int32{cleanupFinalizer: 1, "example.com/other": 0} {
		cleanups.Store(0)

		err := c.finalize(t.Context(), &metav1.ObjectMeta{Namespace: "default", Name: "a", Finalizers: []string{finalizer}})

		if got := cleanups.Load(); err != nil || got != want {
			t.Errorf("with the finalizer %s: got %d cleanups and the error %v, want %d", finalizer, got, err, want)
		}
	}
}

func TestStatusNamesARefusedFinalizer(t *testing.T) {
	refusal := errors.New("a policy has refused the patch")
	for _, state := range []string{"new", "deleted", "undecodable and deleted"} {
		object := &api.Website{ObjectMeta: metav1.ObjectMeta{Namespace: "default", Name: "a", UID: "1"}}
		if state != "new" {
			object.DeletionTimestamp = new(metav1.Now())
			object.Finalizers = []string{cleanupFinalizer}
		}
		custom := fake.NewSimpleClientset(object)
		custom.PrependReactor("patch", "websites", func(action clienttesting.Action) (bool, runtime.Object, error) {
			return action.GetSubresource() == "", nil, refusal
		})
		c := &Controller{Kube: kubefake.NewClientset(), Custom: custom, Events: &record.FakeRecorder{}}
		fixture := controllertest.NewFixture(t, c.SetUp)
		if state == "undecodable and deleted" {
			fixture.AddToCache(Resource, &informer.UndecodableError{PartialObjectMetadata: metav1.PartialObjectMetadata{ObjectMeta: object.ObjectMeta}})
		} else {
			fixture.AddToCache(Resource, object)
		}

		_, reconcileErr := fixture.Reconcile(t.Context(), cache.MetaObjectToName(object))

		object, err := custom.ShopV1alpha1().Websites("default").Get(t.Context(), "a", metav1.GetOptions{})
		must(t, err)
		if got := fmt.Sprint(object.Status.Conditions); !errors.Is(reconcileErr, refusal) || !strings.Contains(got, refusal.Error()) {
			t.Errorf("%s: got the error %v and the conditions %s, want the refusal in both", state, reconcileErr, got)
		}
	}
}
