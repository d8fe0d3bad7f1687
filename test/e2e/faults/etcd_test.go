//go:build long

package faults

import (
	"errors"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// One of two API servers loses its connection to etcd. It keeps its watches open and continues to
// send bookmarks. Only a consistent read reveals the fault, and a client needs a new connection to
// reach the healthy server.
func TestAPIServerLosesEtcd(t *testing.T) {
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	e2e.InstallCRDs(t, f.ControlPlane)
	resources := []schema.GroupVersionResource{installKinds(f, 1)[0], e2e.ConfigMapResource}
	var toEtcd *etcdProxy
	failing, _, err := f.ControlPlane.AddPeer(t.Context(), func(etcd string) string {
		var err error
		toEtcd, err = newEtcdProxy(etcd)
		f.Must(err)
		t.Cleanup(toEtcd.close)
		return toEtcd.listener.Addr().String()
	})
	f.Must(err)

	// All clients first connect to the API server that will fail. balancer later sends new
	// connections to the healthy server, but deadEnd does not.
	balancer, deadEnd := f.StartProxy(failing), f.StartProxy(failing)
	controller := f.RunBinary(f.KubeconfigOf(balancer.Config()))
	f.CreateApp()
	e2e.Await(t, "the first rollout", deploymentHasImage(f, "web", "web:1"))
	leader := f.Leader()
	original := startInformers(f, clientGo, balancer.Config(), resources[:1], f.Namespace)[0]
	moving := startInformers(f, steadwatch, balancer.Config(), resources, f.Namespace)
	stuck := startInformers(f, steadwatch, deadEnd.Config(), resources, f.Namespace)
	// The informers send no probes while bookmarks advance, so detection takes longest in that state.
	var lastProbe atomic.Pointer[time.Time]
	lastProbe.Store(new(time.Now()))
	deadEnd.Add(faultproxy.Rule{Match: func(r *http.Request) bool {
		if r.URL.Query().Get("limit") == "1" {
			lastProbe.Store(new(time.Now()))
		}
		return false
	}})
	_, err = e2e.TimeUntil(5*time.Minute, func() error { return e2e.Equal(time.Since(*lastProbe.Load()) > 65*time.Second, true) })
	f.Check("no probe for more than a minute", err)

	f.Must(balancer.Route(f.ControlPlane.Config()))
	toEtcd.setCut(true)
	f.PatchApp(`{"image": "web:2"}`)
	_, err = objects(f, resources[0]).Create(t.Context(), newObject(resources[0], "change"), metav1.CreateOptions{})
	f.Must(err)
	change := "{apiVersion: v1, kind: ConfigMap, metadata: {name: change, namespace: " + f.Namespace + "}}"
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(change)))

	var checks sync.WaitGroup
	expect := func(what string, limit time.Duration, check func() error) {
		checks.Go(func() {
			if took, err := e2e.TimeUntil(limit, check); err != nil {
				t.Errorf("%s: not within %s: %v", what, limit, err)
			} else {
				t.Logf("%s: after %s", what, e2e.Seconds(took))
			}
		})
	}
	for n, resource := range resources {
		expect("with a healthy server, the cache of "+resource.Resource+" is current", 155*time.Second, isCached(f, moving[n], "change"))
		expect("without one, the cache of "+resource.Resource+" is reported", 195*time.Second, reportsError(stuck[n]))
	}
	expect("the controller has rolled out the change", 4*time.Minute, deploymentHasImage(f, "web", "web:2"))
	checks.Wait()
	t.Logf("client-go's cache is current by now: %t", isCached(f, original, "change")() == nil)
	f.Check("the holder of the Lease", e2e.Equal(f.Leader(), leader))
	f.Check("the controller's readiness", e2e.IsReady(controller.HealthAddress)())
	for _, i := range stuck {
		f.Check("the report while etcd is still lost", reportsError(i)())
	}

	toEtcd.setCut(false)
	for n, resource := range resources {
		expect("with etcd back, the cache of "+resource.Resource+" is current and not reported", 2*time.Minute, func() error {
			return errors.Join(
				isCached(f, stuck[n], "change")(),
				e2e.Equal(reportedError(stuck[n]), ""),
				e2e.Equal(reportedError(moving[n]), ""),
			)
		})
	}
	checks.Wait()
}

func reportsError(i cache.SharedIndexInformer) func() error {
	return func() error {
		if reportedError(i) == "" {
			return errors.New("got an empty Status().Err, want a reason")
		}
		return nil
	}
}
