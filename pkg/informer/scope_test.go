package informer

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
)

// runningFactory returns a Factory that runs until the test ends.
func runningFactory(t *testing.T, server *fakeServer, o FactoryOptions) *Factory {
	f := NewFactory(server.config(), o)
	f.Start(logToTest(t.Context(), t))
	return f
}

// requestWidgets requests Widgets from a new scope, and returns when the informers have got as far as they can.
func requestWidgets(t *testing.T, f *Factory) (_ *Shared[*Widget], endScope func()) {
	ctx, cancel := context.WithCancel(t.Context())
	shared := Namespaced[*Widget](f.NewScope(ctx), widgets, Options{})
	synctest.Wait()
	return shared, func() {
		cancel()
		synctest.Wait()
	}
}

func recordAdds(t *testing.T, shared *Shared[*Widget]) *recorder {
	events := &recorder{t: t}
	shared.AddEventHandler(cache.ResourceEventHandlerDetailedFuncs{AddFunc: func(o any, isInInitialList bool) {
		events.record(fmt.Sprint(o.(*Widget).Name, " initial=", isInInitialList))
	}})
	return events
}

func wantFailingListers(t *testing.T, shared *Shared[*Widget], want string) {
	t.Helper()
	_, getErr := shared.Get(key("a"))
	_, listErr := shared.List(metav1.NamespaceAll, nil)
	_, indexErr := shared.GetIndexer().ByIndex(cache.NamespaceIndex, "n")
	for method, err := range map[string]error{"Get": getErr, "List": listErr, "ByIndex": indexErr} {
		if err == nil || apierrors.IsNotFound(err) || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got the error %v, want one with %q that is not NotFound", method, err, want)
		}
	}
}

func TestInformerRunsWhileAScopeUsesIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec))))
		f := runningFactory(t, server, FactoryOptions{})
		first, endFirst := requestWidgets(t, f)
		second, endSecond := requestWidgets(t, f)
		firstEvents, secondEvents := recordAdds(t, first), recordAdds(t, second)
		firstEvents.want("a initial=true")
		secondEvents.want("a initial=true")

		endFirst()
		server.send(event("ADDED", widget("b", "v", 11, validSpec)))
		firstEvents.want()
		secondEvents.want("b initial=false")
		wantFailingListers(t, first, "has stopped")
		server.wantRequests(listRequest, 1)

		endSecond()
		wantFailingListers(t, second, "has stopped")
		advance(time.Second) // for the server to notice
		cached := second.Informers()[0].Items()
		got := []int{len(f.Informers()), len(f.Monitor().Informers()), len(cached), int(server.openConnections.Load())}
		if diff := cmp.Diff([]int{0, 0, 0, 0}, got); diff != "" {
			t.Errorf("informers, running ones, cached objects and connections (-want +got):\n%s", diff)
		}

		third, _ := requestWidgets(t, f)
		if _, err := third.Get(key("a")); err != nil {
			t.Errorf("after a new request: got the error %q, want a live informer", err)
		}
	})
}

func TestRequestsWorkTheSameBeforeAndAfterStart(t *testing.T) {
	for _, startFirst := range []bool{false, true} {
		runInBubble(t, fmt.Sprint("start first: ", startFirst), func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec))))
			f := NewFactory(server.config(), FactoryOptions{})
			if startFirst {
				f.Start(logToTest(t.Context(), t))
			}
			_, endUnused := requestWidgets(t, f)
			endUnused()
			shared, _ := requestWidgets(t, f)
			byUID := func(w *Widget) ([]string, error) { return []string{string(w.UID)}, nil }
			shared.AddTypedIndexers(cache.TypedIndexers[*Widget]{"uid": byUID})
			events := recordAdds(t, shared)

			f.Start(logToTest(t.Context(), t))

			events.want("a initial=true")
			if got, err := shared.GetIndexer().IndexKeys("uid", "u"); !slices.Equal(got, []string{"n/a"}) {
				t.Errorf("got %q and the error %v from the index, want n/a", got, err)
			}
		})
	}
}

func TestRepeatedRequestAddsNothing(t *testing.T) {
	scope := NewFactory(&rest.Config{}, FactoryOptions{}).NewScope(t.Context())

	for range 3 {
		Namespaced[*Widget](scope, widgets, Options{LabelSelector: "a"})
	}

	if got := len(scope.Informers()); got != 1 {
		t.Errorf("got %d informers, want 1", got)
	}
}

func TestListersFailAfterShutdown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runningFactory(t, newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec)))), FactoryOptions{})
		earlier, _ := requestWidgets(t, f)

		f.Shutdown()
		later := Namespaced[*Widget](f.NewScope(t.Context()), widgets, Options{LabelSelector: "later"})

		wantFailingListers(t, earlier, "has stopped")
		wantFailingListers(t, later, "has stopped")
	})
}

