package migrate

import (
	"context"
	"errors"
	"net/http"
	"strconv"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// replicaController is written like Kubernetes' ReplicaSet controller. For a ConfigMap, it creates
// as many Secrets as the key "replicas" says. It creates no more while it still expects the events
// for earlier Secrets. Kubernetes lets such expectations expire after 5 minutes.
type replicaController struct {
	client   kubernetes.Interface
	owners   corelisters.ConfigMapNamespaceLister
	children corelisters.SecretNamespaceLister
	expected atomic.Int32 // creations whose events have not arrived
}

func (c *replicaController) onChildAdded(o any) {
	if _, err := c.owners.Get(o.(*corev1.Secret).Labels["owner"]); err != nil {
		return // existing controllers take any error for NotFound
	}
	c.expected.Add(-1)
}

func (c *replicaController) reconcile(ctx context.Context, name string) error {
	if c.expected.Load() > 0 {
		return errors.New("events are still expected")
	}
	owner, getErr := c.owners.Get(name)
	children, listErr := c.children.List(labels.Everything())
	if err := errors.Join(getErr, listErr); err != nil {
		return err
	}
	replicas, err := strconv.Atoi(owner.Data["replicas"])
	for n := len(children); n < replicas && err == nil; n++ {
		child := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{GenerateName: name, Labels: map[string]string{"owner": name}}}
		c.expected.Add(1)
		if _, err = c.client.CoreV1().Secrets(owner.Namespace).Create(ctx, child, metav1.CreateOptions{}); err != nil {
			c.expected.Add(-1)
		}
	}
	// In kube-controller-manager, the Deployment controller makes this write to the ReplicaSet.
	_, updateErr := c.client.CoreV1().ConfigMaps(owner.Namespace).Update(ctx, owner, metav1.UpdateOptions{})
	return errors.Join(err, updateErr)
}

// The API server starts to respond with 503 in the middle of a scale-up. The events of the first
// children arrive late, after the write to the owner has failed.
func TestControllerWithExpectationsRecoversFromAnOutage(t *testing.T) {
	t.Parallel()
	for _, library := range []string{"client-go", "steadwatch"} {
		t.Run(library, func(t *testing.T) {
			control := plane.ForTest(t)
			namespace, admin := control.Namespace(t), kubernetes.NewForConfigOrDie(control.Config()).CoreV1()
			owner := &corev1.ConfigMap{
				ObjectMeta: metav1.ObjectMeta{Name: "web"},
				Data:       map[string]string{"replicas": "8"},
			}
			_, err := admin.ConfigMaps(namespace).Create(t.Context(), owner, metav1.CreateOptions{})
			must(t, err)
			proxy, err := faultproxy.Start(control.Config())
			must(t, err)
			t.Cleanup(proxy.Close)
			c, events := startReplicaController(t, library, proxy.Config(), namespace)

			requests := 0
			deliverEvents := proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true})
			endOutage := proxy.Add(faultproxy.Rule{
				Status: http.StatusServiceUnavailable,
				Match: func(r *http.Request) bool {
					if r.Method == http.MethodPost {
						requests++
					}
					return requests > 5 && !faultproxy.IsWatch(r)
				},
			})
			if err := c.reconcile(t.Context(), "web"); !apierrors.IsServiceUnavailable(err) {
				t.Fatalf("got the error %v from the scale-up, want a 503", err)
			}
			deliverEvents()
			poll.Eventually(t, "the events of the first children", func() error { return e2e.Equal(events.Load(), 5) })
			endOutage()

			poll.Eventually(t, "a reconcile to succeed", func() error { return c.reconcile(t.Context(), "web") })
			children, err := admin.Secrets(namespace).List(t.Context(), metav1.ListOptions{})
			must(t, err)
			must(t, e2e.Equal(len(children.Items), 8))
		})
	}
}

// startReplicaController returns a controller whose caches have synced, and the number of events
// that its handler has processed.
func startReplicaController(t *testing.T, library string, config *rest.Config, namespace string) (*replicaController, *atomic.Int32) {
	factory := informers.NewSharedInformerFactoryWithOptions(kubernetes.NewForConfigOrDie(config), 0, informers.WithNamespace(namespace))
	if library == "steadwatch" {
		o := informer.Options{Monitor: &informer.Monitor{}}
		must(t, adapter.Register(factory, config, &corev1.ConfigMap{}, corev1.SchemeGroupVersion.WithResource("configmaps"), o))
		must(t, adapter.Register(factory, config, &corev1.Secret{}, corev1.SchemeGroupVersion.WithResource("secrets"), o))
		config = o.Monitor.ReadYourWrites(config)
	}
	c, events := &replicaController{
		client:   kubernetes.NewForConfigOrDie(config),
		owners:   factory.Core().V1().ConfigMaps().Lister().ConfigMaps(namespace),
		children: factory.Core().V1().Secrets().Lister().Secrets(namespace),
	}, &atomic.Int32{}
	_, err := factory.Core().V1().Secrets().Informer().AddEventHandler(cache.ResourceEventHandlerFuncs{AddFunc: func(o any) {
		c.onChildAdded(o)
		events.Add(1)
	}})
	must(t, err)
	factory.StartWithContext(t.Context())
	t.Cleanup(factory.Shutdown)
	factory.WaitForCacheSync(t.Context().Done())
	return c, events
}
