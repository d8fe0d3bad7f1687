package informer

import (
	"context"
	"fmt"
	"net/http"
	"path"
	"strings"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// The setups that contract_test.go compares, in addition to ours and clientGo.
const (
	oursWithWrites   = "steadwatch with read-your-writes"
	ourListerWatcher = "client-go on our ListerWatcher"
)

// contractFixture is one informer for the Widgets in the namespace "n", with its server and a client.
type contractFixture struct {
	cache.SharedIndexInformer
	t      *testing.T
	server *busyServer
	client dynamic.ResourceInterface
	ctx    context.Context
	stop   context.CancelFunc
}

func newContractFixture(t *testing.T, setup string) *contractFixture {
	f := &contractFixture{t: t, server: newQuietServer(t)}
	f.ctx, f.stop = context.WithCancel(testapi.LogToTest(t.Context(), t))
	f.server.intercept(f.serve)
	f.server.write(change{name: "a"})

	config, monitor := f.server.config(), &Monitor{}
	if setup == oursWithWrites {
		config = monitor.ReadYourWrites(config)
	}
	f.client = dynamic.NewForConfigOrDie(config).Resource(widgets).Namespace("n")

	// The fake server does not support WatchList.
	var lw cache.ListerWatcher = withoutWatchList{&cache.ListWatch{
		ListWithContextFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return f.client.List(ctx, o) },
		WatchFuncWithContext: f.client.Watch,
	}}
	switch setup {
	case ours, oursWithWrites:
		o := Options{Namespace: "n", ResyncPeriod: time.Hour, Monitor: monitor}
		f.SharedIndexInformer = newTestInformer[*unstructured.Unstructured](t, config, widgets, o).Informer
		return f
	case ourListerWatcher:
		var err error
		lw, err = NewListerWatcher[*unstructured.Unstructured](config, widgets, ListerWatcherOptions{Namespace: "n"})
		f.must(err)
	}
	indexers := cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc}
	f.SharedIndexInformer = cache.NewSharedIndexInformer(lw, &unstructured.Unstructured{}, time.Hour, indexers)
	return f
}

// serve adds updates and deletions to the busyServer. An update also creates a missing object.
func (f *contractFixture) serve(w http.ResponseWriter, r *http.Request) bool {
	if kindOf(r) != writeRequest {
		return f.server.serve(w, r)
	}
	c := change{name: path.Base(r.URL.Path), isDeleted: r.Method == http.MethodDelete}
	f.server.write(c)
	history, _ := f.server.state()
	fmt.Fprint(w, c.widget(len(history)))
	return true
}

func (f *contractFixture) must(err error) {
	f.t.Helper()
	if err != nil {
		f.t.Fatal(err)
	}
}

func (f *contractFixture) start() {
	go f.RunWithContext(f.ctx)
	advance(2 * time.Second)
}

func (f *contractFixture) freezeWatch() { f.server.inject(busyFaults{frozenAt: time.Now()}) }

func (f *contractFixture) relist() {
	f.server.inject(busyFaults{expiredAt: time.Now()})
	advance(2 * firstBackoff)
}

func unstructuredWidget(name string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	o.SetGroupVersionKind(widgets.GroupVersion().WithKind("Widget"))
	o.SetNamespace("n")
	o.SetName(name)
	return o
}

// update writes a Widget with the client, and returns the response.
func (f *contractFixture) update(name string) *unstructured.Unstructured {
	written, err := f.client.Update(f.ctx, unstructuredWidget(name), metav1.UpdateOptions{})
	f.must(err)
	return written
}

// get describes what a lister returns for a key.
func (f *contractFixture) get(key string) string {
	switch item, found, err := f.GetIndexer().GetByKey(key); {
	case err != nil:
		return "error: " + err.Error()
	case !found:
		return notFound
	case item.(metav1.Object).GetDeletionTimestamp() != nil:
		return "terminating"
	default:
		return "version " + item.(metav1.Object).GetResourceVersion()
	}
}

// record adds an event handler, and returns a function that describes its calls in sorted order.
func (f *contractFixture) record(resync time.Duration) (calls func() string) {
	events := &testapi.Recorder{T: f.t}
	note := func(verb string, item any) {
		if tombstone, ok := item.(cache.DeletedFinalStateUnknown); ok {
			verb, item = "tombstone", tombstone.Obj
		}
		events.Record(verb + " " + item.(metav1.Object).GetName())
	}
	_, err := f.AddEventHandlerWithResyncPeriod(cache.ResourceEventHandlerDetailedFuncs{
		AddFunc:    func(o any, isInitial bool) { note(map[bool]string{true: "initial", false: "add"}[isInitial], o) },
		UpdateFunc: func(_, o any) { note("update", o) },
		DeleteFunc: func(o any) { note("delete", o) },
	}, resync)
	f.must(err)
	return func() string { return strings.Join(sorted(events.Take()), ", ") }
}
