package system

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// shardMove returns a merge patch that moves an object to a shard and changes its spec.
func shardMove(shard, spec string) []byte {
	label := "null"
	if shard != "" {
		label = toJSON(shard)
	}
	return fmt.Appendf(nil, `{"metadata": {"labels": {%q: %s}}, "spec": %s}`, informer.ShardLabel, label, spec)
}

// The old shard never sees the move, but it sees the children leave.
func TestOldShardUndoesNothing(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		from, to     string
		spec         string // changes with the move
		editConfig   bool   // before the move, which the old shard does not see either
		deleteConfig bool   // which the old shard sees, so that it only scales
		want         func(*appsv1.Deployment) bool
	}{
		"with a new image":      {to: "blue", spec: `{"image": "web:2"}`, want: hasImage("web:2")},
		"only the label":        {from: "blue", spec: `{}`, want: hasImage("web:1")},
		"with a ConfigMap edit": {to: "blue", spec: `{}`, editConfig: true, want: hasImage("web:1")},
		"the old shard only scales": {
			from: "blue", to: "green", spec: `{"replicas": 5, "configRef": null}`, deleteConfig: true, want: hasReplicas(5),
		},
		"the new shard only scales": {from: "blue", spec: `{"replicas": 5, "configRef": "missing"}`, want: hasReplicas(5)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, sharedCluster(t))
			move := func(shard, spec string) {
				_, err := f.apps.Patch(t.Context(), "web", types.MergePatchType, shardMove(shard, spec), metav1.PatchOptions{})
				f.must(err)
			}
			waitForChildrenIn := func(shard string) {
				f.waitForDeployment("the shard "+shard, func(d *appsv1.Deployment) bool { return d.Labels[informer.ShardLabel] == shard })
				poll.Eventually(t, "the shard of the Service", func() error {
					service, err := f.services().Get(t.Context(), "web", metav1.GetOptions{})
					if err != nil {
						return err
					}
					return equal(service.Labels[informer.ShardLabel], shard)
				})
			}
			config := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings"}}
			_, err := f.configMaps().Create(t.Context(), config, metav1.CreateOptions{})
			f.must(err)
			f.createApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = config.Name })
			move(test.from, `{}`)
			oldShard := f.startLaggingShard(test.from)
			waitForChildrenIn(test.from)
			f.waitForCondition("Ready", "False RollingOut")

			if test.editConfig {
				oldShard.silence("webapps", "configmaps")
				config.Data = map[string]string{"color": "blue"}
				_, err = f.configMaps().Update(t.Context(), config, metav1.UpdateOptions{})
				f.must(err)
			} else {
				oldShard.silence("webapps")
			}
			move(test.to, test.spec)
			if test.deleteConfig {
				f.must(f.configMaps().Delete(t.Context(), config.Name, metav1.DeleteOptions{}))
				oldShard.catchUp()
			}
			newShard := f.startLaggingShard(test.to)
			oldShard.catchUp()
			newShard.catchUp()

			for _, object := range []string{"deployments/web", "services/web"} {
				oldShard.expectWritesTo(object)
			}
			if t.Failed() {
				return
			}
			waitForChildrenIn(test.to)
			f.waitForDeployment("the spec "+test.spec, test.want)
			newShard.expectWritesTo("deployments/web", "PATCH deployments/web 200")
		})
	}
}

func TestOldShardKeepsTheNewListenerSet(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.createRoute("web", "", "shop")
	oldShard := f.startLaggingShard("")
	f.waitForRouteCondition("Ready", "False ServiceMissing")
	oldShard.silence("applicationroutes", "httproutes") // so only the ListenerSet shows the move

	_, err := f.applicationRoutes().Patch(t.Context(), "web", types.MergePatchType, shardMove("blue", `{"tlsSecret": "tls"}`),
		metav1.PatchOptions{})
	f.must(err)
	f.startLaggingShard("blue")
	f.waitForRouteCondition("Ready", "False ServiceMissing")
	oldShard.catchUp()

	oldShard.expectWritesTo("listenersets/web")
	oldShard.expectWritesTo("httproutes/web")
}

// The test is the garbage collector.
func TestChildOfADeletedOwnerIsCreatedAtMostOnce(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"httproutes", "deployments"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, sharedCluster(t))
			f.createRoute("web", "", "shop")
			f.createApp()
			deleteChild := f.deployments().Delete
			if name == "httproutes" {
				deleteChild = f.gatewayAPI().HTTPRoutes(f.ns).Delete
			}
			f.startControllers() // an earlier process, so the shard does not remember these creations
			f.waitForHTTPRoute("it to exist", exists[*gatewayv1.HTTPRoute])
			f.waitForCondition("Ready", "False RollingOut")
			f.stopControllers()
			shard := f.startLaggingShard("")
			shard.silence("applicationroutes", "webapps")

			f.must(f.applicationRoutes().Delete(t.Context(), "web", metav1.DeleteOptions{}))
			f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationForeground)}))
			for range 2 {
				f.must(deleteChild(t.Context(), "web", metav1.DeleteOptions{}))
				shard.catchUp()
			}

			shard.expectWritesTo(name+"/web", "PATCH "+name+"/web 201")
		})
	}
}
