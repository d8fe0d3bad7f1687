//go:build long

package manager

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
	"k8s.io/client-go/util/flowcontrol"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// Three shards cache a third each. Then all 300 WebApps move to the next shard while a leader is killed, and no pod or
// child is replaced.
func TestShards(t *testing.T) {
	const count = 300
	shards := []string{"", "a", "b"}
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	f.Must(f.ControlPlane.ApplyFile(t.Context(), "../../../manifests/crd"))
	apply := func(n int, shard, replicas string) {
		if shard != "" {
			shard = apis.ShardLabel + ": " + shard
		}
		name := fmt.Sprint("web-", n)
		const template = "{apiVersion: platform.tejo.dev/v1alpha1, kind: WebApp, " +
			"metadata: {name: %s, labels: {%s}}, spec: {image: web, %s}}"
		app := fmt.Appendf(nil, template, name, shard, replicas)
		_, err := f.WebApps.Patch(t.Context(), name, types.ApplyPatchType, app, metav1.PatchOptions{FieldManager: "test"})
		f.Must(err)
	}
	for n := range count {
		apply(n, shards[n%3], fmt.Sprint("replicas: ", 1+n%10/9)) // every tenth has 2
	}
	var leaders []*e2e.Process
	for _, shard := range shards {
		leaders = append(leaders, f.RunBinary(f.ControlPlane.KubeconfigFile(), "--shard="+shard))
	}
	before := convergedObjects(f)
	f.WaitForResponse("http://"+leaders[0].MetricsAddress+"/metrics", `steadwatch_shard_objects{controller="webapp",object_shard="b"} 100`)
	eachCachesAThird := func() {
		for n, label := range []string{"", `shard="a",`, `shard="b",`} {
			for _, resource := range []string{"webapps.platform.tejo.dev", "deployments.apps"} {
				f.WaitForResponse("http://"+leaders[n].MetricsAddress+"/metrics",
					fmt.Sprintf("steadwatch_informer_objects{resource=%q,%swatched_namespace=%q} 100\n", resource, label, f.Namespace))
			}
		}
	}
	eachCachesAThird()

	standby := f.RunBinary(f.ControlPlane.KubeconfigFile(), "--shard=a")
	for n := range count {
		// The new spec omits replicas, so the new shard has to keep the current number.
		apply(n, shards[(n+1)%3], "")
		if n == count/2 {
			f.Must(leaders[1].Kill())
			leaders[1] = standby
		}
	}
	if replaced := before.SymmetricDifference(convergedObjects(f)); len(replaced) > 0 || len(before) < 4*count {
		t.Errorf("got %d objects, of which %v were deleted or created, want at least %d and none replaced",
			len(before), sets.List(replaced), 4*count)
	}
	eachCachesAThird()
}

// convergedObjects waits until all WebApps are Ready and their children are in their shards. It returns the identity of
// everything that they own.
func convergedObjects(f *e2e.Fixture) (objects sets.Set[string]) {
	f.Helper()
	core, apps := corev1.SchemeGroupVersion, appsv1.SchemeGroupVersion
	client := metadata.NewForConfigOrDie(f.ControlPlane.Config())
	listRate := flowcontrol.NewTokenBucketRateLimiter(1, 1) // per second, which leaves the CPU to the controllers
	poll.EventuallyWithin(f, 10*time.Minute, "all WebApps to converge", func() error {
		listRate.Accept()
		list, err := f.WebApps.List(f.Context(), metav1.ListOptions{})
		f.Must(err)
		shardOf := map[string]string{}
		for _, app := range list.Items {
			if !meta.IsStatusConditionTrue(app.Status.Conditions, "Ready") || app.Status.ObservedGeneration != app.Generation {
				return fmt.Errorf("%s: got the status %+v, want Ready at generation %d",
					app.Name, app.Status, app.Generation)
			}
			shardOf[app.Name] = app.Labels[apis.ShardLabel]
		}
		objects = sets.New[string]()
		for _, r := range []schema.GroupVersionResource{
			apps.WithResource("deployments"), core.WithResource("services"), apps.WithResource("replicasets"), core.WithResource("pods"),
		} {
			owned, err := client.Resource(r).Namespace(f.Namespace).List(f.Context(), metav1.ListOptions{})
			f.Must(err)
			for _, o := range owned.Items {
				if shard, isChild := shardOf[o.Name]; isChild && o.Labels[apis.ShardLabel] != shard {
					return fmt.Errorf("%s/%s: got the shard %q, want %q",
						r.Resource, o.Name, o.Labels[apis.ShardLabel], shard)
				}
				objects.Insert(fmt.Sprint(r.Resource, "/", o.Name, " ", o.UID))
			}
		}
		return nil
	})
	return objects
}
