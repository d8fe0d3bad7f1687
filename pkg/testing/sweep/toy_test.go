package sweep_test

import (
	"context"
	"fmt"
	"maps"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// toy is a controller on plain client-go. Its only owner is the ConfigMap "spec", and every event causes a reconcile.
type toy struct {
	ctx        context.Context
	namespace  string
	kube       kubernetes.Interface
	configMaps coreclient.ConfigMapInterface
	secrets    coreclient.SecretInterface
	informers  informers.SharedInformerFactory
	queue      workqueue.TypedRateLimitingInterface[string]

	hasRestarted bool // set only by the controllers that use it
}

// reconcileFunc reconciles the owner. spec is a copy from the cache.
type reconcileFunc func(spec *corev1.ConfigMap) error

// newToy returns a controller that calls setUp each time it starts. The function that setUp returns
// is called only while the owner exists.
func newToy(setUp func(*toy) reconcileFunc) sweep.RunFunc {
	return func(ctx context.Context, config *rest.Config) error {
		kube, namespace := kubernetes.NewForConfigOrDie(config), sweep.Namespace(ctx)
		backoff := workqueue.NewTypedItemExponentialFailureRateLimiter[string](5*time.Millisecond, time.Second)
		c := &toy{
			ctx: ctx, namespace: namespace, kube: kube,
			configMaps: kube.CoreV1().ConfigMaps(namespace), secrets: kube.CoreV1().Secrets(namespace),
			informers: informers.NewSharedInformerFactory(kube, 0), // all namespaces, like most controllers
			queue:     workqueue.NewTypedRateLimitingQueue(backoff),
		}
		c.watch(c.informers.Core().V1().ConfigMaps().Informer())
		reconcile := setUp(c)
		c.informers.StartWithContext(ctx)
		c.informers.WaitForCacheSyncWithContext(ctx)
		context.AfterFunc(ctx, c.queue.ShutDown)
		for {
			key, shutDown := c.queue.Get()
			if shutDown || ctx.Err() != nil {
				return nil
			}
			if spec := c.cachedSpec(); spec != nil {
				if err := reconcile(spec); err != nil {
					klog.FromContext(ctx).Error(err, "Reconcile failed")
					c.queue.AddRateLimited(key)
				}
			}
			c.queue.Done(key)
		}
	}
}

func (c *toy) watch(informer cache.SharedIndexInformer) {
	enqueue := func(any) { c.queue.Add("spec") }
	handler := cache.ResourceEventHandlerFuncs{
		AddFunc:    enqueue,
		UpdateFunc: func(_, o any) { enqueue(o) },
		DeleteFunc: enqueue,
	}
	_, _ = informer.AddEventHandler(handler) // fails only after the informer has stopped
}

// cachedSpec returns a copy of the cached owner, or nil if it is not in the cache.
func (c *toy) cachedSpec() *corev1.ConfigMap {
	spec, _ := c.informers.Core().V1().ConfigMaps().Lister().ConfigMaps(c.namespace).Get("spec") // the only error is NotFound
	return spec.DeepCopy()
}

func (c *toy) update(m *corev1.ConfigMap) error {
	_, err := c.configMaps.Update(c.ctx, m, metav1.UpdateOptions{})
	return err
}

// annotate sets an annotation of the owner, unless it has that value.
func (c *toy) annotate(spec *corev1.ConfigMap, key, value string) error {
	if spec.Annotations[key] == value {
		return nil
	}
	metav1.SetMetaDataAnnotation(&spec.ObjectMeta, key, value)
	return c.update(spec)
}

// ensureCopy makes the ConfigMap "copy" have the data of the owner.
func (c *toy) ensureCopy(spec *corev1.ConfigMap) (hasChanged bool, _ error) {
	current, err := c.configMaps.Get(c.ctx, "copy", metav1.GetOptions{})
	switch {
	case apierrors.IsNotFound(err):
		_, err = c.configMaps.Create(c.ctx, &corev1.ConfigMap{ObjectMeta: named("copy"), Data: spec.Data}, metav1.CreateOptions{})
		return true, err
	case err != nil || maps.Equal(current.Data, spec.Data):
		return false, err
	}
	current.Data = spec.Data
	return true, c.update(current)
}

// ensureSecret creates a Secret with secretData and the namespace, unless it exists.
func (c *toy) ensureSecret(meta metav1.ObjectMeta) error {
	secret := &corev1.Secret{
		ObjectMeta: meta,
		StringData: map[string]string{"key": secretData + "@" + c.namespace + "\nword"},
	}
	_, err := c.secrets.Create(c.ctx, secret, metav1.CreateOptions{})
	return unless(apierrors.IsAlreadyExists, err)
}

const secretData = "hunter2"

func named(name string) metav1.ObjectMeta { return metav1.ObjectMeta{Name: name} }

func unless(isExpected func(error) bool, err error) error {
	if isExpected(err) {
		return nil
	}
	return err
}

// spec returns the owner as YAML. data is the content of its data field, such as "v: '1'".
func spec(data string) string {
	return fmt.Sprintf("{apiVersion: v1, kind: ConfigMap, metadata: {name: spec}, data: {%s}}", data)
}
