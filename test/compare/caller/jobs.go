package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"sync"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/client-go/transport"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/job"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

const (
	// To start a Job, the controller reads the owner, looks for the Job, creates the Job, and writes
	// the record and the status. At the end, it writes the status and removes the finalizer.
	maxStartRequests, maxEndRequests = 5, 2

	jobComplete = `{"status": {"startTime": "2020-01-01T00:00:00Z", "completionTime": "2020-01-01T00:00:00Z", "conditions": [
		{"type": "SuccessCriteriaMet", "status": "True"}, {"type": "Complete", "status": "True"}]}}`
)

var jobOptions = job.Options{Prefix: "dump-", Label: "compare.example.com/dump", Finalizer: "compare.example.com/result"}

// callJobs measures a controller that runs one Job for each of size owners. One call covers a start
// of the controller, and a reconcile of each owner. It panics if a count exceeds its bound.
func callJobs(_ *rand.Rand, size, rounds int) {
	for range rounds {
		config, namespace := connect()
		owners, jobs := databaseClient(config)(namespace), kubernetes.NewForConfigOrDie(config).BatchV1().Jobs(namespace)
		config.Wrap(transport.Wrappers(controller.RecordWrites, countRequests))
		uids := make([]types.UID, size)
		workqueue.ParallelizeUntil(ctx, 8, size, func(n int) {
			db := &Database{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("db-", n)}}
			uids[n] = must(owners.Create(ctx, db, metav1.CreateOptions{})).UID
		})
		var d *dumper
		measureStart := func(row, wantReason string, bound int64) {
			measure(row, 1, func(int) { d = startDumper(config, namespace, wantReason) })
			count(row+", most requests for one owner", d.takeMostRequests(), bound)
		}

		measureStart("start the Jobs", "Running", maxStartRequests)
		d.stop()
		workqueue.ParallelizeUntil(ctx, 8, size, func(n int) {
			name := jobOptions.Prefix + string(uids[n])
			must(jobs.Patch(ctx, name, types.MergePatchType, []byte(jobComplete), metav1.PatchOptions{}, "status"))
		})
		measureStart("store the results", "Completed", maxEndRequests)
		d.reconcileAll()
		count("finished owners, most requests for one owner", d.takeMostRequests(), 0)
		d.stop()
		measureStart("restart with finished owners", "", 0)
		d.stop()
	}
}

// dumper is a controller that runs a Job for each Database.
type dumper struct {
	queue   *controller.Queue
	scripts map[cache.ObjectName]*script // only their requests are used
	stop    func()

	awaited sync.Map       // the keys that reconcileAll waits for
	pending sync.WaitGroup // counts those keys
}

// startDumper returns when each owner is reconciled. Each State must have wantReason, or be the
// zero State of a finished owner.
func startDumper(config *rest.Config, namespace, wantReason string) *dumper {
	running, cancel := context.WithCancel(klog.NewContext(ctx, klog.Logger{}))
	factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: []string{namespace}})
	scope, client, events := factory.NewScope(running), databaseClient(factory.ClientConfig()), &record.FakeRecorder{}
	d := &dumper{queue: controller.NewQueue("dumper", controller.Options{}), scripts: map[cache.ObjectName]*script{}}
	owners := shared.Namespaced[*Database](scope, databases, shared.Options{})
	owners.AddEventHandler(d.queue.EnqueueSelf().IgnoreStatusUpdates())
	once := job.NewOnce(owners, d.queue, child.NewOwner(owners, "Database", d.queue, events, "dumper"), client,
		kubernetes.NewForConfigOrDie(factory.ClientConfig()).BatchV1(), jobOptions)
	reconcile := once.Wrap(func(ctx context.Context, key cache.ObjectName, run job.RunFunc[*Database]) (controller.Result, error) {
		db, state, err := run(ctx, must(owners.Get(key)), dumpJob())
		if err == nil && state != (status.State{}) && state.Reason() != wantReason {
			err = fmt.Errorf("got %v, want the reason %q", state, wantReason)
		}
		return controller.Result{}, errors.Join(err, status.Update(ctx, client(namespace), events, db, func(db *Database) {
			status.Set(&db.Status.Conditions, db.Generation, state)
		}))
	})
	factory.Start(running)
	check(scope.WaitForCacheSync(running))
	for _, db := range must(owners.List(namespace, nil)) {
		d.scripts[cache.MetaObjectToName(db)] = &script{}
	}

	var workers sync.WaitGroup
	d.stop = func() {
		cancel()
		workers.Wait()
		check(factory.Shutdown(ctx))
	}
	d.awaitAll()
	workers.Go(func() {
		check(d.queue.Run(running, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			if _, err := reconcile(context.WithValue(ctx, scriptKey{}, d.scripts[key]), key); err != nil && running.Err() == nil {
				log.Fatalf("%s: %v", key, err) // the queue would recover from a panic
			}
			if _, isAwaited := d.awaited.LoadAndDelete(key); isAwaited {
				d.pending.Done()
			}
			return controller.Result{}, nil
		}))
	})
	d.pending.Wait()
	return d
}

func (d *dumper) awaitAll() {
	d.pending.Add(len(d.scripts))
	for key := range d.scripts {
		d.awaited.Store(key, nil)
	}
}

func (d *dumper) reconcileAll() {
	d.awaitAll()
	for key := range d.scripts {
		d.queue.Add(key)
	}
	d.pending.Wait()
}

// takeMostRequests returns the most requests for one owner since its last call.
func (d *dumper) takeMostRequests() (most int64) {
	for _, s := range d.scripts {
		most = max(most, s.requests.Swap(0))
	}
	return most
}

func dumpJob() *batchv1.Job {
	return &batchv1.Job{Spec: batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: corev1.PodSpec{
		RestartPolicy: corev1.RestartPolicyNever,
		Containers:    []corev1.Container{{Name: "dump", Image: "busybox"}},
	}}}}
}
