//go:build long

package system

import (
	"fmt"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/metadata"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Three shards cache a third each. Then all 300 WebApps move to the next shard while a leader is killed, and no pod or
// child is replaced.
func TestShards(t *testing.T) {
	const count = 300
	shards := []string{"", "a", "b"}
	w := bareWorldOn(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	w.must(w.control.ApplyFile(t.Context(), "../../manifests/crd"))
	w.apps = versioned.NewForConfigOrDie(w.control.Config()).PlatformV1alpha1().WebApps(w.ns)
	apply := func(n int, shard, replicas string) {
		if shard != "" {
			shard = informer.ShardLabel + ": " + shard
		}
		name := fmt.Sprint("web-", n)
		app := fmt.Appendf(nil, "{apiVersion: platform.tejo.dev/v1alpha1, kind: WebApp, metadata: {name: %s, labels: {%s}}, spec: {image: web, %s}}", name, shard, replicas)
		_, err := w.apps.Patch(t.Context(), name, types.ApplyPatchType, app, metav1.PatchOptions{FieldManager: "test"})
		w.must(err)
	}
	for n := range count {
		apply(n, shards[n%3], fmt.Sprint("replicas: ", 1+n%10/9))
	}
	var leaders []*process
	for _, shard := range shards {
		leaders = append(leaders, w.run(w.control.KubeconfigFile(), "--shard="+shard))
	}
	before := w.convergedObjects()
	w.serves(leaders[0].metrics+"/metrics", `steadwatch_shard_objects{controller="webapp",object_shard="b"} 100`)
	eachCachesAThird := func() {
		for n, label := range []string{"", `shard="a",`, `shard="b",`} {
			for _, resource := range []string{"webapps.platform.tejo.dev", "deployments.apps"} {
				w.serves(leaders[n].metrics+"/metrics",
					fmt.Sprintf("steadwatch_informer_objects{resource=%q,%swatched_namespace=%q} 100\n", resource, label, w.ns))
			}
		}
	}
	eachCachesAThird()

	standby := w.run(w.control.KubeconfigFile(), "--shard=a")
	for n := range count {
		apply(n, shards[(n+1)%3], "") // without replicas, the new shard has to keep the number that it finds
		if n == count/2 {
			w.must(leaders[1].Process.Kill())
			leaders[1] = standby
		}
	}
	if replaced := before.SymmetricDifference(w.convergedObjects()); len(replaced) > 0 || len(before) < 4*count {
		t.Errorf("of %d objects, these were deleted or created: %v", len(before), sets.List(replaced))
	}
	eachCachesAThird()
}

// convergedObjects waits until all WebApps are Ready and their children are in their shards. It returns the identity of
// everything that they own.
func (w *world) convergedObjects() (objects sets.Set[string]) {
	w.Helper()
	core, apps := corev1.SchemeGroupVersion, appsv1.SchemeGroupVersion
	controlplane.Eventually(w, 10*time.Minute, "all WebApps have converged", func() (bool, string) {
		time.Sleep(time.Second)
		list, err := w.apps.List(w.Context(), metav1.ListOptions{})
		w.must(err)
		shardOf := map[string]string{}
		for _, app := range list.Items {
			if !meta.IsStatusConditionTrue(app.Status.Conditions, "Ready") || app.Status.ObservedGeneration != app.Generation {
				return false, fmt.Sprint(app.Name, app.Status)
			}
			shardOf[app.Name] = app.Labels[informer.ShardLabel]
		}
		objects = sets.New[string]()
		for _, r := range []schema.GroupVersionResource{
			apps.WithResource("deployments"), core.WithResource("services"), apps.WithResource("replicasets"), core.WithResource("pods"),
		} {
			owned, err := metadata.NewForConfigOrDie(w.control.Config()).Resource(r).Namespace(w.ns).List(w.Context(), metav1.ListOptions{})
			w.must(err)
			for _, o := range owned.Items {
				if shard, isChild := shardOf[o.Name]; isChild && o.Labels[informer.ShardLabel] != shard {
					return false, r.Resource + "/" + o.Name + " is in the wrong shard"
				}
				objects.Insert(fmt.Sprint(r.Resource, "/", o.Name, " ", o.UID))
			}
		}
		return true, ""
	})
	return objects
}
