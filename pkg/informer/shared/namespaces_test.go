package shared

import (
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/tools/cache"
)

// The stacks of goroutines are the largest part of what a listed namespace costs.
func TestIdleNamespaceRunsOnlyTheGoroutinesOfClientGo(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var namespaces []string
		for n := range 100 {
			namespaces = append(namespaces, fmt.Sprint("team-", n))
		}
		before := runtime.NumGoroutine()
		f := runningFactory(t, serverWith(t), FactoryOptions{Namespaces: namespaces})
		widgets, _ := requestWidgets(t, f)
		recordAdds(t, widgets)
		time.Sleep(time.Second)
		for _, i := range widgets.Informers() {
			i.Confirm()
			i.CheckConsistency()
		}
		time.Sleep(time.Second)

		const clientGo, server = 6, 1
		if got := (runtime.NumGoroutine() - before) / len(namespaces); got > clientGo+server {
			t.Errorf("got %d goroutines for each namespace, want at most %d", got, clientGo+server)
		}
	})
}

func TestHandlerOfAnEmptyCacheGetsTheFirstObjectAsAChange(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := serverWith(t)
		widgets, _ := requestWidgets(t, runningFactory(t, server, FactoryOptions{}))
		events := recordAdds(t, widgets)
		time.Sleep(time.Second)
		if !widgets.Scope().HandlersHaveSynced() {
			t.Error("HandlersHaveSynced returns false for an empty list, want true")
		}

		server.Put(t, "widgets", widget("a"))

		events.Want("a initial=false")
		if !widgets.Scope().HandlersHaveSynced() {
			t.Error("HandlersHaveSynced returns false after the first object, want true")
		}
	})
}

func TestHandlerOfAnEmptyCacheGetsADeletionThatNoWatchDelivered(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := serverWith(t)
		f := runningFactory(t, server, FactoryOptions{})
		widgets, _ := requestWidgets(t, f)
		var deletions atomic.Int32
		widgets.AddEventHandler(cache.ResourceEventHandlerFuncs{DeleteFunc: func(any) { deletions.Add(1) }})
		time.Sleep(time.Second)
		server.Reject(isWatch) // silences the open watch
		create(t, f, "widgets", widget("a"))

		server.Delete("widgets", "n", "a")
		server.Reject(nil)
		server.ExpireWatches()
		time.Sleep(time.Minute)

		if got := deletions.Load(); got != 1 {
			t.Errorf("got %d deletions, want 1", got)
		}
	})
}
