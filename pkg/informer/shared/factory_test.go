package shared

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestActivateConfirmsOnlyStartedCachesAndOnlyOnce(t *testing.T) {
	for name, test := range map[string]struct {
		wasStandby bool
		wantLists  int32
	}{
		"elected before Start": {wantLists: 1},
		"elected after Start":  {wasStandby: true, wantLists: 2},
	} {
		runInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(widgetList(10, widget("a", "u", 9)))
			isLeader := !test.wasStandby
			f := NewFactory(server.config(), FactoryOptions{IsLeader: func() bool { return isLeader }})
			widgets, _ := requestWidgets(t, f)
			events := recordAdds(t, widgets)
			if test.wasStandby && f.Activate() { // must not use up the confirmation
				t.Error("Activate returns true in a standby, want false")
			}
			f.Start(logToTest(t.Context(), t))
			synctest.Wait()
			isLeader = true

			for call := range 2 {
				f.Activate()
				f.Start(logToTest(t.Context(), t))
				time.Sleep(time.Second)

				if got := server.lists.Load(); got != test.wantLists {
					t.Errorf("after call %d: got %d lists, want %d", call+1, got, test.wantLists)
				}
				if err := informer.SyncError("n", f.Informers()...); err != nil {
					t.Errorf("after call %d: got the SyncError %q, want none", call+1, err)
				}
			}
			events.want("a initial=true")
		})
	}
}

func TestCheckConsistencyChecksEachInformer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(widgetList(10))
		f := runningFactory(t, server, FactoryOptions{Namespaces: []string{"a", "b"}})
		requestWidgets(t, f)
		time.Sleep(time.Second)
		before := server.lists.Load()

		f.CheckConsistency()
		time.Sleep(time.Second)

		if got := server.lists.Load() - before; got != 2 {
			t.Errorf("got %d lists, want one for each of the 2 informers", got)
		}
	})
}

func TestFactoriesOfAScopeAreListedOnceEach(t *testing.T) {
	own, east := NewFactory(&rest.Config{}, FactoryOptions{}), NewFactory(&rest.Config{}, FactoryOptions{Cluster: "east"})
	scope := own.NewScope(t.Context())
	inEast := scope.In(east)
	if got := scope.Factories(); !slices.Equal(got, []*Factory{own}) {
		t.Errorf("without informers: got the factories %v, want only %p", got, own)
	}

	Namespaced[*Widget](inEast, widgetResource, Options{})
	Namespaced[*Widget](inEast, widgetResource, Options{LabelSelector: "a"})
	Namespaced[*Widget](scope, widgetResource, Options{})

	if got := scope.Factories(); !slices.Equal(got, []*Factory{own, east}) {
		t.Errorf("got the factories %v, want %p and %p", got, own, east)
	}
}