// A failure shows as a timeout, because a goroutine that waits for a mutex keeps synctest.Wait from returning.
func TestScopeEndsWhileShutdownWaitsForAHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runningFactory(t, newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec)))), FactoryOptions{})
		shared, endScope := requestWidgets(t, f)
		shared.AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(any) { <-t.Context().Done() }})
		synctest.Wait()
		go f.Shutdown()
		synctest.Wait()

		endScope()

		if got := f.Informers(); len(got) != 0 {
			t.Errorf("got the informers %v, want none", got)
		}
	})
}

func TestInvalidRequestAffectsOnlyItself(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runningFactory(t, newFakeServer(t, always(widgetList(10))), FactoryOptions{})
		valid, _ := requestWidgets(t, f)
		scope := f.NewScope(t.Context())

		invalid := Namespaced[*Widget](scope, widgets, Options{LabelSelector: "a in"})
		noValues := cache.TypedIndexers[*Widget]{"twice": func(*Widget) ([]string, error) { return nil, nil }}
		invalid.AddTypedIndexers(noValues)
		invalid.AddTypedIndexers(noValues)

		wantFailingListers(t, invalid, "informer for widgets.example.com: unable to parse")
		for _, want := range []string{"unable to parse", `there already is an index "twice"`} {
			if err := scope.Err(); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got the error %v for the scope, want one with %q", err, want)
			}
		}
		if err := valid.Scope().Err(); err != nil || len(f.Monitor().Informers()) != 1 {
			t.Errorf("got the error %v and %d running informers, want none and 1", err, len(f.Monitor().Informers()))
		}
	})
}

func TestStatusOfAnInvalidRequestHasItsError(t *testing.T) {
	for want, o := range map[string]Options{
		"unable to parse":      {LabelSelector: "a in"},
		"must not be negative": {IdleTimeout: -time.Second},
	} {
		scope := NewFactory(&rest.Config{}, FactoryOptions{}).NewScope(t.Context())

		status := Namespaced[*Widget](scope, widgets, o).Informers()[0].Status()

		if !strings.Contains(status.Error, want) {
			t.Errorf("got the status error %q, want one with %q", status.Error, want)
		}
	}
}

func TestListerOfALateRequestFailsUntilItHasSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		server.intercept(respondWith(http.StatusForbidden, "", listRequest))

		shared := Namespaced[*Widget](runningFactory(t, server, FactoryOptions{}).NewScope(t.Context()), widgets, Options{})

		if _, err := shared.Get(key("a")); err == nil || apierrors.IsNotFound(err) {
			t.Errorf("got the error %v, want one other than NotFound", err)
		}
	})
}

func TestHandlersOfAStandbyWaitForActivate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		f := runningFactory(t, server, FactoryOptions{Standby: true})
		shared, _ := requestWidgets(t, f)
		events := recordAdds(t, shared)

		server.send(event("ADDED", widget("a", "u", 11, validSpec)))
		events.want()
		if shared.Scope().HandlersHaveSynced() {
			t.Error("the handlers of a standby have synced, want them to wait")
		}

		f.Activate()
		events.want("a initial=true")
		if !shared.Scope().HandlersHaveSynced() {
			t.Error("the handlers have not synced after Activate")
		}
	})
}

func TestScopeSpansClusters(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		monitor := &Monitor{}
		own := runningFactory(t, newFakeServer(t, always(widgetList(10))), FactoryOptions{Monitor: monitor})
		east := runningFactory(t, newFakeServer(t, always(widgetList(10))), FactoryOptions{Monitor: monitor, Cluster: "east"})
		shared, endScope := requestWidgets(t, own)

		Namespaced[*Widget](shared.Scope().In(east), widgets, Options{})

		if got := shared.Scope().Informers(); len(got) != 2 || got[1].Status().Cluster != "east" {
			t.Errorf("got the informers %v, want one of each cluster", got)
		}
		endScope()
		if got := monitor.Informers(); len(got) != 0 {
			t.Errorf("got the running informers %v after the end of the scope, want none", got)
		}
	})
}

func TestScopesComeAndGoConcurrently(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec))))
		f := NewFactory(server.config(), FactoryOptions{})
		var users sync.WaitGroup
		users.Go(func() { f.Start(logToTest(t.Context(), t)) })
		for user := range 8 {
			users.Go(func() {
				for round := range 10 {
					ctx, cancel := context.WithCancel(t.Context())
					options := Options{Namespace: "n", LabelSelector: fmt.Sprint("!label", user%2)}
					shared := Namespaced[*Widget](f.NewScope(ctx), widgets, options)
					byRound := func(*Widget) ([]string, error) { return []string{fmt.Sprint(round)}, nil }
					shared.AddTypedIndexers(cache.TypedIndexers[*Widget]{"round": byRound})
					shared.AddEventHandler(cache.ResourceEventHandlerFuncs{})
					WaitForCacheSync(ctx, shared.Informers()...)
					if got, err := shared.GetIndexer().ByIndex("round", fmt.Sprint(round)); len(got) != 1 {
						t.Errorf("user %d, round %d: got %v and the error %v from its own index, want one object", user, round, got, err)
					}
					cancel()
				}
			})
		}
		users.Wait()

		synctest.Wait()
		if got := f.Monitor().Informers(); len(got) != 0 {
			t.Errorf("got the running informers %v, want none", got)
		}
	})
}

