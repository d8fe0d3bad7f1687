package migrate

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clientgoscheme "k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	ctrl "sigs.k8s.io/controller-runtime"
	ctrlcache "sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	ctrlconfig "sigs.k8s.io/controller-runtime/pkg/config"
	"sigs.k8s.io/controller-runtime/pkg/metrics/server"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/generated/clientset/versioned"
	"example.com/platform/generated/informers/externalversions"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// docs/guides/migrate.md quotes the lines of this file that call ReadYourWrites.

// newManager returns a controller-runtime manager for one namespace that uses Steadwatch's
// informers.
func newManager(config *rest.Config, namespace string, readsItsWrites bool) (ctrl.Manager, error) {
	scheme := runtime.NewScheme()
	if err := (&runtime.SchemeBuilder{clientgoscheme.AddToScheme, api.AddToScheme}).AddToScheme(scheme); err != nil {
		return nil, err
	}
	options := ctrl.Options{
		Scheme:     scheme,
		Cache:      ctrlcache.Options{DefaultNamespaces: map[string]ctrlcache.Config{namespace: {}}},
		Metrics:    server.Options{BindAddress: "0"},
		Controller: ctrlconfig.Controller{SkipNameValidation: new(true)},
	}
	monitor := &informer.Monitor{}
	options.Cache.NewInformer = adapter.NewInformerFunc(config, adapter.CacheOptions{Monitor: monitor})
	if !readsItsWrites {
		return ctrl.NewManager(config, options)
	}
	config = monitor.ReadYourWrites(config)
	manager, err := ctrl.NewManager(config, options)
	return manager, err
}

// frozenWatches returns the config of an administrator whose watches deliver nothing. A cache can then only know what was written
// with that config.
func (f *fixture) frozenWatches() *rest.Config {
	proxy, err := faultproxy.Start(f.control.Config())
	f.must(err)
	f.Cleanup(proxy.Close)
	proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true})
	return proxy.Config()
}

func TestControllerRuntimeReadsItsWrites(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	manager, err := newManager(f.frozenWatches(), f.namespace, true)
	f.must(err)
	byOwner := func(o client.Object) []string { return []string{o.GetLabels()["owner"]} }
	f.must(manager.GetFieldIndexer().IndexField(ctx, &corev1.ConfigMap{}, "owner", byOwner))
	stopped := make(chan error)
	go func() { stopped <- manager.Start(ctx) }()
	t.Cleanup(func() { f.must(<-stopped) })
	manager.GetCache().WaitForCacheSync(ctx)
	c := manager.GetClient()
	expectOwned := func(when, owner string, want int) {
		t.Helper()
		var list corev1.ConfigMapList
		f.must(c.List(ctx, &list, client.MatchingFields{"owner": owner}))
		if len(list.Items) != want {
			t.Errorf("%s: got %d ConfigMaps of %s, want %d", when, len(list.Items), owner, want)
		}
	}

	child := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: f.namespace, GenerateName: "child-"}}
	child.Labels = map[string]string{"owner": "a"}
	f.must(c.Create(ctx, child))
	expectOwned("after Create", "a", 1)

	child.Labels["owner"] = "b"
	f.must(c.Update(ctx, child))
	expectOwned("after Update", "a", 0)
	expectOwned("after Update", "b", 1)

	f.must(c.Delete(ctx, child))
	expectOwned("after Delete", "b", 1)
	var deleted corev1.ConfigMap
	f.must(c.Get(ctx, client.ObjectKeyFromObject(child), &deleted))
	if deleted.DeletionTimestamp == nil {
		t.Error("got no deletionTimestamp after Delete, want one")
	}
}

