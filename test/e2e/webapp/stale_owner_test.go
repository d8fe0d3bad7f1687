package webapp

import (
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// A WebApp moves to another shard. The old shard never sees that change of the WebApp, but it sees
// the children leave its cache.
func TestOldShardUndoesNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		from, to     string
		spec         string // changes with the move
		editConfig   bool   // before the move; the old shard does not see the edit
		deleteConfig bool   // the old shard sees the deletion, and then only scales
		want         func(*appsv1.Deployment) bool
	}{
		"with a new image":      {to: "blue", spec: `{"image": "web:2"}`, want: e2e.HasImage("web:2")},
		"only the label":        {from: "blue", spec: `{}`, want: e2e.HasImage("web:1")},
		"with a ConfigMap edit": {to: "blue", spec: `{}`, editConfig: true, want: e2e.HasImage("web:1")},
		"the old shard only scales": {
			from:         "blue",
			to:           "green",
			spec:         `{"replicas": 5, "configRef": null}`,
			deleteConfig: true,
			want:         e2e.HasReplicas(5),
		},
		"the new shard only scales": {
			from: "blue",
			spec: `{"replicas": 5, "configRef": "missing"}`,
			want: e2e.HasReplicas(5),
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			move := func(shard, spec string) {
				_, err := f.WebApps.Patch(t.Context(), "web", types.MergePatchType, e2e.ShardMove(shard, spec), metav1.PatchOptions{})
				f.Must(err)
			}
			waitForChildrenIn := func(shard string) {
				f.WaitForDeployment("the shard "+shard, func(d *appsv1.Deployment) bool { return d.Labels[apis.ShardLabel] == shard })
				poll.Eventually(t, "the shard of the Service", func() error {
					service, err := f.Services().Get(t.Context(), "web", metav1.GetOptions{})
					if err != nil {
						return err
					}
					return e2e.Equal(service.Labels[apis.ShardLabel], shard)
				})
			}
			config := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings"}}
			_, err := f.ConfigMaps().Create(t.Context(), config, metav1.CreateOptions{})
			f.Must(err)
			f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = config.Name })
			move(test.from, `{}`)
			oldShard := f.StartLaggingShard(test.from)
			waitForChildrenIn(test.from)
			f.WaitForCondition("Ready", "False RollingOut")

			if test.editConfig {
				oldShard.Silence("webapps", "configmaps")
				config.Data = map[string]string{"color": "blue"}
				_, err = f.ConfigMaps().Update(t.Context(), config, metav1.UpdateOptions{})
				f.Must(err)
			} else {
				oldShard.Silence("webapps")
			}
			move(test.to, test.spec)
			if test.deleteConfig {
				f.Must(f.ConfigMaps().Delete(t.Context(), config.Name, metav1.DeleteOptions{}))
				oldShard.CatchUp()
			}
			newShard := f.StartLaggingShard(test.to)
			oldShard.CatchUp()
			newShard.CatchUp()

			for _, object := range []string{"deployments/web", "services/web"} {
				oldShard.ExpectWritesTo(object)
			}
			if t.Failed() {
				return
			}
			waitForChildrenIn(test.to)
			f.WaitForDeployment("the spec "+test.spec, test.want)
			newShard.ExpectWritesTo("deployments/web", "PATCH deployments/web 200")
		})
	}
}

// The test deletes the children itself, in place of the garbage collector.
func TestChildOfADeletedOwnerIsCreatedAtMostOnce(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"httproutes", "deployments"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.CreateRoute("web", "", "shop")
			f.CreateApp()
			deleteChild := f.Deployments().Delete
			if name == "httproutes" {
				deleteChild = f.GatewayAPI().HTTPRoutes(f.Namespace).Delete
			}
			f.StartControllers() // an earlier process, so the shard does not remember these creations
			f.WaitForHTTPRoute("it to exist", e2e.Exists[*gatewayv1.HTTPRoute])
			f.WaitForCondition("Ready", "False RollingOut")
			f.StopControllers()
			shard := f.StartLaggingShard("")
			shard.Silence("applicationroutes", "webapps")

			f.Must(f.ApplicationRoutes().Delete(t.Context(), "web", metav1.DeleteOptions{}))
			f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationForeground)}))
			for range 2 {
				f.Must(deleteChild(t.Context(), "web", metav1.DeleteOptions{}))
				shard.CatchUp()
			}

			shard.ExpectWritesTo(name+"/web", "PATCH "+name+"/web 201")
		})
	}
}
