//go:build long

package controller

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// firstMinuteLimit is the maximum number of reconciles in the first minute of a hot loop. It
// includes the reconciles before the queue suspects a loop. In that phase, a conflict with another
// writer causes two reconciles for each repetition.
const firstMinuteLimit = 120

func TestLoopsInTime(t *testing.T) {
	var running sync.WaitGroup
	defer running.Wait()
	for name, test := range loopCases {
		running.Go(func() { t.Run(name, test.runInTime) }) // t.Parallel would wait for the other long tests
	}
}

func (test loopCase) runInTime(t *testing.T) {
	c, removeCause := test.start(e2e.NewFixture(t, e2e.SharedControlPlane(t)), controller.Options{})
	firstMinute := time.After(time.Minute)

	reported, err := e2e.TimeUntil(10*time.Second, func() error { return test.isReported(c) })
	c.Check("the report after 10 s", err)
	<-firstMinute
	first := c.reconciles.Load()
	time.Sleep(time.Minute)
	second := c.reconciles.Load() - first
	if first > firstMinuteLimit || second > 70 {
		t.Errorf("got %d reconciles in the first minute and %d in the second, want at most %d and 70",
			first, second, firstMinuteLimit)
	}
	removeCause()
	limit := 5 * time.Second // This is one delay and a margin.
	if strings.Contains(test.want, "It also fails") {
		limit += 30 * time.Second
	}
	repaired, err := e2e.TimeUntil(limit, c.isRepaired)
	c.Check(fmt.Sprintf("the child, %s after the cause has gone", limit), err)
	limit += 7 * time.Second // The repair may look like one more repetition, which takes two more delays.
	ended, err := e2e.TimeUntil(limit-repaired, c.hasConverged)
	c.Check(fmt.Sprintf("the key, %s after the cause has gone", limit), err)

	t.Logf("reported after %s, %d and %d reconciles a minute, repaired after %s, converged after %s",
		e2e.Seconds(reported), first, second, e2e.Seconds(repaired), e2e.Seconds(repaired+ended))
}

// The Deployment controller writes a Deployment's status many times after each write of its spec.
func TestLoopsBesideTheDeploymentController(t *testing.T) {
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	e2e.InstallCRDs(t, control)

	t.Run("a WebApp with 200 pods is no loop", func(t *testing.T) {
		f := e2e.NewFixture(t, control)
		p := f.RunBinary(control.KubeconfigFile())
		f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.Replicas = new(int32(200)) })
		f.WaitForCondition("Ready", "True Available")
		f.PatchApp(`{"image": "web:2"}`)
		f.WaitForCondition("Ready", "True Available")
		for n := range 15 {
			f.PatchApp(fmt.Sprintf(`{"replicas": %d}`, 190+n%2*10))
			time.Sleep(2 * time.Second)
		}
		f.WaitForCondition("Ready", "True Available")

		metrics := f.WaitForResponse("http://"+p.MetricsAddress+"/metrics", `controller="webapp",result="success"`)
		f.Check("whether a reconcile counts as a loop", e2e.Equal(e2e.Contains(metrics, `result="loop"`) == nil, false))
	})

	t.Run("the time in a pod template is one", func(t *testing.T) {
		f := e2e.NewFixture(t, control)
		config := control.Config()
		config.Wrap(controller.RecordWrites)
		kube := kubernetes.NewForConfigOrDie(config)
		var reconciles atomic.Int32
		queue := controller.NewQueue(f.Namespace, controller.Options{})
		factory := informers.NewSharedInformerFactoryWithOptions(kube, 0, informers.WithNamespace(f.Namespace))
		self := func(o metav1.Object) []cache.ObjectName { return []cache.ObjectName{cache.MetaObjectToName(o)} }
		_, err := factory.Apps().V1().Deployments().Informer().AddEventHandler(queue.EnqueueMapped(self))
		f.Must(err)
		factory.Start(t.Context().Done())
		go func() {
			_ = queue.Run(t.Context(), func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
				reconciles.Add(1)
				patch := fmt.Appendf(nil, `{"spec": {"template": `+annotationPatch+`}}`, timestamp())
				_, err := kube.AppsV1().Deployments(f.Namespace).Patch(ctx, key.Name, types.MergePatchType, patch, metav1.PatchOptions{})
				return controller.Result{}, err
			})
		}()

		f.Must(control.Apply(t.Context(), []byte(`
apiVersion: apps/v1
kind: Deployment
metadata: {name: web, namespace: `+f.Namespace+`}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}`)))
		firstMinute := time.After(time.Minute)

		reported, err := e2e.TimeUntil(10*time.Second, func() error { return e2e.Contains(failure(queue).Reason, "hot loop", ".note") })
		f.Check("the report after 10 s", err)
		<-firstMinute
		t.Logf("reported after %s, %d reconciles in the first minute", e2e.Seconds(reported), reconciles.Load())
		f.Check("whether the reconciles are within firstMinuteLimit", e2e.Equal(reconciles.Load() <= firstMinuteLimit, true))
	})
}

