package informer

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var tasks = schema.GroupVersionResource{Group: "random.example.com", Version: "v1", Resource: "tasks"}

var taskNames = []string{"a", "b", "c"}

const taskCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: tasks.random.example.com}
spec:
  group: random.example.com
  scope: Namespaced
  names: {plural: tasks, kind: Task}
  versions:
  - name: v1
    served: true
    storage: true
    selectableFields: [{jsonPath: .phase}]
    schema: {openAPIV3Schema: {type: object, properties: {phase: {type: string}, step: {type: integer}}}}`

// checkRandomWrites asserts the promise of read-your-writes: listers show only what their own
// cluster has said, and once the watch has caught up, they equal client-go's listers.
//
// A seed determines the selectors, the informer's address, each write, its address and its cluster,
// how far the watch lags behind, and the relists. Seeds with an even number have a field selector.
// Every other pair of seeds has a second cluster, so four seeds in a row cover all combinations.
func checkRandomWrites(t *testing.T, c twoClusters, seeds uint64) {
	for _, err := range []error{c.own.Apply(t.Context(), []byte(taskCRD)), c.other.Apply(t.Context(), []byte(taskCRD))} {
		if err != nil {
			t.Fatal(err)
		}
	}
	for seed := *e2e.Seed; seed < *e2e.Seed+seeds; seed++ {
		hasFieldSelector, hasSecondCluster := seed%2 == 0, seed/2%2 == 0
		t.Run(fmt.Sprintf("seed=%d,fieldSelector=%t,secondCluster=%t", seed, hasFieldSelector, hasSecondCluster), func(t *testing.T) {
			t.Parallel()
			r := newRandomRun(c.newFixture(t), c, rand.New(rand.NewPCG(seed, 0)), hasFieldSelector, hasSecondCluster)
			for step := range 300 {
				r.takeStep(step)
				r.expectOnlyOwnObjects()
				if r.undelivered == 0 {
					r.expectSameAsClientGo()
				}
			}
		})
	}
}

// randomRun holds a process with an informer whose watch the test controls, and client-go's informer beside it.
type randomRun struct {
	*e2e.Fixture
	random   *rand.Rand
	options  informer.Options
	ours     *informer.Informer
	clientGo cache.SharedIndexInformer
	writers  []randomWriter

	watches     chan heldWatch // receives each watch that the informer opens
	watch       heldWatch      // the open watch
	undelivered int            // the number of events that the open watch has not delivered yet

	// These fields describe the own cluster.
	selected map[string]string  // the resourceVersions of the objects that match the selectors, by name
	versions map[string]bool    // all versions that have ever existed, in the format of describeVersion
	deleted  map[types.UID]bool // the objects that were deleted

	steps []string // for failure messages
}

type randomWriter struct {
	name         string
	client       dynamic.ResourceInterface
	isOwnProcess bool
	isOwnCluster bool
}

// heldWatch is a watch whose events reach the informer only when the test passes them on.
type heldWatch struct {
	startVersion string
	fromServer   *bufio.Reader
	toInformer   io.Writer
}

func newRandomRun(f *e2e.Fixture, c twoClusters, random *rand.Rand, hasFieldSelector, hasSecondCluster bool) *randomRun {
	r := &randomRun{
		Fixture:  f,
		random:   random,
		watches:  make(chan heldWatch, 1),
		selected: map[string]string{},
		versions: map[string]bool{},
		deleted:  map[types.UID]bool{},
		// An idle timeout or a consistency check would repair the faults that this test looks for.
		options: informer.Options{
			Namespace:                f.Namespace,
			LabelSelector:            pick(random, "", "!hidden"),
			IdleTimeout:              time.Hour,
			ConsistencyCheckInterval: time.Hour,
			Monitor:                  &informer.Monitor{},
		},
	}
	if hasFieldSelector {
		r.options.FieldSelector = "phase!=Done"
	}

	config := pick(random, c.ownConfig(), withHost(c.ownConfig(), c.gatewayURL+"/clusters/own"))
	config.Wrap(e2e.Interceptor(r.holdWatch).Wrap)
	var err error
	r.ours, err = informer.New[*unstructured.Unstructured](config, tasks, r.options)
	f.Must(err)
	r.ours.Start(f.Context())
	r.awaitWatch()
	r.clientGo = dynamicinformer.NewFilteredDynamicInformer(dynamic.NewForConfigOrDie(c.ownConfig()), tasks, f.Namespace, 0, nil,
		func(o *metav1.ListOptions) {
			o.LabelSelector = r.options.LabelSelector
			o.FieldSelector = r.options.FieldSelector
		}).Informer()
	go r.clientGo.RunWithContext(f.Context())

	addWriters := func(isOwnProcess, isOwnCluster bool, configs ...namedConfig) {
		for _, c := range configs {
			client := dynamic.NewForConfigOrDie(c.config).Resource(tasks).Namespace(f.Namespace)
			r.writers = append(r.writers, randomWriter{c.name, client, isOwnProcess, isOwnCluster})
		}
	}
	onlyOurs := func(schema.GroupVersionResource, string) []*informer.Informer { return []*informer.Informer{r.ours} }
	config = pick(random, r.options.Monitor.ReadYourWrites(config), informer.StrictReadYourWrites(config, onlyOurs))
	addWriters(true, true, slices.Repeat([]namedConfig{{"the own address", config}}, 8)...)
	addWriters(true, true, c.otherAddresses(config)...)
	addWriters(false, true, slices.Repeat([]namedConfig{{"another process", c.ownConfig()}}, 2)...)
	if hasSecondCluster {
		addWriters(true, false, slices.Repeat(c.otherCluster(config), 2)...)
	}
	return r
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }

// holdWatch gives the body of each watch to the test, and gives the informer a pipe instead.
func (r *randomRun) holdWatch(request *http.Request, next http.RoundTripper) (*http.Response, error) {
	response, err := next.RoundTrip(request)
	if err != nil || !request.URL.Query().Has("watch") {
		return response, err
	}
	reader, writer := io.Pipe()
	body := response.Body
	context.AfterFunc(request.Context(), func() {
		writer.Close()
		body.Close()
	})
	r.watches <- heldWatch{request.URL.Query().Get("resourceVersion"), bufio.NewReader(body), writer}
	response.Body = reader
	return response, nil
}

// awaitWatch waits until the informer has stored its list, and has opened the next watch.
func (r *randomRun) awaitWatch() {
	poll.Eventually(r, "a watch", func() error { return e2e.Equal(len(r.watches), 1) })
	r.watch = <-r.watches
	r.undelivered = 0
	r.awaitStore(r.watch.startVersion)
}

func (r *randomRun) awaitStore(version string) {
	poll.Eventually(r, "the store", func() error { return e2e.Equal(r.ours.GetIndexer().LastStoreSyncResourceVersion(), version) })
}

func (r *randomRun) takeStep(step int) {
	switch choice := r.random.IntN(200); {
	case choice == 0:
		r.steps = append(r.steps, "relist")
		_, err := io.WriteString(r.watch.toInformer, `{"type":"ERROR","object":{"kind":"Status","reason":"Expired","code":410}}`+"\n")
		r.Must(err)
		r.awaitWatch()
	case choice < 30:
		r.deliver(r.undelivered)
	case choice < 60:
		r.deliver(r.random.IntN(r.undelivered + 1))
	default:
		r.write(pick(r.random, r.writers...), pick(r.random, taskNames...), step)
	}
}

// deliver passes the next events on to the informer, and waits until the store has them. It drops bookmarks.
func (r *randomRun) deliver(count int) {
	r.steps = append(r.steps, fmt.Sprintf("deliver %d of %d events", count, r.undelivered))
	var version string
	for count > 0 {
		line, err := r.watch.fromServer.ReadBytes('\n')
		r.Must(err)
		var event struct {
			Type   watch.EventType
			Object metav1.PartialObjectMetadata
		}
		r.Must(json.Unmarshal(line, &event))
		if event.Type != watch.Bookmark {
			_, err = r.watch.toInformer.Write(line)
			r.Must(err)
			version = event.Object.ResourceVersion
			r.undelivered--
			count--
		}
	}
	if version != "" {
		r.awaitStore(version)
	}
}

// write creates, updates or deletes an object, and checks that listers show the write.
func (r *randomRun) write(w randomWriter, name string, step int) {
	isDeletion := r.random.IntN(5) == 0
	isDone := r.random.IntN(2) == 0
	isHidden := r.random.IntN(4) == 0
	before := r.get(name)
	start := time.Now()
	var written *unstructured.Unstructured
	var err error
	if isDeletion {
		written, err = w.client.Get(r.Context(), name, metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return
		}
		r.Must(err)
		err = w.client.Delete(r.Context(), name, metav1.DeleteOptions{})
	} else {
		written, err = w.client.Apply(r.Context(), name, newTask(name, step, isDone, isHidden), metav1.ApplyOptions{FieldManager: "test"})
	}
	r.Must(err)
	r.steps = append(r.steps, fmt.Sprintf("write %s through %s (deletion: %t, done: %t, hidden: %t)",
		describeVersion(written), w.name, isDeletion, isDone, isHidden))
	if !w.isOwnCluster {
		return
	}

	matchesLabels := !isHidden || r.options.LabelSelector == ""
	matchesFields := !isDone || r.options.FieldSelector == ""
	isSelected := !isDeletion && matchesLabels && matchesFields
	if isSelected || r.selected[name] != "" {
		r.undelivered++
	}
	delete(r.selected, name)
	if isSelected {
		r.selected[name] = written.GetResourceVersion()
	}
	r.versions[describeVersion(written)] = true
	r.deleted[written.GetUID()] = isDeletion

	// With a field selector, only the watch has to show an object that listers did not contain.
	switch got := r.get(name); {
	case !w.isOwnProcess, readBackMayHaveTimedOut(start):
	case isDeletion:
		if got != nil && got.GetUID() == written.GetUID() && got.GetDeletionTimestamp() == nil {
			r.fail("got %s without a deletionTimestamp, want it deleted", describeVersion(got))
		}
	case got == nil && !isSelected:
	case before == nil && r.options.FieldSelector != "":
	case got == nil || got.GetResourceVersion() != written.GetResourceVersion():
		r.fail("got %s, want the written %s", describeVersion(got), describeVersion(written))
	}
}

func newTask(name string, step int, isDone, isHidden bool) *unstructured.Unstructured {
	task := &unstructured.Unstructured{Object: map[string]any{"step": step, "phase": "Running"}}
	task.SetGroupVersionKind(tasks.GroupVersion().WithKind("Task"))
	task.SetName(name)
	if isDone {
		task.Object["phase"] = "Done"
	}
	if isHidden {
		task.SetLabels(map[string]string{"hidden": ""})
	}
	return task
}

func describeVersion(o *unstructured.Unstructured) string {
	if o == nil {
		return "nothing"
	}
	return fmt.Sprintf("%s at %s (UID %.8s)", o.GetName(), o.GetResourceVersion(), o.GetUID())
}

func (r *randomRun) get(name string) *unstructured.Unstructured {
	item, _, err := r.ours.GetIndexer().GetByKey(r.Namespace + "/" + name)
	r.Must(err)
	o, _ := item.(*unstructured.Unstructured)
	return o
}

// expectOnlyOwnObjects checks that listers show no version and no deletion that the own cluster has never had.
func (r *randomRun) expectOnlyOwnObjects() {
	for _, item := range r.ours.GetIndexer().List() {
		switch o := item.(*unstructured.Unstructured); {
		case !r.versions[describeVersion(o)]:
			r.fail("got %s, want only versions of the own cluster", describeVersion(o))
		case o.GetDeletionTimestamp() != nil && !r.deleted[o.GetUID()]:
			r.fail("got %s with a deletionTimestamp, want the live object", describeVersion(o))
		}
	}
}

// expectSameAsClientGo waits only for client-go's informer, because our watch has delivered all events.
func (r *randomRun) expectSameAsClientGo() {
	poll.Eventually(r, "client-go's informer", func() error {
		versions := map[string]string{}
		for _, item := range r.clientGo.GetStore().List() {
			versions[item.(metav1.Object).GetName()] = item.(metav1.Object).GetResourceVersion()
		}
		return e2e.Equal(fmt.Sprint(versions), fmt.Sprint(r.selected))
	})
	if got, want := read(r.ours.GetIndexer(), r.Namespace), read(r.clientGo.GetIndexer(), r.Namespace); got != want {
		r.fail("after the watch has caught up: got\n%s\nwant what client-go has:\n%s", got, want)
	}
}

// read returns the results of Get and List, as text.
func read(indexer cache.Indexer, namespace string) string {
	lines := slices.Sorted(slices.Values(indexer.ListKeys()))
	for _, name := range taskNames {
		o, _, err := indexer.GetByKey(namespace + "/" + name)
		lines = append(lines, fmt.Sprint(e2e.ToJSON(o), err))
	}
	return strings.Join(lines, "\n")
}

func (r *randomRun) fail(format string, args ...any) {
	r.Helper()
	r.Fatalf("%s\nthe selectors are %q and %q, and the last steps were:\n%s", fmt.Sprintf(format, args...),
		r.options.LabelSelector, r.options.FieldSelector, strings.Join(r.steps[max(0, len(r.steps)-10):], "\n"))
}
