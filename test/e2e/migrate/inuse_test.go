package migrate

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/client-go/kubernetes"
	kubefake "k8s.io/client-go/kubernetes/fake"
	"k8s.io/client-go/rest"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/generated/clientset/versioned"
	"example.com/platform/generated/clientset/versioned/fake"
	"example.com/platform/generated/informers/externalversions"
	listers "example.com/platform/generated/listers/example/v1"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const inUseFinalizer = "example.com/in-use"

// protectionController keeps a deleted Deployment for as long as a Foo refers to it.
type protectionController struct {
	kube    kubernetes.Interface
	foos    listers.FooLister
	monitor *informer.Monitor // nil in unit tests
}

// docs/guides/migrate.md quotes this function.

func (c *protectionController) isInUse(d *appsv1.Deployment) (bool, error) {
	if err := c.monitor.ListError("", fooResource, d.Namespace, labels.Everything()); err != nil {
		return false, err // retry, and meanwhile keep the finalizer
	}
	foos, err := c.foos.Foos(d.Namespace).List(labels.Everything())
	return slices.ContainsFunc(foos, func(foo *api.Foo) bool { return foo.Spec.DeploymentName == d.Name }), err
}

// reconcile removes the finalizer of a deleted Deployment that is not in use.
func (c *protectionController) reconcile(ctx context.Context, namespace, name string) error {
	deployments := c.kube.AppsV1().Deployments(namespace)
	d, err := deployments.Get(ctx, name, metav1.GetOptions{})
	if err != nil || d.DeletionTimestamp == nil {
		return err
	}
	if isInUse, err := c.isInUse(d); err != nil || isInUse {
		return err
	}
	d.Finalizers = slices.DeleteFunc(d.Finalizers, func(f string) bool { return f == inUseFinalizer })
	_, err = deployments.Update(ctx, d, metav1.UpdateOptions{})
	return err
}

// startProtectionController starts the factory, and waits for its cache.
func startProtectionController(t *testing.T, kube kubernetes.Interface, factory externalversions.SharedInformerFactory,
	monitor *informer.Monitor) *protectionController {
	c := &protectionController{kube: kube, foos: factory.Example().V1().Foos().Lister(), monitor: monitor}
	factory.Start(t.Context().Done())
	t.Cleanup(factory.Shutdown)
	factory.WaitForCacheSync(t.Context().Done())
	return c
}

func protectedDeployment(namespace, name string) *appsv1.Deployment {
	d := e2e.NewDeployment(name)
	d.Namespace, d.Finalizers = namespace, []string{inUseFinalizer}
	return d
}

// Without the fix, the controller has no Monitor to ask.
func TestFinalizerOfADeploymentThatAnUndecodableFooUses(t *testing.T) {
	for name, hasFix := range map[string]bool{"is removed without the fix": false, "stays with the fix": true} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t)
			kube := kubernetes.NewForConfigOrDie(f.control.Config())
			deployments := kube.AppsV1().Deployments(f.namespace)
			_, err := deployments.Create(t.Context(), protectedDeployment(f.namespace, "web"), metav1.CreateOptions{})
			f.must(err)
			f.must(deployments.Delete(t.Context(), "web", metav1.DeleteOptions{}))
			isGone := func() bool {
				_, err := deployments.Get(t.Context(), "web", metav1.GetOptions{})
				return apierrors.IsNotFound(err)
			}
			f.storeFoo("user", `"many"`)

			var monitor *informer.Monitor
			if hasFix {
				monitor = &informer.Monitor{}
			}
			config := f.control.Config()
			client := versioned.NewForConfigOrDie(config)
			factory := externalversions.NewSharedInformerFactoryWithOptions(client, time.Hour, externalversions.WithNamespace(f.namespace))
			f.must(adapter.Register(factory, config, &api.Foo{}, fooResource, informer.Options{Monitor: monitor}))
			c := startProtectionController(t, kube, factory, monitor)

			err = c.reconcile(t.Context(), f.namespace, "web")

			if isGone() == hasFix || informer.IsUndecodable(err) != hasFix {
				t.Fatalf("got the error %v, and the Deployment is gone: %t", err, isGone())
			}
			if hasFix {
				_ = client.ExampleV1().Foos(f.namespace).Delete(t.Context(), "user", metav1.DeleteOptions{}) // checked below
				poll.Eventually(t, "a retry to succeed", func() error { return c.reconcile(t.Context(), f.namespace, "web") })
				f.must(e2e.Equal(isGone(), true))
			}
		})
	}
}

func TestFixWorksWithFakeClientsets(t *testing.T) {
	foo := &api.Foo{
		ObjectMeta: metav1.ObjectMeta{Namespace: "a", Name: "user"},
		Spec:       api.FooSpec{DeploymentName: "used"},
	}
	for name, wantFinalizers := range map[string]int{"used": 1, "unused": 0} {
		d := protectedDeployment("a", name)
		d.DeletionTimestamp = new(metav1.Now())
		kube := kubefake.NewClientset(d)
		c := startProtectionController(t, kube, externalversions.NewSharedInformerFactory(fake.NewSimpleClientset(foo), 0), nil)

		must(t, c.reconcile(t.Context(), "a", name))

		d, err := kube.AppsV1().Deployments("a").Get(t.Context(), name, metav1.GetOptions{})
		must(t, err)
		must(t, e2e.Equal(len(d.Finalizers), wantFinalizers))
	}
}

// The types of this factory are not in client-go's scheme.
func TestRegisterRefusesTheResourceOfAnotherCustomKind(t *testing.T) {
	factory := externalversions.NewSharedInformerFactory(fake.NewSimpleClientset(), 0)

	err := adapter.Register(factory, &rest.Config{}, &api.Tenant{}, fooResource, informer.Options{})

	must(t, e2e.Contains(fmt.Sprint(err), "*v1.Tenant", "*v1.Foo"))
}
