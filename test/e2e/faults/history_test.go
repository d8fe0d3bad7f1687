//go:build long

package faults

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strconv"
	"sync"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	watchtools "k8s.io/client-go/tools/watch"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var historyDuration = flag.Duration("history", 2*time.Minute, "for how long TestHistory writes")

const (
	historyKeys = 24
	// Only the first undecodableKeys keys ever fail to decode, so a List must be up to date for all
	// other keys.
	undecodableKeys = 8
	historySelector = "selected=true"
	writeAnnotation = "write" // holds the ID of an object's latest write
)

// sized is the Go type of the objects in TestHistory.
type sized struct {
	metav1.PartialObjectMetadata `json:",inline"`
	Size                         int `json:"size"`
}

func (s *sized) DeepCopyObject() runtime.Object { return &sized{*s.DeepCopy(), s.Size} }

// TestHistory runs three writers that change the same keys at random. Each writer has its own
// informer, its own faults, and its own load balancer in front of two API servers. At the end,
// checkHistory compares everything that the writers observed with the API server's history. One
// writer uses client-go's informer, which must pass the same checks except for read-your-writes.
// With copies of its config, each writer also writes through another address, and writes objects
// with the same keys in a second cluster. TestCopiedConfig in test/e2e/informer adds a field selector.
//
// The seed determines the random choices, but not how they interleave.
func TestHistory(t *testing.T) {
	t.Logf("-seed=%d", *e2e.Seed)
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	resource := installKinds(f, 1)[0]
	peer, restartPeer, err := f.ControlPlane.AddPeer(t.Context(), nil)
	f.Must(err)
	finishHistory := recordHistory(f, resource)
	second := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	installKinds(second, 1)
	f.Must(second.ControlPlane.Apply(t.Context(), fmt.Appendf(nil, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", f.Namespace)))

	ctx, cancel := context.WithTimeout(t.Context(), *historyDuration)
	defer cancel()
	var running sync.WaitGroup
	var writers []*historyWriter
	for n, of := range []library{steadwatch, steadwatch, clientGo} {
		proxy := f.StartProxy(f.ControlPlane.Config())
		f.Must(proxy.Route(peer, f.ControlPlane.Config()))
		w := newHistoryWriter(f, of, proxy.Config(), resource)
		otherAddress, secondCluster := w.clientFor(f.ControlPlane.Config()), w.clientFor(second.ControlPlane.Config())
		writers = append(writers, w)
		stream := func(which int) *rand.Rand { return rand.New(rand.NewPCG(*e2e.Seed, uint64(10*n+which))) }
		running.Go(func() { t.Logf("writer %d had %d faults", n, injectFaults(ctx, proxy, stream(0), 4*time.Second)) })
		running.Go(func() { w.keepReading(ctx) })
		running.Go(func() { w.keepWriting(ctx, stream(1)) })
		running.Go(func() { w.keepWriting(ctx, stream(2)) })
		running.Go(func() { w.keepWritingThrough(ctx, "the other address", otherAddress, stream(3)) })
		running.Go(func() { w.keepWritingThrough(ctx, "the second cluster", secondCluster, stream(4)) })
	}
	sleep(ctx, *historyDuration/2)
	f.Check("restart an API server", restartPeer())
	running.Wait()

	for n, w := range writers {
		took, err := e2e.TimeUntil(3*time.Minute, w.hasConverged)
		f.Check(fmt.Sprintf("writer %d (%s) in the end", n, w.library), err)
		t.Logf("writer %d (%s) has converged after %s", n, w.library, e2e.Seconds(took))
	}
	history := finishHistory()
	for n, w := range writers {
		counts := map[observed]int{}
		var violations []error
		for key := range historyKeys {
			log := w.logOf(key)
			if err := checkHistory(history[key], log); err != nil {
				violations = append(violations, fmt.Errorf("key %d: %w", key, err))
			}
			for _, o := range log {
				counts[o.how]++
			}
		}
		t.Logf("writer %d (%s): %v", n, w.library, counts)
		if count := len(violations); count > 0 {
			examples := errors.Join(violations[:min(count, 3)]...)
			t.Errorf("writer %d (%s): %d keys have a violation, such as\n%v", n, w.library, count, examples)
		}
		if counts[byHandler] == 0 || (w.library == steadwatch && counts[wrote] == 0) {
			t.Errorf("writer %d: got no events or no writes, want something to check", n)
		}
	}
}

// stateOf returns the keyState for an object, an UndecodableError or nil.
func stateOf(object any) keyState {
	o, ok := object.(metav1.Object)
	if !ok {
		return keyState{}
	}
	return keyState{o.GetResourceVersion(), o.GetUID(), o.GetDeletionTimestamp() != nil}
}

// keyOf returns the number that an object is named after.
func keyOf(object any) int {
	name, _ := cache.DeletionHandlingObjectToName(object) // the objects of this test have such names
	key, _ := strconv.Atoi(name.Name)
	return key
}

// recordHistory watches all objects, without a selector and without faults. finish returns the history of each key.
func recordHistory(f *e2e.Fixture, resource schema.GroupVersionResource) (finish func() [historyKeys][]revision) {
	client := objects(f, resource)
	empty, err := client.List(f.Context(), metav1.ListOptions{})
	f.Must(err)
	events, err := watchtools.NewRetryWatcherWithContext(f.Context(), empty.GetResourceVersion(),
		&cache.ListWatch{WatchFuncWithContext: client.Watch})
	f.Must(err)

	var history [historyKeys][]revision
	for key := range history {
		history[key] = []revision{{}} // absent
	}
	result := make(chan error, 1)
	go func() {
		defer events.Stop()
		for event := range events.ResultChan() {
			o, ok := event.Object.(*unstructured.Unstructured)
			if !ok {
				break
			}
			if o.GetName() == "end" {
				result <- nil
				return
			}
			r := revision{write: o.GetAnnotations()[writeAnnotation]}
			if event.Type != watch.Deleted && o.GetLabels()["selected"] == "true" {
				r.keyState = stateOf(o)
			}
			history[keyOf(o)] = append(history[keyOf(o)], r)
		}
		result <- errors.New("the watch that records the history has failed")
	}()
	return func() [historyKeys][]revision {
		_, err := client.Create(f.Context(), newObject(resource, "end"), metav1.CreateOptions{})
		f.Must(err)
		f.Must(<-result)
		return history
	}
}

// historyWriter simulates a process with an informer and a client, and logs what the process
// observes.
type historyWriter struct {
	*e2e.Fixture
	library  library
	resource schema.GroupVersionResource
	informer cache.SharedIndexInformer
	config   *rest.Config // with read-your-writes, unless the library is client-go
	client   dynamic.ResourceInterface

	mu      sync.Mutex // is held during a read, so that the log has the order in which things happened
	log     [historyKeys][]observation
	handled [historyKeys]keyState // the state in the latest event of each key
}

func newHistoryWriter(f *e2e.Fixture, of library, config *rest.Config, resource schema.GroupVersionResource) *historyWriter {
	w := &historyWriter{Fixture: f, library: of, resource: resource}
	handler := cache.ResourceEventHandlerFuncs{
		AddFunc:    func(o any) { w.handle(keyOf(o), nil, o) },
		UpdateFunc: func(old, o any) { w.handle(keyOf(o), old, o) },
		DeleteFunc: func(o any) { w.handle(keyOf(o), o, nil) },
	}
	config.QPS = -1
	if of == steadwatch {
		// The intervals are short, for many recoveries in a short time.
		factory := shared.NewFactory(config, shared.FactoryOptions{
			Namespaces:  []string{f.Namespace},
			IdleTimeout: 6 * time.Second,
		})
		cached := shared.Namespaced[*sized](factory.NewScope(f.Context()), resource,
			shared.Options{LabelSelector: historySelector, ConsistencyCheckInterval: 10 * time.Second})
		w.informer, config = cached.Informers()[0], factory.ClientConfig()
		cached.AddEventHandler(handler)
		factory.Start(f.Context())
	} else {
		// client-go never gives up on a silent watch. Without a client timeout, its informer would
		// receive nothing after the first silent watch.
		impatient := rest.CopyConfig(config)
		impatient.Timeout = 6 * time.Second
		w.informer = dynamicinformer.NewFilteredDynamicInformer(dynamic.NewForConfigOrDie(impatient), resource, f.Namespace, 0,
			cache.Indexers{cache.NamespaceIndex: cache.MetaNamespaceIndexFunc},
			func(o *metav1.ListOptions) { o.LabelSelector = historySelector }).Informer()
		_, err := w.informer.AddEventHandler(handler)
		f.Must(err)
		go w.informer.RunWithContext(f.Context())
	}
	w.config = config
	w.client = w.clientFor(config)
	e2e.Await(f, "the informer to sync", func() error { return e2e.Equal(w.informer.HasSynced(), true) })
	return w
}

// clientFor returns a client whose config is a copy of w.config, with the address and the credentials of server.
func (w *historyWriter) clientFor(server *rest.Config) dynamic.ResourceInterface {
	config := rest.CopyConfig(w.config)
	config.Host = server.Host
	config.TLSClientConfig = server.TLSClientConfig
	config.BearerToken = server.BearerToken
	return dynamic.NewForConfigOrDie(config).Resource(w.resource).Namespace(w.Namespace)
}

func (w *historyWriter) logOf(key int) []observation {
	w.mu.Lock()
	defer w.mu.Unlock()
	return slices.Clone(w.log[key])
}

// note logs an observation, unless it repeats a read and nothing has happened since. The caller holds mu.
func (w *historyWriter) note(key int, o observation) {
	log := w.log[key]
	isRead := func(o observation) bool { return o.how == byGet || o.how == byList }
	for n := len(log) - 1; n >= 0 && isRead(log[n]) && log[n].keyState == o.keyState; n-- {
		if log[n] == o {
			return
		}
	}
	w.log[key] = append(log, o)
}

// get reads a key and logs the result. It returns an error if the lister cannot answer. The caller
// holds mu.
func (w *historyWriter) get(key int) (keyState, error) {
	o, _, err := w.informer.GetIndexer().GetByKey(fmt.Sprint(w.Namespace, "/", key))
	if undecodable, ok := errors.AsType[*informer.UndecodableError](err); ok {
		o = undecodable
	} else if err != nil {
		return keyState{}, err
	}
	w.note(key, observation{how: byGet, keyState: stateOf(o)})
	return stateOf(o), nil
}

// list reads all keys from an index and logs the result. The caller holds mu.
func (w *historyWriter) list() {
	objects, err := w.informer.GetIndexer().ByIndex(cache.NamespaceIndex, w.Namespace)
	w.Check("ByIndex", err)
	var listed [historyKeys]any
	for _, o := range objects {
		if other := listed[keyOf(o)]; other != nil {
			w.Errorf("got %s and %s in one list, want key %d once", stateOf(other), stateOf(o), keyOf(o))
		}
		listed[keyOf(o)] = o
	}
	for key := undecodableKeys; key < historyKeys; key++ {
		w.note(key, observation{how: byList, keyState: stateOf(listed[key])})
	}
}

// noteAndRead logs an observation and then immediately reads from the lister, because the lister is
// most likely to be stale at that moment.
func (w *historyWriter) noteAndRead(key int, o observation) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.note(key, o)
	w.list()
	_, _ = w.get(key) // an error is allowed, unlike a stale result
}

func (w *historyWriter) handle(key int, old, current any) {
	w.mu.Lock()
	previous := w.handled[key]
	w.handled[key] = stateOf(current)
	w.mu.Unlock()
	if current != nil && stateOf(old).version != previous.version {
		w.Errorf("%s, key %d: got an event from %s to %s, want one from %s",
			w.library, key, stateOf(old), stateOf(current), previous)
	}
	w.noteAndRead(key, observation{how: byHandler, keyState: stateOf(current)})
}

func (w *historyWriter) keepReading(ctx context.Context) {
	for ; ctx.Err() == nil; time.Sleep(10 * time.Millisecond) {
		w.mu.Lock()
		for key := range historyKeys {
			_, _ = w.get(key) // an error is allowed, unlike a stale result
		}
		w.list()
		w.mu.Unlock()
	}
}

func (w *historyWriter) keepWriting(ctx context.Context, random *rand.Rand) {
	for ; ctx.Err() == nil; time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond) {
		key := random.IntN(historyKeys)
		choice := random.IntN(12)
		id := strconv.FormatUint(random.Uint64(), 36)
		w.mu.Lock()
		cached, err := w.get(key)
		w.mu.Unlock()
		if err != nil {
			continue
		}
		done, err := w.write(key, cached, choice, id)
		switch status, _ := errors.AsType[*apierrors.StatusError](err); {
		case w.library == clientGo: // client-go does not promise read-your-writes
		case err == nil || informer.IsUndecodable(err):
			w.noteAndRead(key, done)
		case status != nil && status.Status().Code == lostResponse && done.how == wrote:
			done.how = wroteLost
			w.noteAndRead(key, done)
		}
	}
}

// keepWritingThrough creates and deletes objects with a client for another address. It logs no write, because
// the informer's read after such a write can meet a fault. Listers must still show only what the own cluster has said.
// The test fails if the address accepts no creation, because the client would then have tested nothing.
func (w *historyWriter) keepWritingThrough(ctx context.Context, address string, client dynamic.ResourceInterface, random *rand.Rand) {
	var created int
	var err error
	for ; ctx.Err() == nil; time.Sleep(time.Duration(random.IntN(1000)) * time.Millisecond) {
		o := newObject(w.resource, strconv.Itoa(random.IntN(historyKeys)))
		o.SetLabels(map[string]string{"selected": "true"})
		if _, err = client.Create(w.Context(), o, metav1.CreateOptions{}); err == nil {
			created++
		} else if apierrors.IsAlreadyExists(err) {
			_ = client.Delete(w.Context(), o.GetName(), metav1.DeleteOptions{}) // another writer can be faster
		}
	}
	if created == 0 {
		w.Errorf("%s: got no creation through %s, want some. The last error is: %v", w.library, address, err)
	}
}

// write makes a write that is valid for the cached state. choice, from 0 to 11, selects the kind of
// write. It returns the observation to log if the write succeeds.
func (w *historyWriter) write(key int, cached keyState, choice int, id string) (observation, error) {
	ctx := w.Context()
	name := strconv.Itoa(key)
	absent := cached == keyState{}
	o := newObject(w.resource, name) // to create, or as a merge patch
	o.SetAnnotations(map[string]string{writeAnnotation: id})
	done := observation{how: wrote, write: id}
	switch {
	case absent && choice < 8:
		o.SetLabels(map[string]string{"selected": "true"})
		_, err := w.client.Create(ctx, o, metav1.CreateOptions{})
		return done, err
	case absent || choice == 0: // enter or leave the selector
		o.SetLabels(map[string]string{"selected": strconv.FormatBool(absent)})
	case cached.terminating && choice < 8:
		o.SetFinalizers([]string{})
	case choice < 4:
		err := w.client.Delete(ctx, name, *metav1.NewPreconditionDeleteOptions(string(cached.uid)))
		return observation{how: deleted, keyState: cached}, err
	case choice == 4:
		o.SetFinalizers([]string{"example.com/wait"})
	case choice < 9 && key < undecodableKeys:
		o.Object["size"] = "large"
	default:
		o.Object["size"] = choice
	}
	_, err := w.client.Patch(ctx, name, types.MergePatchType, []byte(e2e.ToJSON(o)), metav1.PatchOptions{})
	return done, err
}

// hasConverged returns nil if the lister and the latest events agree with the API server, and no error is reported.
func (w *historyWriter) hasConverged() error {
	list, err := objects(w.Fixture, w.resource).List(w.Context(), metav1.ListOptions{LabelSelector: historySelector})
	if err != nil {
		return err
	}
	var want [historyKeys]keyState
	for _, o := range list.Items {
		want[keyOf(&o)] = stateOf(&o)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	for key := range historyKeys {
		got, err := w.get(key)
		if err != nil {
			return err
		}
		if got != want[key] || w.handled[key].version != want[key].version {
			return fmt.Errorf("key %d: got %s from the lister and %s in the latest event, want %s",
				key, got, w.handled[key], want[key])
		}
	}
	return e2e.Equal(reportedError(w.informer), "")
}
