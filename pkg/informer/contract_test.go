package informer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/features"
	featurestesting "k8s.io/client-go/features/testing"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// The tests in this file run the same code on client-go's SharedIndexInformer and Indexer, and on
// ours. Each difference that they assert is described in docs/reference/informer.md or in the package comment.

// results holds what each setup must observe. An empty field means the same as the field before it.
type results struct{ clientGo, ours, withWrites string }

func compareSetups(t *testing.T, want results, observe func(*contractFixture) string) {
	for setup, want := range map[string]string{
		clientGo:         want.clientGo,
		ourListerWatcher: want.clientGo,
		ours:             cmp.Or(want.ours, want.clientGo),
		oursWithWrites:   cmp.Or(want.withWrites, want.ours, want.clientGo),
	} {
		testapi.RunInBubble(t, setup, func(t *testing.T) {
			if got := observe(newContractFixture(t, setup)); got != want {
				t.Errorf("got  %s\nwant %s", got, want)
			}
		})
	}
}

func TestContractLifecycle(t *testing.T) {
	want := results{clientGo: `
created: synced=[false false false false] stopped=false versions=["" ""] configurable=[true true]
running: synced=[true true true true] stopped=false versions=["1" "1"] configurable=[false false]
stopped: synced=[true true true true] stopped=true versions=["1" "1"] configurable=[false false]
handler rejected: true`}
	compareSetups(t, want, func(f *contractFixture) (observed string) {
		handler, err := f.AddEventHandler(cache.ResourceEventHandlerFuncs{})
		f.must(err)
		observe := func(when string) {
			synced := []bool{
				f.HasSynced(), cache.IsDone(f.HasSyncedChecker()), handler.HasSynced(), cache.IsDone(handler.HasSyncedChecker()),
			}
			versions := []string{f.LastSyncResourceVersion(), f.GetStore().LastStoreSyncResourceVersion()}
			configurable := []bool{f.SetTransform(nil) == nil, f.SetWatchErrorHandler(func(*cache.Reflector, error) {}) == nil}
			observed += fmt.Sprintf("\n%s: synced=%v stopped=%v versions=%q configurable=%v",
				when, synced, f.IsStopped(), versions, configurable)
		}
		observe("created")
		f.start()
		f.RunWithContext(f.ctx) // a second call returns at once
		observe("running")
		f.must(cache.ShutDownEventHandler(f, handler))
		f.must(f.RemoveEventHandler(handler))
		f.stop()
		advance(time.Second)
		observe("stopped")
		_, err = f.AddEventHandler(cache.ResourceEventHandlerFuncs{})
		return observed + fmt.Sprint("\nhandler rejected: ", err != nil)
	})
}

func TestContractEventsResyncAndRelist(t *testing.T) {
	want := results{clientGo: `
without resync: add b, add c, delete c, initial a, tombstone a, update b
with resync: add b, add c, delete c, initial a, tombstone a, update a, update b, update b
added late: initial a, initial b, tombstone a, update b`}
	compareSetups(t, want, func(f *contractFixture) string {
		withoutResync, withResync := f.record(0), f.record(100*time.Second) // longer than one of our watches
		f.start()
		f.update("b")
		f.update("c")
		f.must(f.client.Delete(f.ctx, "c", metav1.DeleteOptions{}))
		advance(150 * time.Second)
		late := f.record(0)
		f.server.write(change{name: "a", isDeleted: true, isLost: true})
		f.server.write(change{name: "b", isLost: true})
		f.relist()
		return fmt.Sprintf("\nwithout resync: %s\nwith resync: %s\nadded late: %s", withoutResync(), withResync(), late())
	})
}

func byName(o any) ([]string, error) {
	name := o.(metav1.Object).GetName()
	if name == "" {
		return nil, errors.New("no name")
	}
	return []string{name}, nil
}