// BenchmarkLoops runs hot loops on 1,000 ConfigMaps until the queue has slowed all of them down. It
// then reports the writes per second, and the longest wait among 20 edits, both for looping
// ConfigMaps and for a healthy ConfigMap. Run it with -benchtime 1x.
func BenchmarkLoops(b *testing.B) {
	b.Run("detected", func(b *testing.B) { benchmarkLoops(b, controller.Options{}) })
	b.Run("undetected", func(b *testing.B) { benchmarkLoops(b, controller.Options{DisableLoopDetection: true}) })
}

func benchmarkLoops(b *testing.B, options controller.Options) {
	const looping, healthy = 1000, "healthy"
	control := e2e.SharedControlPlane(b)
	namespace, config := control.Namespace(b), control.Config()
	config.Wrap(controller.RecordWrites)
	kube := kubernetes.NewForConfigOrDie(config)
	client, ctx := kube.CoreV1().ConfigMaps(namespace), klog.NewContext(b.Context(), klog.Logger{})
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	must(client.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: healthy}}, metav1.CreateOptions{}))
	for n := range looping {
		must(client.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint(n)}}, metav1.CreateOptions{}))
	}

	queue := controller.NewQueue(namespace, options)
	factory := informers.NewSharedInformerFactoryWithOptions(kube, 0, informers.WithNamespace(namespace))
	must(factory.Core().V1().ConfigMaps().Informer().AddEventHandler(queue.EnqueueSelf()))
	lister := factory.Core().V1().ConfigMaps().Lister().ConfigMaps(namespace)
	factory.Start(ctx.Done())
	var writes atomic.Int32
	var seenEdits sync.Map
	go func() {
		_ = queue.Run(ctx, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			o, err := lister.Get(key.Name)
			if err != nil {
				return controller.Result{}, err
			}
			seenEdits.Store(o.Data["edit"], true)
			if key.Name != healthy {
				writes.Add(1)
				patch := fmt.Appendf(nil, annotationPatch, timestamp())
				_, err = client.Patch(ctx, key.Name, types.MergePatchType, patch, metav1.PatchOptions{})
			}
			return controller.Result{}, err
		})
	}()
	time.Sleep(3 * time.Minute)

	start, before := time.Now(), writes.Load()
	longest := map[string]time.Duration{}
	for n := range 40 {
		name, metric := healthy, "s/healthy-edit"
		if n%2 == 0 {
			name, metric = fmt.Sprint(rand.N(looping)), "s/looping-edit"
		}
		edited, patch := time.Now(), fmt.Appendf(nil, `{"data": {"edit": "%d"}}`, n)
		must(client.Patch(ctx, name, types.MergePatchType, patch, metav1.PatchOptions{}))
		poll.Eventually(b, "the edit to be reconciled", func() error {
			_, isSeen := seenEdits.Load(fmt.Sprint(n))
			return e2e.Equal(isSeen, true)
		})
		longest[metric] = max(longest[metric], time.Since(edited))
		time.Sleep(time.Second)
	}
	b.ReportMetric(float64(writes.Load()-before)/time.Since(start).Seconds(), "writes/s")
	for metric, wait := range longest {
		b.ReportMetric(wait.Seconds(), metric)
	}
}
