package informer

import (
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// countTransforms is a Transform that adds an "x" to the annotation "transforms".
func countTransforms(o Object) {
	o.SetAnnotations(map[string]string{"transforms": o.GetAnnotations()["transforms"] + "x"})
}

func TestTransformRunsOnceBeforeAnObjectIsCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, firstThen(
			widgetList(10, widget("a", "u", 9, validSpec)),
			widgetList(100, widget("a", "u", 99, invalidSpec)),
		))
		var i testInformer[*Widget]
		i = newTestInformer[*Widget](t, server.config(), widgets, Options{Transform: func(o Object) {
			if slices.Contains(i.GetStore().List(), any(o)) {
				t.Errorf("got a Transform of version %s while readers can see it, want it before",
					o.GetResourceVersion())
			}
			countTransforms(o)
		}})
		wantTransformedOnce := func(after string) {
			t.Helper()
			cached := i.GetStore().List() // has the last good version
			if len(cached) != 1 {
				t.Fatalf("after %s: got %d objects, want 1", after, len(cached))
			}
			if got := len(cached[0].(*Widget).Annotations["transforms"]); got != 1 {
				t.Errorf("after %s: got %d transforms, want 1", after, got)
			}
		}

		i.start()
		wantTransformedOnce("the list")
		server.send(event("MODIFIED", widget("a", "u", 11, validSpec)))
		wantTransformedOnce("an update")
		server.send(event("MODIFIED", widget("a", "u", 12, invalidSpec)))
		wantTransformedOnce("an undecodable update")
		server.expireWatch()
		i.wantObject("a", "undecodable version 99")
		wantTransformedOnce("a relist")
	})
}

// The events arrive at once, so the store lags behind the decoder.
func TestDeletionOfUndecodableObjectHasTheLastGoodVersion(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		i := startWidgetInformer(t, server.config(), Options{Transform: countTransforms})
		deletions := &testapi.Recorder{T: t}
		i.addHandler(cache.TypedResourceEventHandlerFuncs[*Widget]{DeleteFunc: func(o cache.DeletedObject[*Widget]) {
			last := o.OptionalObj
			deletions.Record(fmt.Sprintf("version %s, %d transform", last.ResourceVersion, len(last.Annotations["transforms"])))
		}})

		var burst strings.Builder
		var want []string
		for n := range 50 {
			version := 11 + 3*n
			burst.WriteString(event("ADDED", widget("a", "u", version, validSpec)))
			burst.WriteString(event("MODIFIED", widget("a", "u", version+1, invalidSpec)))
			burst.WriteString(event("DELETED", widget("a", "u", version+2, invalidSpec)))
			want = append(want, fmt.Sprintf("version %d, 1 transform", version))
		}
		server.send(burst.String())
		deletions.Want(want...)
	})
}

// An object alternates between decodable and undecodable while a reader races with the informer.
func TestGetNeverMissesAnObjectOrGoesBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u", 9, invalidSpec))))
		i := startWidgetInformer(t, server.config(), Options{})
		const lastVersion = 500
		var burst strings.Builder
		for version := 11; version < lastVersion; version += 2 {
			burst.WriteString(event("MODIFIED", widget("a", "u", version, validSpec)))
			burst.WriteString(event("MODIFIED", widget("a", "u", version+1, invalidSpec)))
		}

		server.frames <- burst.String() // unlike send, this does not wait for the informer
		newest := 0
		for reads := 0; newest < lastVersion && reads < 100_000; reads++ {
			version, err := cachedVersion(i, "a")
			if err != nil || version < newest {
				t.Fatalf("Get: got version %d and the error %v, want version %d or newer", version, err, newest)
			}
			newest = version
			runtime.Gosched()
		}
		synctest.Wait()
		i.wantObject("a", fmt.Sprint("undecodable version ", lastVersion))
	})
}

// A proxy may respond to a watch with 200 and a Status.
func TestStatusInPlaceOfAnEventIsNotCached(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		i := startWidgetInformer(t, server.config(), Options{NotifyUndecodable: true})
		events := i.recordEvents()

		server.send(`{"kind":"Status","apiVersion":"v1","metadata":{},"status":"Failure","message":"no","code":403}` + "\n")
		i.wantResourceVersion("10")
		events.Want()
	})
}

func TestTruncatedEventArrivesWithTheNextWatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		i := startWidgetInformer(t, server.config(), Options{})
		advance(time.Second) // the Reflector relists after a shorter watch without events

		whole := event("ADDED", widget("a", "u", 11, validSpec))
		server.send(whole[:len(whole)/2], endOfWatch)
		i.wantObject("a", notFound)
		server.send(whole)
		i.wantObject("a", "version 11")
		server.wantRequests(listRequest, 1)
	})
}

// The decoder may still read an event after the Reflector has left the watch. The race detector checks that too.
func TestEventAfterExpiryDoesNotDisturbTheRelist(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, firstThen(
			widgetList(10, widget("a", "u", 9, validSpec)),
			widgetList(100, widget("a", "u", 99, invalidSpec)),
		))
		i := startWidgetInformer(t, server.config(), Options{})

		server.frames <- expiredEvent + event("ADDED", widget("b", "v", 11, validSpec))
		advance(firstBackoff)
		i.wantResourceVersion("100")
		i.wantObject("a", "undecodable version 99")
		i.wantObject("b", notFound)
	})
}

// The object "defaulted" changes without a new resourceVersion, as when its CRD gets a new default.
func TestRelistReusesUnchangedObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, firstThen(
			widgetList(11, widget("same", "s", 8, validSpec), widget("defaulted", "d", 9, `{}`)),
			widgetList(12, widget("same", "s", 8, validSpec), widget("defaulted", "d", 9, `{"deep":"default"}`)),
		))
		i := startWidgetInformer(t, server.config(), Options{})
		before := i.mustGet("same")

		server.expireWatch()
		i.wantResourceVersion("12")
		if got := i.mustGet("same"); got != before {
			t.Errorf("got the unchanged object at %p, want the cached one at %p", got, before)
		}
		if got := i.mustGet("defaulted").Spec.Deep; got != "default" {
			t.Errorf("got %q in the defaulted field, want %q", got, "default")
		}
	})
}