func TestContractIndexer(t *testing.T) {
	want := results{clientGo: `
AddIndexers twice: indexer conflict: map[name:{}]
GetIndexers: [name namespace]
IndexKeys: [n/a n/b n/c n/d n/e n/f] <nil>
IndexKeys of a missing index: [] Index with name missing does not exist
ByIndex: 1 <nil>
Index: 1 <nil>
Index with an invalid query: 0 no name
ListIndexFuncValues: [a b c d e f]
Get of a tombstone: true <nil>
Get in a namespace that is not watched: not found
after Replace, Add and Delete: [n/y]`}
	compareSetups(t, want, func(f *contractFixture) (observed string) {
		for _, name := range []string{"f", "c", "e", "b", "d"} {
			f.server.write(change{name: name})
		}
		f.start()
		x := f.GetIndexer()
		observe := func(call string, result any) { observed += fmt.Sprintf("\n%s: %v", call, result) }
		count := func(items []any, err error) string { return fmt.Sprint(len(items), err) }

		f.must(x.AddIndexers(cache.Indexers{"name": byName}))
		observe("AddIndexers twice", x.AddIndexers(cache.Indexers{"name": byName}))
		observe("GetIndexers", slices.Sorted(maps.Keys(x.GetIndexers())))
		observe("IndexKeys", fmt.Sprint(x.IndexKeys(cache.NamespaceIndex, "n")))
		observe("IndexKeys of a missing index", fmt.Sprint(x.IndexKeys("missing", "")))
		observe("ByIndex", count(x.ByIndex("name", "a")))
		observe("Index", count(x.Index("name", unstructuredWidget("a"))))
		observe("Index with an invalid query", count(x.Index("name", unstructuredWidget(""))))
		observe("ListIndexFuncValues", sorted(x.ListIndexFuncValues("name")))
		_, found, err := x.Get(cache.DeletedFinalStateUnknown{Key: "n/a"})
		observe("Get of a tombstone", fmt.Sprint(found, err))
		observe("Get in a namespace that is not watched", f.get("other/a"))
		f.must(x.Replace([]any{unstructuredWidget("x")}, "9"))
		f.must(x.Add(unstructuredWidget("y")))
		f.must(x.Delete(cache.ExplicitKey("n/x")))
		observe("after Replace, Add and Delete", x.ListKeys())
		return observed
	})
}

func TestContractMutationCache(t *testing.T) {
	compareSetups(t, results{clientGo: "2 <nil>"}, func(f *contractFixture) string {
		f.start()
		f.freezeWatch()
		mutations := cache.NewIntegerResourceVersionMutationCache(klog.FromContext(f.ctx), f.GetStore(), f.GetIndexer(), time.Minute, true)
		mutations.Mutation(f.update("b"))
		items, err := mutations.ByIndex(cache.NamespaceIndex, "n")
		return fmt.Sprint(len(items), err)
	})
}

// An event handler for children looks up the owner, and drops the event after any error.
func TestContractGetAfterAFailedWrite(t *testing.T) {
	compareSetups(t, results{clientGo: "version 1"}, func(f *contractFixture) string {
		f.start()
		f.server.intercept(respondWith(http.StatusServiceUnavailable, "", writeRequest, listRequest))
		if _, err := f.client.Update(f.ctx, unstructuredWidget("a"), metav1.UpdateOptions{}); err == nil {
			f.t.Fatal("got no error from the write, want a 503")
		}
		return f.get("n/a")
	})
}

func TestContractRecreationUnderATransformThatDropsTheUID(t *testing.T) {
	compareSetups(t, results{clientGo: "version 3"}, func(f *contractFixture) string {
		f.must(f.SetTransform(func(item any) (any, error) {
			o := item.(*unstructured.Unstructured).DeepCopy()
			o.SetUID("")
			return o, nil
		}))
		f.start()
		f.must(f.client.Delete(f.ctx, "a", metav1.DeleteOptions{}))
		f.server.write(change{name: "a", uid: "second"})
		advance(time.Second)
		return f.get("n/a")
	})
}

// The following tests assert the differences of every Informer.

func TestContractCheckerNames(t *testing.T) {
	const prefix = "SharedIndexInformer *unstructured.Unstructured + event handler "
	want := results{
		clientGo: prefix + "github.com/steadwatch/steadwatch/pkg/informer.TestContractCheckerNames.func1",
		ours:     prefix + "cache.ResourceEventHandlerFuncs",
	}
	compareSetups(t, want, func(f *contractFixture) string {
		handler, err := f.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(any) {}})
		f.must(err)
		return handler.HasSyncedChecker().Name()
	})
}

func TestContractGetBeforeTheFirstList(t *testing.T) {
	want := results{clientGo: notFound, ours: "error: the cache of widgets.example.com has not synced: not listed yet"}
	compareSetups(t, want, func(f *contractFixture) string {
		f.server.inject(busyFaults{listDuration: time.Minute})
		f.start()
		return f.get("n/a")
	})
}

func TestContractAfterTheStop(t *testing.T) {
	want := results{
		clientGo: "Get: version 1, index rejected: true",
		ours:     "Get: error: the cache of widgets.example.com has not synced: the informer has stopped, index rejected: false",
	}
	compareSetups(t, want, func(f *contractFixture) string {
		f.start()
		f.stop()
		advance(time.Second)
		return fmt.Sprintf("Get: %s, index rejected: %v", f.get("n/a"), f.AddIndexers(cache.Indexers{"name": byName}) != nil)
	})
}

func TestContractIndexFunctionFails(t *testing.T) {
	compareSetups(t, results{clientGo: "panics: true", ours: "panics: false"}, func(f *contractFixture) string {
		f.must(f.AddIndexers(cache.Indexers{"name": byName}))
		return fmt.Sprint("panics: ", recoverPanic(func() error { return f.GetStore().Add(unstructuredWidget("")) }) != nil)
	})
}