func TestGeneratedListerReadsTheWritesOfItsOwnClusterAndNamespace(t *testing.T) {
	t.Parallel()
	f, ctx := newFixture(t), t.Context()
	config, monitor := f.frozenWatches(), &informer.Monitor{}

	config = monitor.ReadYourWrites(config)
	client := versioned.NewForConfigOrDie(config)
	factory := externalversions.NewSharedInformerFactoryWithOptions(client, time.Hour, externalversions.WithNamespace(f.namespace))
	f.must(adapter.Register(factory, config, &api.Foo{}, fooResource, informer.Options{Monitor: monitor}))
	list := namesFrom(factory.Example().V1().Foos().Lister())
	factory.Start(ctx.Done())
	t.Cleanup(factory.Shutdown)
	factory.WaitForCacheSync(ctx.Done())

	otherHost := versioned.NewForConfigOrDie(monitor.ReadYourWrites(f.control.Config()))
	create := func(client versioned.Interface, namespace, name string) {
		foo := &api.Foo{
			ObjectMeta: metav1.ObjectMeta{Name: name},
			Spec:       api.FooSpec{DeploymentName: "web", Replicas: 1},
		}
		_, err := client.ExampleV1().Foos(namespace).Create(ctx, foo, metav1.CreateOptions{})
		f.must(err)
	}
	create(client, f.namespace, "ours")
	create(client, f.control.Namespace(t), "other-namespace")
	create(otherHost, f.namespace, "other-host")

	if got, err := list(ctx); err != nil || fmt.Sprint(got) != "[ours]" {
		t.Errorf("got the Foos %q and the error %v, want only the one named ours", got, err)
	}
}

// countingOperator gives each Foo a ConfigMap for each replica. It creates them with generateName, one in each reconcile, and counts
// them in its cache.
func countingOperator(readsItsWrites bool) sweep.RunFunc {
	return func(ctx context.Context, config *rest.Config) error {
		manager, err := newManager(config, sweep.Namespace(ctx), readsItsWrites)
		if err != nil {
			return err
		}
		c := manager.GetClient()
		createOne := func(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
			var foo api.Foo
			if err := c.Get(ctx, request.NamespacedName, &foo); err != nil {
				return ctrl.Result{}, client.IgnoreNotFound(err)
			}
			var children corev1.ConfigMapList
			labels := client.MatchingLabels{"foo": foo.Name}
			if err := c.List(ctx, &children, labels); err != nil || len(children.Items) >= int(foo.Spec.Replicas) {
				return ctrl.Result{}, err
			}
			child := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Namespace: foo.Namespace, GenerateName: "child-", Labels: labels}}
			if err := ctrl.SetControllerReference(&foo, child, c.Scheme()); err != nil {
				return ctrl.Result{}, err
			}
			return ctrl.Result{}, c.Create(ctx, child)
		}
		err = ctrl.NewControllerManagedBy(manager).For(&api.Foo{}).Owns(&corev1.ConfigMap{}).Complete(reconcile.Func(createOne))
		if err != nil {
			return err
		}
		return manager.Start(ctx)
	}
}

func TestSweepFindsDuplicateChildrenOnlyWithoutReadYourWrites(t *testing.T) {
	t.Parallel()
	const foo = "{apiVersion: example.com/v1, kind: Foo, metadata: {name: shop}, "
	for name, test := range map[string]struct {
		readsItsWrites bool
		runs           string
		wantDuplicate  bool
	}{
		"a late watch, without read-your-writes": {false, "late-configmaps", true},
		"a late watch":                           {true, "step.-late-", false},
		"a lost response and a late watch":       {true, "lost-late-after-create", true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			scenario := sweep.Scenario{
				ControlPlane: newFixture(t).control,
				Controller:   countingOperator(test.readsItsWrites),
				Steps: []sweep.Step{
					{
						Apply: foo + "spec: {deploymentName: web, replicas: 1}}",
						Want:  "{apiVersion: v1, kind: ConfigMap}",
					},
					{Patch: foo + "spec: {deploymentName: www}}", NoFaults: true}, // only causes another reconcile
				},
			}

			report, err := sweep.Run(t.Context(), scenario, sweep.Options{Only: regexp.MustCompile(test.runs)})

			if err != nil {
				t.Fatal(err)
			}
			if test.wantDuplicate && !strings.Contains(strings.Join(report.Causes, "\n"), "ConfigMap/child-*: 2 exist, expected 1") {
				t.Errorf("got the report %s, want a second ConfigMap", report)
			}
			if !test.wantDuplicate && (report.Runs == 0 || len(report.Causes) > 0) {
				t.Errorf("got the report %s, want runs without findings", report)
			}
		})
	}
}
