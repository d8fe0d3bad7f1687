package applicationroute

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestOldShardKeepsTheNewListenerSet(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateSecret("tls")
	f.CreateRoute("web", "", "shop")
	oldShard := f.StartLaggingShard("")
	f.WaitForRouteCondition("Ready", "False ServiceMissing")
	oldShard.Silence("applicationroutes", "httproutes") // so only the ListenerSet shows the move

	_, err := f.ApplicationRoutes().Patch(t.Context(), "web", types.MergePatchType, e2e.ShardMove("blue", `{"tlsSecret": "tls"}`),
		metav1.PatchOptions{})
	f.Must(err)
	f.StartLaggingShard("blue")
	f.WaitForRouteCondition("Ready", "False ServiceMissing")
	oldShard.CatchUp()

	oldShard.ExpectWritesTo("listenersets/web")
	oldShard.ExpectWritesTo("httproutes/web")
}
