package controller

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// A controller starts, finds the objects of two tenants, and calls a dependency for each object.
// For one tenant, the call hangs for the whole test. That tenant has more objects than there are
// workers. It would soon occupy all workers permanently if the queue were a FIFO, or if namespaces
// took turns key by key.
func TestOtherTenantsConvergeWhileADependencyHangsForOne(t *testing.T) {
	t.Parallel()
	healthy := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	stuck := e2e.NewFixture(t, healthy.ControlPlane)
	labels := map[string]string{"provisioner": healthy.Namespace} // the cluster is shared
	stuck.CreateLabeledConfigMaps(10, labels)
	healthy.CreateLabeledConfigMaps(100, labels)
	dependency := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if r.FormValue("tenant") == stuck.Namespace {
			<-t.Context().Done()
		}
	}))
	t.Cleanup(dependency.Close)

	o := healthy.ManagerOptions()
	o.Namespaces, o.DebugAddress = nil, e2e.FreeAddress(t)
	runProvisioner(healthy, o, "provisioner="+healthy.Namespace, dependency.URL)

	poll.Eventually(t, "the objects of the healthy tenant", func() error {
		provisioned, err := healthy.ConfigMaps().List(t.Context(), metav1.ListOptions{LabelSelector: "provisioned"})
		if err != nil {
			return err
		}
		return e2e.Equal(len(provisioned.Items), 100)
	})

	// The stuck tenant now gets all workers but one, and the debug endpoints say so.
	poll.Eventually(t, "the explanation of a queued key", func() error {
		queue := e2e.HTTPGet("http://" + o.DebugAddress + "/debug/queue")
		if err := e2e.Contains(queue, "4 processing on 5 workers", "namespace  "+stuck.Namespace, "Queued "); err != nil {
			return err
		}
		_, queued, _ := strings.Cut(queue, "Queued ")
		// Read the key again in each attempt, because a worker that finishes with the healthy
		// tenant takes this key.
		next := strings.Fields(queued)[1]
		return e2e.Contains(e2e.HTTPGet("http://"+o.DebugAddress+"/debug/explain?key="+next),
			"has waited for a worker", "its limit of 4 workers, held by "+stuck.Namespace+"/")
	})
}

// runProvisioner runs a manager until the test ends. Its controller calls url for each selected ConfigMap, and labels it.
func runProvisioner(f *e2e.Fixture, o *manager.Options, selector, url string) {
	f.Helper()
	m, err := manager.New(o)
	f.Must(err)
	kube := kubernetes.NewForConfigOrDie(m.Config)
	provision := func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		response, err := http.Get(url + "?tenant=" + key.Namespace)
		if err != nil {
			return controller.Result{}, err
		}
		defer response.Body.Close()
		_, err = kube.CoreV1().ConfigMaps(key.Namespace).Patch(ctx, key.Name, types.MergePatchType,
			[]byte(`{"metadata": {"labels": {"provisioned": "true"}}}`), metav1.PatchOptions{})
		return controller.Result{}, err
	}
	setUp := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		primary := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{LabelSelector: selector})
		primary.AddEventHandler(queue.EnqueueSelf())
		return manager.Controller{Primary: primary, Reconcile: provision}, nil
	}
	f.Must(m.Add(f.Context(), "provisioner", controller.Options{}, setUp))
	f.RunManager(m)
}
