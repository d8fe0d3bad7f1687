package webapp

import (
	"context"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	kubefake "k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
	listers "github.com/steadwatch/steadwatch/pkg/generated/listers/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// waitFixture runs the controller's informers and event handlers in a synctest bubble. In place of
// Reconcile, it records the time.
type waitFixture struct {
	*testing.T
	server *testapi.Server
	app    *v1alpha1.WebApp
	queue  *controller.Queue
	stop   func()

	mu         sync.Mutex
	reconciles []time.Time
}

func (f *waitFixture) start() {
	ctx, cancel := context.WithCancel(f.Context())
	factory := shared.NewFactory(&rest.Config{Transport: f.server, QPS: -1}, shared.FactoryOptions{})
	scope, queue := factory.NewScope(ctx), controller.NewQueue("", controller.Options{})
	webApps := shared.Namespaced[*v1alpha1.WebApp](scope, Resource, shared.Options{})
	New(&kubefake.Clientset{}, &fake.Clientset{}, webApps, listers.NewWebAppLister(webApps.GetIndexer()), queue, &record.FakeRecorder{})
	factory.Start(ctx)
	synctest.Wait()

	var running sync.WaitGroup
	running.Go(func() {
		err := queue.Run(ctx, func(context.Context, cache.ObjectName) (controller.Result, error) {
			f.mu.Lock()
			defer f.mu.Unlock()
			f.reconciles = append(f.reconciles, time.Now())
			return controller.Result{}, nil
		})
		if err != nil {
			f.Error(err)
		}
	})
	synctest.Wait()
	f.queue, f.stop = queue, func() { cancel(); running.Wait() }
}

// reconcilesSince returns how long after start each reconcile came, for those that came at or after start.
func (f *waitFixture) reconcilesSince(start time.Time) (delays []time.Duration) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for _, at := range f.reconciles {
		if !at.Before(start) {
			delays = append(delays, at.Sub(start))
		}
	}
	return delays
}

func (f *waitFixture) putConfigMap(uid types.UID, value string) {
	f.server.Put(f.T, "configmaps", &corev1.ConfigMap{
		ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "settings", UID: uid},
		Data:       map[string]string{"key": value},
	})
}

func (f *waitFixture) editApp() {
	f.app.Generation++
	f.server.Put(f.T, "webapps", f.app)
}

// putDeployment reports that the given number of the WebApp's three pods are available.
func (f *waitFixture) putDeployment(available int32) {
	f.server.Put(f.T, "deployments", &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Namespace: "prod", Name: "web", Generation: 1, Labels: selector("web")},
		Spec:       appsv1.DeploymentSpec{Replicas: new(int32(3))},
		Status:     appsv1.DeploymentStatus{ObservedGeneration: 1, Replicas: 3, UpdatedReplicas: 3, AvailableReplicas: available},
	})
}

func TestUpdateOfAConfigMapWaitsForAnEdit(t *testing.T) {
	const second = time.Second
	type (
		step  = func(*waitFixture)
		times = []time.Duration
	)
	pass := func(d time.Duration) step { return func(*waitFixture) { time.Sleep(d) } }
	progress := func(available int32) step { return func(f *waitFixture) { f.putDeployment(available) } }
	var (
		update    = func(f *waitFixture) { f.putConfigMap("first", "new") }
		recreate  = func(f *waitFixture) { f.putConfigMap("second", "new") }
		remove    = func(f *waitFixture) { f.server.Delete("configmaps", "prod", "settings") }
		edit      = (*waitFixture).editApp
		reconcile = func(f *waitFixture) { f.queue.Add(cache.MetaObjectToName(f.app)) }
		restart   = func(f *waitFixture) { f.stop(); f.start() }
	)
	for name, test := range map[string]struct {
		steps []step
		want  times // the reconciles, since the first step
	}{
		"an update alone waits for 5 seconds":       {[]step{update}, times{5 * second}},
		"an edit ends the wait":                     {[]step{update, pass(4 * second), edit}, times{4 * second}},
		"any reconcile ends the wait":               {[]step{update, pass(second), reconcile}, times{second}},
		"an update of the metadata changes nothing": {[]step{update, pass(second), update}, times{5 * second}},
		"an edit alone does not wait":               {[]step{edit}, times{0}},
		"a deletion and a creation do not wait":     {[]step{remove, pass(second), recreate}, times{0, second}},
		"a recreation in one event does not wait":   {[]step{recreate}, times{0}},
		"a restart does not wait":                   {[]step{update, pass(second), restart}, times{second}},
		"the progress of a finished rollout does not shorten the wait": {
			[]step{progress(1), pass(second), progress(2), pass(second), progress(3), pass(second), update},
			times{0, 2 * second, 8 * second},
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := &waitFixture{T: t, server: testapi.NewServer(), app: newApp(`{configRef: settings}`)}
				f.putConfigMap("first", "old")
				f.editApp()
				f.start()
				defer func() { f.stop() }()
				time.Sleep(second)

				start := time.Now()
				for _, step := range test.steps {
					step(f)
				}
				time.Sleep(20 * second)

				if got := f.reconcilesSince(start); !slices.Equal(got, test.want) {
					t.Errorf("got reconciles after %v, want %v", got, test.want)
				}
			})
		})
	}
}
