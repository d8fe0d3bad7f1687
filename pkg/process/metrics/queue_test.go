package metrics

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// serve returns the endpoint of a new registry that has the given collectors.
func serve(t *testing.T, collectors ...prometheus.Collector) testapi.Endpoints {
	registry := prometheus.NewRegistry()
	registry.MustRegister(collectors...)
	return testapi.Endpoints{T: t, Handler: promhttp.HandlerFor(registry, promhttp.HandlerOpts{})}
}

// runQueue runs an instrumented queue named webapp until the test ends.
func runQueue(t *testing.T, o controller.Options, reconcile controller.ReconcileFunc) (*controller.Queue, testapi.Endpoints) {
	m := NewQueueRecorder("webapp")
	queue := controller.NewQueue("webapp", m.Instrument(o))
	testapi.Start(t.Context(), t, func(ctx context.Context) error { return queue.Run(ctx, reconcile) })
	return queue, serve(t, m.Collector(queue))
}

// add enqueues a key with the priority of a new object.
func add(queue *controller.Queue, name string) {
	queue.AddWithPriority(cache.NewObjectName("prod", name), controller.PriorityHigh)
	synctest.Wait()
}

func TestMetricsCountReconcilesAndFailingObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var callbacks atomic.Int32
		options := controller.Options{OnReconcile: func(controller.Outcome) { callbacks.Add(1) }}
		queue, r := runQueue(t, options, func(_ context.Context, key cache.ObjectName) (controller.Result, error) {
			if key.Name == "invalid" {
				return controller.Result{}, controller.TerminalError(errors.New("invalid spec"))
			}
			return controller.Result{}, nil
		})

		add(queue, "valid")
		add(queue, "invalid")
		testapi.Advance(5 * time.Second)

		r.CheckMetrics("after two reconciles", map[string]string{
			`steadwatch_reconcile_duration_seconds_count{controller="webapp",result="success"}`:  "1",
			`steadwatch_reconcile_duration_seconds_count{controller="webapp",result="terminal"}`: "1",

			`steadwatch_failing_objects{controller="webapp"}`:         "1",
			`steadwatch_failing_longest_seconds{controller="webapp"}`: "5",

			`workqueue_adds_total{name="webapp"}`: "2",
			`workqueue_depth{name="webapp"}`:      "0",
		})
		if got := callbacks.Load(); got != 2 {
			t.Errorf("the controller's own OnReconcile was called %d times, want 2", got)
		}
	})
}

func TestDurationBucketsReachTheDefaultTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		queue, r := runQueue(t, controller.Options{}, func(context.Context, cache.ObjectName) (controller.Result, error) {
			time.Sleep(6 * time.Minute)
			return controller.Result{}, nil
		})

		add(queue, "slow")
		testapi.Advance(7 * time.Minute)

		const bucket = `steadwatch_reconcile_duration_seconds_bucket{controller="webapp",result="success",le="%v"}`
		r.CheckMetrics("after a reconcile of six minutes", map[string]string{
			fmt.Sprintf(bucket, 300): "0",
			fmt.Sprintf(bucket, controller.DefaultReconcileTimeout.Seconds()): "1",
		})
	})
}

func TestMetricsGiveWaitingAndWorkerTimeByPriority(t *testing.T) {
	checkTimesByPriority(t, controller.Options{Workers: 1})
	checkTimesByPriority(t, controller.Options{Workers: 1, Order: workqueue.DefaultQueue[cache.ObjectName]()})
}

func checkTimesByPriority(t *testing.T, o controller.Options) {
	synctest.Test(t, func(t *testing.T) {
		queue, r := runQueue(t, o, func(context.Context, cache.ObjectName) (controller.Result, error) {
			time.Sleep(10 * time.Second)
			return controller.Result{}, nil
		})

		add(queue, "first")
		add(queue, "second")

		testapi.Advance(4 * time.Second)
		r.CheckMetrics("during the first reconcile", map[string]string{
			`steadwatch_worker_seconds_total{controller="webapp",priority="High"}`:       "4",
			`steadwatch_queue_longest_wait_seconds{controller="webapp",priority="High"}`: "4",
		})
		testapi.Advance(time.Minute)
		r.CheckMetrics("after both", map[string]string{
			`steadwatch_worker_seconds_total{controller="webapp",priority="High"}`:         "20",
			`steadwatch_worker_seconds_total{controller="webapp",priority="Low"}`:          "0",
			`steadwatch_worker_seconds_total{controller="webapp",priority="Requeue"}`:      "0",
			`steadwatch_queue_longest_wait_seconds{controller="webapp",priority="High"}`:   "0",
			`steadwatch_queue_duration_seconds_count{controller="webapp",priority="High"}`: "2",
			`steadwatch_queue_duration_seconds_sum{controller="webapp",priority="High"}`:   "10",
		})
	})
}
