package job_test

import (
	"context"
	"slices"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/gentype"
	"k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// The tests on a real API server, and the random histories, use the Backup in examples/.

var dumpResource = schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "dumps"}

// Dump stands in for a generated type.
type Dump struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`

	Status struct {
		Conditions []metav1.Condition `json:"conditions,omitempty"`
	} `json:"status"`
}

func (d *Dump) DeepCopyObject() runtime.Object {
	c := *d
	d.DeepCopyInto(&c.ObjectMeta)
	c.Status.Conditions = slices.Clone(d.Status.Conditions)
	return &c
}

type fakeClientset struct{ clienttesting.Fake }

func newFakeClientset(dumps ...*Dump) *fakeClientset {
	scheme := runtime.NewScheme()
	scheme.AddKnownTypes(dumpResource.GroupVersion(), &Dump{})
	tracker := clienttesting.NewObjectTracker(scheme, nil)
	for _, dump := range dumps {
		if err := tracker.Add(dump); err != nil {
			panic(err)
		}
	}
	c := &fakeClientset{}
	c.AddReactor("*", "*", clienttesting.ObjectReaction(tracker))
	return c
}

func (c *fakeClientset) Dumps(namespace string) *gentype.FakeClient[*Dump] {
	kind := dumpResource.GroupVersion().WithKind("Dump")
	return gentype.NewFakeClient(&c.Fake, namespace, dumpResource, kind, func() *Dump { return &Dump{} })
}

var options = job.Options{Prefix: "dump-", Label: "example.com/dump", Finalizer: "example.com/result"}

// recordKey is the annotation of an owner with the name "x". Stored owners depend on it.
const recordKey = "example.com/dump-2d711642"

var key = cache.NewObjectName("prod", "x")

func newDump(record string, state status.State) *Dump {
	dump := &Dump{ObjectMeta: metav1.ObjectMeta{Namespace: key.Namespace, Name: key.Name, UID: "1"}}
	if record != "" {
		dump.Annotations = map[string]string{recordKey: record}
	}
	if state != (status.State{}) {
		status.Set(&dump.Status.Conditions, 0, state)
	}
	return dump
}

func newJob(name string, conditions ...batchv1.JobConditionType) *batchv1.Job {
	j := &batchv1.Job{ObjectMeta: metav1.ObjectMeta{
		Namespace: key.Namespace, Name: name, Labels: map[string]string{options.Label: key.Name}, Finalizers: []string{options.Finalizer},
	}}
	for _, c := range conditions {
		j.Status.Conditions = append(j.Status.Conditions, batchv1.JobCondition{Type: c, Status: corev1.ConditionTrue, Reason: "Cause"})
	}
	return j
}

// fixture is a Once with fake clients, and with caches that the test fills.
type fixture struct {
	t      *testing.T
	kube   *fake.Clientset
	custom *fakeClientset
	dumps  *shared.Informer[*Dump]
	once   *job.Once[*Dump]
}

// newFixture returns a fixture whose API server has the given owners. Its caches are empty.
func newFixture(t *testing.T, o job.Options, dumps ...*Dump) *fixture {
	f := &fixture{t: t, kube: fake.NewClientset(), custom: newFakeClientset(dumps...)}
	queue := controller.NewQueue("", controller.Options{})
	t.Cleanup(queue.ShutDown)
	f.dumps = shared.ClusterWide[*Dump](shared.NewFactory(&rest.Config{}, shared.FactoryOptions{}).NewScope(t.Context()),
		dumpResource, shared.Options{})
	f.once = job.NewOnce(f.dumps, queue, child.NewOwner(f.dumps, "Dump", queue, nil, "test"), f.custom.Dumps, f.kube.BatchV1(), o)
	return f
}

// addJob stores j in the API server and in the cache.
func (f *fixture) addJob(j *batchv1.Job) {
	must(f.t, f.kube.Tracker().Add(j))
	f.cacheJob(j)
}

func (f *fixture) cacheJob(j *batchv1.Job) {
	must(f.t, f.dumps.Scope().Informers()[1].GetIndexer().Add(j))
}

// run calls the RunFunc in a reconcile of another key, so that no Job is released.
func (f *fixture) run(owner *Dump, desired *batchv1.Job) (result *Dump, state status.State, _ error) {
	_, err := f.once.Wrap(func(ctx context.Context, _ cache.ObjectName, run job.RunFunc[*Dump]) (_ controller.Result, err error) {
		result, state, err = run(ctx, owner, desired)
		return controller.Result{}, err
	})(f.t.Context(), cache.ObjectName{Name: "other"})
	return result, state, err
}

// release runs a reconcile that only returns err.
func (f *fixture) release(key cache.ObjectName, err error) error {
	_, err = f.once.Wrap(func(context.Context, cache.ObjectName, job.RunFunc[*Dump]) (controller.Result, error) {
		return controller.Result{}, err
	})(f.t.Context(), key)
	return err
}

// requests returns the requests for the owners, and then the requests for the Jobs.
func (f *fixture) requests() (requests []string) {
	for _, action := range slices.Concat(f.custom.Actions(), f.kube.Actions()) {
		requests = append(requests, action.GetVerb()+" "+action.GetResource().Resource)
	}
	return requests
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