// Scopes with an index each come and go, while objects change and the informer relists.
func TestIndexesOfScopesAgreeWithClientGo(t *testing.T) {
	random := rand.New(rand.NewPCG(newSeed(t), 0))
	synctest.Test(t, func(t *testing.T) {
		objects, version := map[string]string{}, 10
		var mu sync.Mutex
		server := newFakeServer(t, func(int) string {
			mu.Lock()
			defer mu.Unlock()
			var items []string
			for _, o := range objects {
				items = append(items, o)
			}
			return widgetList(version, items...)
		})
		f := runningFactory(t, server, FactoryOptions{})
		permanent, _ := requestWidgets(t, f)
		specTimeout := func(o any) ([]string, error) { return []string{o.(*Widget).Spec.Timeout.Duration.String()}, nil }
		byTimeout := cache.Indexers{"timeout": specTimeout}
		if err := permanent.Informers()[0].AddIndexers(cache.Indexers{"client-go": specTimeout}); err != nil {
			t.Fatal(err)
		}

		scoped, endScope := permanent, func() {}
		for step := range 300 {
			if step%30 == 0 {
				endScope()
				scoped, endScope = requestWidgets(t, f)
				if err := scoped.GetIndexer().AddIndexers(byTimeout); err != nil {
					t.Fatal(err)
				}
			}

			mu.Lock()
			version++
			name, eventType := fmt.Sprint(random.IntN(8)), watch.Modified
			o := widget(name, name, version, []string{`{"timeout":"1s"}`, `{"timeout":"2s"}`, invalidSpec}[random.IntN(3)])
			if objects[name] == "" {
				eventType = watch.Added
			}
			objects[name] = o
			if eventType == watch.Modified && random.IntN(3) == 0 {
				eventType = watch.Deleted
				delete(objects, name)
			}
			mu.Unlock()
			if step%50 == 49 { // only the relist has the change
				server.send(expiredEvent, noData)
			} else {
				server.send(event(string(eventType), o))
			}

			for _, value := range []string{"1s", "2s"} {
				got, _ := scoped.GetIndexer().IndexKeys("timeout", value)
				want, _ := permanent.GetIndexer().IndexKeys("client-go", value)
				if diff := cmp.Diff(slices.Sorted(slices.Values(want)), slices.Sorted(slices.Values(got))); diff != "" {
					t.Fatalf("step %d: keys under %s (-want +got):\n%s", step, value, diff)
				}
			}
		}
	})
}

func TestIndexOfAScopeIsAsCurrentAsGet(t *testing.T) {
	shared := Namespaced[*Widget](NewFactory(&rest.Config{}, FactoryOptions{}).NewScope(t.Context()), widgets, Options{})
	shared.AddTypedIndexers(cache.TypedIndexers[*Widget]{"all": func(*Widget) ([]string, error) { return []string{""}, nil }})
	i := shared.Informers()[0]
	if err := shared.GetIndexer().Add(&Widget{ObjectMeta: objectMeta("n", "stored", "1")}); err != nil {
		t.Fatal(err)
	}

	// The watch has delivered two changes that are still on their way to the store, and this process has written a third.
	i.source.delivered.apply(t.Context(), watch.Modified, &Widget{ObjectMeta: objectMeta("n", "stored", "2")})
	i.source.delivered.apply(t.Context(), watch.Added, &Widget{ObjectMeta: objectMeta("n", "delivered", "3")})
	i.assumed.Add(&Widget{ObjectMeta: objectMeta("n", "written", "4")})

	objects, err := shared.GetIndexer().ByIndex("all", "")
	var got []string
	for _, o := range objects {
		got = append(got, o.(*Widget).Name+" "+o.(*Widget).ResourceVersion)
	}
	if want := []string{"stored 1", "written 4"}; !slices.Equal(got, want) {
		t.Errorf("got %q and the error %v, want %q", got, err, want)
	}
}

func TestRequestOfAnEndedScopeDoesNotSpoilThatOfAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runningFactory(t, newFakeServer(t, always(widgetList(10, widget("a", "u", 9, validSpec)))), FactoryOptions{})
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		for range 20 { // the second request has to come before the release of the first, as it nearly always does
			Namespaced[*Widget](f.NewScope(ended), widgets, Options{})
			shared, endScope := requestWidgets(t, f)
			if _, err := shared.Get(key("a")); err != nil {
				t.Fatalf("got the error %v, want the object", err)
			}
			endScope()
		}
	})
}
