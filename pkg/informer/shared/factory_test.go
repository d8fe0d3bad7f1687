package shared

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestActivateConfirmsOnlyStartedCachesAndOnlyOnce(t *testing.T) {
	for name, test := range map[string]struct {
		wasStandby bool
		wantLists  int
	}{
		"elected before Start": {wantLists: 1},
		"elected after Start":  {wasStandby: true, wantLists: 2},
	} {
		testapi.RunInBubble(t, name, func(t *testing.T) {
			server := serverWith(t, "a")
			leader := &fakeLeader{}
			leader.Store(!test.wasStandby)
			f := NewFactory(testapi.Config(server), FactoryOptions{Leader: leader})
			widgets, _ := requestWidgets(t, f)
			events := recordAdds(t, widgets)
			if test.wasStandby && widgets.Scope().Activate() { // must not use up the confirmation
				t.Error("Activate returns true in a standby, want false")
			}
			f.Start(testapi.LogToTest(t.Context(), t))
			synctest.Wait()
			leader.Store(true)

			for call := range 2 {
				widgets.Scope().Activate()
				f.Start(testapi.LogToTest(t.Context(), t))
				time.Sleep(time.Second)

				if got := server.ServedLists(); got != test.wantLists {
					t.Errorf("after call %d: got %d lists, want %d", call+1, got, test.wantLists)
				}
				if err := informer.SyncError("n", f.informers()...); err != nil {
					t.Errorf("after call %d: got the SyncError %q, want none", call+1, err)
				}
			}
			events.Want("a initial=true")
		})
	}
}

func TestCheckConsistencyChecksEachInformer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := serverWith(t)
		f := runningFactory(t, server, FactoryOptions{Namespaces: []string{"a", "b"}})
		requestWidgets(t, f)
		time.Sleep(time.Second)
		before := server.ServedLists()

		f.CheckConsistency()
		time.Sleep(time.Second)

		if got := server.ServedLists() - before; got != 2 {
			t.Errorf("got %d lists, want one for each of the 2 informers", got)
		}
	})
}
