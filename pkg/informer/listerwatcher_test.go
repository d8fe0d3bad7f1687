package informer

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/listers"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/watchlist"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func newWidgetListerWatcher(t *testing.T, server *fakeServer) *ListerWatcher {
	t.Helper()
	lw, err := NewListerWatcher[*Widget](server.config(), widgets, ListerWatcherOptions{})
	if err != nil {
		t.Fatal(err)
	}
	return lw
}

func TestGeneratedListerListsTheDecodableObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("bad", "u", 1, invalidSpec), widget("good", "v", 2, validSpec))))
		i := cache.NewSharedIndexInformer(newWidgetListerWatcher(t, server), &Widget{}, 0, nil)
		go i.RunWithContext(testapi.LogToTest(t.Context(), t))
		synctest.Wait()

		listed, err := listers.New[*Widget](i.GetIndexer(), widgets.GroupResource()).List(labels.Everything())

		if err != nil || len(listed) != 1 || listed[0].Name != "good" {
			t.Errorf("got %v and the error %v, want only the decodable Widget", listed, err)
		}
	})
}

func TestListerWatcherOptsOutOfWatchList(t *testing.T) {
	if !watchlist.DoesClientNotSupportWatchListSemantics(&ListerWatcher{}) {
		t.Error("client-go would ask the ListerWatcher for initial events")
	}
}

func TestListerWatcherReturnsErrorsThatARetryCannotFix(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		lw, ctx := newWidgetListerWatcher(t, server), testapi.LogToTest(t.Context(), t)
		if _, err := lw.ListWithContext(ctx, metav1.ListOptions{LabelSelector: "a=b"}); err == nil {
			t.Error("got no error for a selector in ListOptions, want an error instead of unselected objects")
		}

		server.intercept(respondWith(http.StatusForbidden, "", listRequest))
		ctx, cancel := context.WithTimeout(ctx, listTimeout)
		defer cancel()
		if _, err := lw.ListWithContext(ctx, metav1.ListOptions{}); !apierrors.IsForbidden(err) {
			t.Errorf("got the error %v, want Forbidden", err)
		}
		server.wantRequests(listRequest, 1)
	})
}

// client-go promises a transform that nobody else uses the object yet.
func TestTransformOfClientGoNeverGetsAnObjectTwice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		unchanged := widget("unchanged", "u", 1, validSpec)
		server := newFakeServer(t, firstThen(
			widgetList(10, unchanged, widget("breaks", "v", 2, validSpec)),
			widgetList(11, unchanged, widget("breaks", "v", 11, invalidSpec))))
		i := cache.NewSharedIndexInformer(newWidgetListerWatcher(t, server), &Widget{}, 0, nil)
		transformed := map[any]bool{}
		err := i.SetTransform(func(o any) (any, error) {
			transformed[o] = true
			return o, nil
		})
		if err != nil {
			t.Fatal(err)
		}
		go i.RunWithContext(testapi.LogToTest(t.Context(), t))

		server.expireWatch()
		server.send(event("DELETED", widget("breaks", "v", 12, invalidSpec)))

		if len(transformed) != 5 {
			t.Errorf("got %d different objects, want 5: two from each list, and one from the deletion",
				len(transformed))
		}
	})
}

func TestSkippedEventAdvancesAReflectorOfUnstructuredObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		lw, err := NewListerWatcher[*unstructured.Unstructured](server.config(), widgets,
			ListerWatcherOptions{Transform: func(Object) { panic("bug") }})
		if err != nil {
			t.Fatal(err)
		}
		example := &unstructured.Unstructured{}
		example.SetGroupVersionKind(widgets.GroupVersion().WithKind("Widget"))
		reflector := cache.NewReflector(lw, example, cache.NewStore(cache.MetaNamespaceKeyFunc), 0)
		go reflector.RunWithContext(testapi.LogToTest(t.Context(), t))

		server.send(event("ADDED", widget("a", "u", 11, validSpec)))

		if got := reflector.LastSyncResourceVersion(); got != "11" {
			t.Errorf("got the Reflector at resourceVersion %s, want 11", got)
		}
	})
}

// Nothing reads the watch in this test, so the repaired object has not reached any store.
func TestRepairedObjectExistsBeforeItIsDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u", 1, invalidSpec))))
		lw := newWidgetListerWatcher(t, server)
		if _, err := lw.List(metav1.ListOptions{}); err != nil {
			t.Fatal(err)
		}
		w, err := lw.Watch(metav1.ListOptions{ResourceVersion: "10"})
		if err != nil {
			t.Fatal(err)
		}
		defer w.Stop() // synctest fails the test if the unread event leaves a goroutine behind

		server.send(event("MODIFIED", widget("a", "u", 11, validSpec)))

		if exists, undecodable := lw.Exists(key("a")), lw.Undecodable(); !exists || len(undecodable) > 0 {
			t.Errorf("got Exists = %t and the undecodable objects %v, want true and none", exists, undecodable)
		}
	})
}

// A watch without a resourceVersion starts with all existing objects.
func TestEachWatchWithoutAVersionDeliversExistingObjects(t *testing.T) {
	for _, version := range []string{"", "0"} {
		testapi.RunInBubble(t, "version="+version, func(t *testing.T) {
			server := newFakeServer(t, nil)
			lw, err := NewListerWatcher[*Widget](server.config(), widgets, ListerWatcherOptions{})
			if err != nil {
				t.Fatal(err)
			}
			for n := range 2 {
				w, err := lw.WatchWithContext(t.Context(), metav1.ListOptions{ResourceVersion: version})
				if err != nil {
					t.Fatal(err)
				}
				server.send(event("ADDED", widget("a", "u", 9, "{}")))
				select {
				case <-w.ResultChan():
				case <-time.After(time.Minute):
					t.Errorf("watch %d: got no event, want the existing object", n)
				}
				w.Stop()
				synctest.Wait()
			}
		})
	}
}