func TestContractTransformDropsTheResourceVersion(t *testing.T) {
	compareSetups(t, results{clientGo: "version ", ours: "version 1"}, func(f *contractFixture) string {
		f.must(f.SetTransform(func(any) (any, error) { return unstructuredWidget("a"), nil }))
		f.start()
		return f.get("n/a")
	})
}

func TestContractTransformReturnsNoRuntimeObject(t *testing.T) {
	want := results{
		clientGo: "version 1",
		ours: "the object is undecodable: transform: " +
			"the result is a *v1.ObjectMeta, but must implement runtime.Object and metav1.Object; " +
			"correct the transform function of the controller's informer for widgets",
	}
	compareSetups(t, want, func(f *contractFixture) string {
		f.must(f.SetTransform(func(o any) (any, error) { return new(Identity(o.(metav1.Object))), nil }))
		f.start()
		_, _, err := f.GetStore().GetByKey("n/a")
		if u, ok := errors.AsType[*UndecodableError](err); ok {
			return u.Error() + "; " + u.Fix("widgets")
		}
		return f.get("n/a")
	})
}

// The following tests assert the differences that read-your-writes adds.

func TestContractWritesBeforeTheirEvents(t *testing.T) {
	want := results{
		clientGo:   "deleted: version 1, created: not found, index values: [a]",
		withWrites: "deleted: terminating, created: version 3, index values: [a]",
	}
	compareSetups(t, want, func(f *contractFixture) string {
		f.must(f.AddIndexers(cache.Indexers{"name": byName}))
		f.start()
		f.freezeWatch()
		f.must(f.client.Delete(f.ctx, "a", metav1.DeleteOptions{}))
		f.update("b")
		return fmt.Sprintf("deleted: %s, created: %s, index values: %v",
			f.get("n/a"), f.get("n/b"), f.GetIndexer().ListIndexFuncValues("name"))
	})
}

func TestContractLostResponse(t *testing.T) {
	compareSetups(t, results{clientGo: "version 1", withWrites: "version 2"}, func(f *contractFixture) string {
		f.start()
		f.freezeWatch()
		f.server.intercept(func(w http.ResponseWriter, r *http.Request) bool {
			f.serve(w, r)
			if kindOf(r) == writeRequest {
				<-r.Context().Done() // the response is still in the buffer
			}
			return true
		})
		ctx, cancel := context.WithTimeout(f.ctx, time.Second)
		defer cancel()
		if _, err := f.client.Update(ctx, unstructuredWidget("a"), metav1.UpdateOptions{}); err == nil {
			f.t.Fatal("got no error from the write, want a timeout")
		}
		return f.get("n/a")
	})
}

// The goroutine that writes calls the transform too, so the calls can overlap with the informer's.
func TestContractTransformIsCalledForAWrite(t *testing.T) {
	compareSetups(t, results{clientGo: "1 calls", withWrites: "2 calls"}, func(f *contractFixture) string {
		var calls atomic.Int32
		f.must(f.SetTransform(func(o any) (any, error) {
			calls.Add(1)
			return o, nil
		}))
		f.start()
		f.freezeWatch()
		f.update("a")
		return fmt.Sprint(calls.Load(), " calls")
	})
}

// Some controllers put the response to a write into the informer's store.
func TestContractUpdateOfTheStore(t *testing.T) {
	want := results{clientGo: "not found, then not found", withWrites: "version 2, then not found"}
	compareSetups(t, want, func(f *contractFixture) string {
		f.start()
		f.freezeWatch()
		f.update("b")
		before := f.get("n/b")
		f.must(f.GetStore().Update(f.update("a")))
		return before + ", then " + f.get("n/b")
	})
}

func TestContractObjectThatNoWatchHasDelivered(t *testing.T) {
	want := results{clientGo: "initial a, update a", withWrites: "delete b, initial a, update a"}
	compareSetups(t, want, func(f *contractFixture) string {
		calls := f.record(0)
		f.start()
		f.freezeWatch()
		f.update("b")
		f.server.write(change{name: "b", isDeleted: true})
		f.relist()
		return calls()
	})
}

func TestReadYourWritesIsRefusedWithoutAtomicFIFO(t *testing.T) {
	featurestesting.SetFeatureDuringTest(t, features.AtomicFIFO, false)
	defer func() {
		if got := fmt.Sprint(recover()); !strings.Contains(got, "unset KUBE_FEATURE_AtomicFIFO") {
			t.Errorf("got the panic %s, want one that names the feature gate", got)
		}
	}()
	(&Monitor{}).ReadYourWrites(&rest.Config{})
}

func TestReadYourWritesKeepsTheTLSConfigReachable(t *testing.T) {
	transport, err := rest.TransportFor((&Monitor{}).ReadYourWrites(&rest.Config{TLSClientConfig: rest.TLSClientConfig{ServerName: "a"}}))
	if err != nil {
		t.Fatal(err)
	}
	if got, err := utilnet.TLSClientConfig(transport); err != nil || got.ServerName != "a" {
		t.Errorf("got the TLS config %v and the error %v, want the server name a", got, err)
	}
}
