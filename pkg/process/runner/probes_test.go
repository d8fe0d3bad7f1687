package runner

import (
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestReadyOnceTheCachesHaveSynced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		server.Put(t, "webapps", webApp("prod", "web"))
		server.Reject(func(r testapi.Request) bool { return r.Resource == "webapps" })
		r := startReplica(t, server)

		r.CheckProbe("while the list is forbidden", "/readyz", "webapp")
		r.CheckProbe("while the list is forbidden", "/healthz", "") // a restart would not help
		r.checkReconciled("while the list is forbidden")

		server.Reject(nil)
		testapi.Advance(maxListBackoff)
		r.CheckProbe("after the list", "/readyz", "")
		r.checkReconciled("after the list", "prod/web")
	})
}

func TestForbiddenListHoldsUpOnlyItsNamespace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		for _, namespace := range []string{"allowed", "forbidden", "unwatched"} {
			server.Put(t, "webapps", webApp(namespace, "web"))
		}
		server.Reject(func(r testapi.Request) bool { return r.Resource == "secrets" && r.Namespace == "forbidden" })
		r := newReplica(t, server, "--namespaces=allowed,forbidden")
		r.mustAdd("webapp", controller.Options{}, func(scope *shared.Scope, queue *controller.Queue) (Controller, error) {
			primary := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, shared.Options{})
			primary.AddEventHandler(queue.EnqueueSelf())
			shared.Namespaced[*corev1.Secret](scope, corev1.SchemeGroupVersion.WithResource("secrets"), shared.Options{})
			return Controller{Primary: primary, Reconcile: succeed}, nil
		})
		r.start()

		r.CheckProbe("while one list is forbidden", "/readyz", "")
		r.checkReconciled("while one list is forbidden", "allowed/web")

		server.Reject(nil)
		testapi.Advance(maxListBackoff)
		r.checkReconciled("after the list", "allowed/web", "forbidden/web")
	})
}
