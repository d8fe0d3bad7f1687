//go:build long

package system

import (
	"errors"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// One of two API servers loses etcd. It keeps its watches open and sends bookmarks, so only a consistent read shows the
// fault, and only a new connection gets away from it.
func TestAPIServerLosesEtcd(t *testing.T) {
	takeTurns(t)
	f := newFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	installCRDs(t, f.control)
	resources := []schema.GroupVersionResource{f.installKinds(1)[0], configMaps}
	failing, err := f.control.AddPeer(t.Context())
	f.must(err)

	// All clients connect to the API server that will fail. One load balancer will notice that, the other has no choice.
	balancer, deadEnd := f.startProxy(failing.Config()), f.startProxy(failing.Config())
	controller := f.runBinary(f.kubeconfigOf(balancer.Config()))
	f.createApp()
	await(t, "the first rollout", f.deploymentHasImage("web", "web:1"))
	leader := f.leader()
	// The informers start last, so that their next consistent read is as far off as it can be.
	original := f.startInformers(clientGo, balancer.Config(), resources[:1], f.ns)[0]
	moving := f.startInformers(steadwatch, balancer.Config(), resources, f.ns)
	stuck := f.startInformers(steadwatch, deadEnd.Config(), resources, f.ns)

	f.must(balancer.Route(f.control.Config()))
	failing.CutEtcd()
	f.patchApp(`{"image": "web:2"}`)
	_, err = f.objects(resources[0]).Create(t.Context(), newObject(resources[0], "change"), metav1.CreateOptions{})
	f.must(err)
	f.must(f.control.Apply(t.Context(), []byte("{apiVersion: v1, kind: ConfigMap, metadata: {name: change, namespace: "+f.ns+"}}")))

	var checks sync.WaitGroup
	expect := func(what string, limit time.Duration, check func() error) {
		checks.Go(func() {
			if took, err := timeUntil(limit, check); err != nil {
				t.Errorf("%s: not within %s: %v", what, limit, err)
			} else {
				t.Logf("%s: after %s", what, seconds(took))
			}
		})
	}
	for n, resource := range resources {
		expect("with a healthy server, the cache of "+resource.Resource+" is current", 100*time.Second, f.isCached(moving[n], "change"))
		expect("without one, the cache of "+resource.Resource+" is reported", 2*time.Minute, reportsError(stuck[n]))
	}
	expect("the controller has rolled out the change", 4*time.Minute, f.deploymentHasImage("web", "web:2"))
	checks.Wait()
	t.Logf("client-go's cache is current by now: %t", f.isCached(original, "change")() == nil)
	f.check("the holder of the Lease", equal(f.leader(), leader))
	f.check("the controller's readiness", isReady(controller.health)())
	for _, i := range stuck {
		f.check("the report while etcd is still lost", reportsError(i)())
	}

	failing.HealEtcd()
	for n, resource := range resources {
		expect("with etcd back, the cache of "+resource.Resource+" is current and not reported", 2*time.Minute, func() error {
			return errors.Join(f.isCached(stuck[n], "change")(), equal(reportedError(stuck[n]), ""), equal(reportedError(moving[n]), ""))
		})
	}
	checks.Wait()
}

func reportsError(i cache.SharedIndexInformer) func() error {
	return func() error {
		if reportedError(i) == "" {
			return errors.New("got an empty Status().Error, want a reason")
		}
		return nil
	}
}
