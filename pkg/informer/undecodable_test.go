package informer

import (
	"errors"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestUndecodableObjectHoldsUpOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("bad", "b", 8, invalidSpec), widget("good", "g", 9, validSpec))))
		i := startWidgetInformer(t, server.config(), Options{})
		events := i.recordEvents()
		i.wantSynced()
		i.wantObject("good", "version 9")
		events.Want("add good")

		server.send(event("MODIFIED", widget("bad", "b", 11, invalidSpec)), event("MODIFIED", widget("good", "g", 12, validSpec)))
		i.wantObject("good", "version 12")
		events.Want("update good")
		server.wantRequests(watchRequest, 1)
		i.wantStatusError("")

		got := slices.Collect(maps.Keys(i.Status().Undecodable))
		if want := []cache.ObjectName{key("bad")}; !slices.Equal(got, want) {
			t.Errorf("got the undecodable objects %v in the status, want %v", got, want)
		}
		_, err := i.get("bad")
		undecodable, ok := errors.AsType[*UndecodableError](err)
		if !ok {
			t.Fatalf("Get: got the error %v, want an UndecodableError", err)
		}
		const wantFix = `kubectl patch widgets bad --namespace=n --type=json ` +
			`-p '[{"op":"replace","path":"/spec/timeout","value":"<value>"}]'`
		if got := undecodable.Fix("widgets"); got != wantFix {
			t.Errorf("got the command %s, want %s", got, wantFix)
		}
	})
}

// When an undecodable object is fixed, Get never returns the last good version in between. Get
// returns the fixed object by the time an event handler receives it.
func TestGetGoesFromUndecodableStraightToFixed(t *testing.T) {
	const fixedSpec = `{"timeout":"7s"}`
	for name, c := range map[string]struct {
		frame, relist, want string
	}{
		"by the watch": {
			frame: event("MODIFIED", widget("a", "u", 12, fixedSpec)),
			want:  "version 12",
		},
		"by a relist": {
			frame:  expiredEvent,
			relist: widgetList(12, widget("a", "u", 12, fixedSpec)),
			want:   "version 12",
		},
		"by a restore of etcd": {
			frame:  expiredEvent,
			relist: widgetList(3, widget("a", "u", 3, fixedSpec)),
			want:   "version 3",
		},
	} {
		testapi.RunInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, firstThen(widgetList(10, widget("a", "u", 9, validSpec)), c.relist))
			i := newTestInformer[*Widget](t, server.config(), widgets, Options{})
			reads := &testapi.Recorder{T: t}
			// client-go's own transform runs after the decoder, and before the store is updated.
			err := i.sharedIndexInformer.SetTransform(func(o any) (any, error) {
				if i.HasSynced() {
					reads.Record("before the store: " + i.describe("a"))
				}
				return o, nil
			})
			if err != nil {
				t.Fatal(err)
			}
			i.addHandler(cache.TypedResourceEventHandlerFuncs[*Widget]{
				UpdateFunc: func(_, _ *Widget) { reads.Record("in the handler: " + i.describe("a")) },
			})
			i.start()

			server.send(event("MODIFIED", widget("a", "u", 11, invalidSpec)))
			reads.Want("before the store: version 9", "in the handler: undecodable version 11")
			server.send(c.frame)
			advance(firstBackoff)
			reads.Want("before the store: undecodable version 11", "in the handler: "+c.want)
			if got := i.Status().Undecodable; len(got) > 0 {
				t.Errorf("got the undecodable objects %v in the status, want none", got)
			}
		})
	}
}

func TestRelistReportsDeletionOfUndecodableObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, firstThen(widgetList(10, widget("a", "u", 9, invalidSpec)), widgetList(20)))
		i := startWidgetInformer(t, server.config(), Options{NotifyUndecodable: true})
		events := i.recordEvents()
		events.Want("add a")

		server.expireWatch()
		events.Want("delete a")
		i.wantObject("a", notFound)
	})
}

func TestLastGoodVersionDoesNotPassToARecreatedObject(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u1", 9, validSpec))))
		i := startWidgetInformer(t, server.config(), Options{})
		events := &testapi.Recorder{T: t}
		i.addHandler(cache.TypedResourceEventHandlerFuncs[*Widget]{
			AddFunc:    func(o *Widget) { events.Record("add " + string(o.UID)) },
			UpdateFunc: func(_, o *Widget) { events.Record("update " + string(o.UID)) },
			DeleteFunc: func(o cache.DeletedObject[*Widget]) { events.Record("delete " + string(o.OptionalObj.UID)) },
		})
		events.Want("add u1")

		server.send(event("MODIFIED", widget("a", "u1", 11, invalidSpec)))
		events.Want("update u1")
		server.send(event("DELETED", widget("a", "u1", 12, invalidSpec)))
		events.Want("delete u1")

		server.send(event("ADDED", widget("a", "u2", 13, invalidSpec)))
		events.Want()
		server.send(event("MODIFIED", widget("a", "u2", 14, validSpec)))
		events.Want("add u2")
		server.send(event("MODIFIED", widget("a", "u2", 15, invalidSpec)))
		events.Want("update u2")

		server.send(event("ADDED", widget("a", "u3", 17, invalidSpec))) // the deletion of u2 was lost
		events.Want("delete u2")
		server.send(event("MODIFIED", widget("a", "u3", 18, validSpec)))
		events.Want("add u3")
	})
}
