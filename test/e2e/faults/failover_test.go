//go:build long

package faults

import (
	"context"
	"flag"
	"fmt"
	"regexp"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var (
	failovers = flag.Int("failovers", 20, "how many failovers TestFailover makes for each controller")
	cutOff    = flag.Duration("cut-off", 45*time.Second, "for how long TestFailover cuts a standby off")
)

// replica is a running manager whose controller "webapp" makes a Deployment from a WebApp and its ConfigMap.
type replica struct {
	health, metrics string       // addresses
	terminate       func() error // releases the Lease
}

// A standby whose cache has missed a change becomes the leader, and must not undo what its predecessor has rolled out.
func TestFailover(t *testing.T) {
	control := e2e.SharedControlPlane(t)
	e2e.ControllerBinary(t) // build it now, outside of any timed wait
	controllers := map[string]func(*e2e.Fixture, *rest.Config) replica{
		"binary":        binaryReplica,
		"without child": plainReplica,
	}
	var subtests sync.WaitGroup // all at once, whatever -parallel says
	defer subtests.Wait()
	for n := range *failovers {
		behind, fault := []string{"webapps", "configmaps"}[n%2], []string{"cut off", "silent"}[n/2%2]
		for name, start := range controllers {
			subtests.Go(func() {
				t.Run(fmt.Sprintf("%s/%s/%s/%d", name, fault, behind, n), func(t *testing.T) {
					failOver(e2e.NewFixture(t, control), start, fault, behind)
				})
			})
			time.Sleep(time.Second) // so that the starts do not compete for the CPU
		}
	}
}

// failOver changes the object of one resource while the standby has a fault, and then ends the leader.
func failOver(f *e2e.Fixture, start func(*e2e.Fixture, *rest.Config) replica, fault, resource string) {
	setConfig := func(value string) {
		const configMap = "{apiVersion: v1, kind: ConfigMap, metadata: {name: web, namespace: %s}, data: {key: %s}}"
		f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, configMap, f.Namespace, value)))
	}
	// The Deployment's generation counts the changes of its spec, so it reveals even a brief
	// rollback.
	hasGeneration := func(want int64) func() error {
		return func() error {
			d, err := f.Deployments().Get(f.Context(), "web", metav1.GetOptions{})
			if err != nil {
				return err
			}
			return e2e.Equal(d.Generation, want)
		}
	}
	setConfig("one")
	f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "web" })
	leader := start(f, f.ControlPlane.Config())
	e2e.Await(f, "the first rollout", hasGeneration(1))
	proxy := f.StartProxy(f.ControlPlane.Config())
	standby := start(f, proxy.Config())
	e2e.Await(f, "the standby", e2e.IsReady(standby.health))

	lift := func() {}
	if fault == "silent" {
		lift = proxy.Add(faultproxy.Rule{URL: "/" + resource + "?", Match: faultproxy.IsWatch, Freeze: true})
	} else {
		proxy.Close()
		time.Sleep(*cutOff)
	}
	if resource == "webapps" {
		f.PatchApp(`{"image": "web:2"}`)
	} else {
		setConfig("two")
	}
	e2e.Await(f, "the second rollout", hasGeneration(2))
	f.Must(leader.terminate())
	if fault == "cut off" {
		f.Must(proxy.Restart())
	}

	reconciled := regexp.MustCompile(`_count\{controller="webapp",result="success"\} [1-9]`)
	took := e2e.Await(f, "the new leader to reconcile", func() error {
		return e2e.Equal(reconciled.MatchString(e2e.HTTPGet("http://"+standby.metrics+"/metrics")), true)
	})
	f.Logf("the new leader has reconciled after %s", e2e.Seconds(took))
	lift()
	f.PatchApp(`{"image": "web:3"}`)
	took = e2e.Await(f, "the new leader's rollout", deploymentHasImage(f, "web", "web:3"))
	f.Logf("the next change has waited for %s", e2e.Seconds(took))
	f.Check("the Deployment's generation after three rollouts", hasGeneration(3)())
}

func binaryReplica(f *e2e.Fixture, config *rest.Config) replica {
	p := f.RunBinary(f.KubeconfigOf(config))
	return replica{p.HealthAddress, p.MetricsAddress, p.Terminate}
}

// plainReplica runs a controller that trusts its caches without any checks. Only the manager keeps
// it from acting on stale data.
func plainReplica(f *e2e.Fixture, config *rest.Config) replica {
	o := f.ManagerOptions()
	o.Config = config
	m, err := manager.New(o)
	f.Must(err)
	deployments := kubernetes.NewForConfigOrDie(m.Config).AppsV1().Deployments(f.Namespace)
	setUp := func(scope *shared.Scope, q *controller.Queue) (manager.Controller, error) {
		apps := shared.Namespaced[*v1alpha1.WebApp](scope, webapp.Resource, shared.Options{})
		configs := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{})
		apps.AddEventHandler(q.EnqueueSelf())
		configs.AddEventHandler(q.EnqueueSelf()) // a ConfigMap is named after its WebApp
		return manager.Controller{Primary: apps, Reconcile: func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			app, err := apps.Get(key)
			if err != nil {
				return controller.Result{}, err
			}
			configMap, err := configs.Get(key)
			if err != nil {
				return controller.Result{}, err
			}
			deployment := fmt.Appendf(nil, plainDeployment, app.Spec.Image, configMap.Data["key"])
			_, err = deployments.Patch(ctx, key.Name, types.ApplyPatchType, deployment, metav1.PatchOptions{FieldManager: "plain"})
			return controller.Result{}, err
		}}, nil
	}
	f.Must(m.Add(f.Context(), "webapp", controller.Options{}, setUp))

	ctx, cancel := context.WithCancel(f.Context())
	result := make(chan error, 1)
	go func() { result <- m.Run(ctx) }()
	terminate := sync.OnceValue(func() error { cancel(); return <-result })
	f.Cleanup(func() { f.Check("the manager's result", terminate()) })
	return replica{o.HealthAddress, o.MetricsAddress, terminate}
}

const plainDeployment = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: %q, args: [%q]}]}}`
