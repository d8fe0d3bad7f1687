//go:build nextclientgo

package adapter

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/sharding"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/informers"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func shardRange(start, end string) sharding.Selector {
	return sharding.NewSelector(sharding.ShardRangeRequirement{Key: "object.metadata.uid", Start: start, End: end})
}

var lowerHalf = shardRange("0x0000000000000000", "0x8000000000000000")

func TestShardSelectorOfClientGo(t *testing.T) {
	control := controlplane.ForTest(t, controlplane.Config{})
	config, namespace := control.Config(), control.Namespace(t)
	client := kubernetes.NewForConfigOrDie(config)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	inShard := sets.New[string]()
	createConfigMaps := func() {
		for range 30 {
			m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "m-"}}
			m, err := client.CoreV1().ConfigMaps(namespace).Create(t.Context(), m, metav1.CreateOptions{})
			must(err)
			if matches, _ := lowerHalf.Matches(m); matches {
				inShard.Insert(namespace + "/" + m.Name)
			}
		}
	}
	createConfigMaps()

	factory := informers.NewSharedInformerFactoryWithOptions(client, 0,
		informers.WithNamespace(namespace), informers.WithShardSelector(lowerHalf))
	must(Register(factory, config, &corev1.ConfigMap{}, configMaps, informer.Options{}))
	alone, err := informer.New[*corev1.ConfigMap](config, configMaps, informer.Options{Namespace: namespace})
	must(err)
	source, err := informer.NewListerWatcher[*corev1.ConfigMap](config, configMaps, informer.ListerWatcherOptions{Namespace: namespace})
	must(err)
	byHand := cache.NewSharedIndexInformer(source, &corev1.ConfigMap{}, 0, nil)
	must(alone.SetShardSelector(lowerHalf))
	must(byHand.SetShardSelector(lowerHalf))

	for name, i := range map[string]cache.SharedIndexInformer{
		"Register": factory.Core().V1().ConfigMaps().Informer(), "New": alone, "NewListerWatcher": byHand,
	} {
		go i.RunWithContext(t.Context())
		poll.Eventually(t, name+" to sync", func() error { return errorIfDifferent(true, i.HasSynced()) })
		createConfigMaps()
		poll.Eventually(t, name+" to cache the shard", func() error {
			return errorIfDifferent(inShard, sets.New(i.GetStore().ListKeys()...))
		})

		// A confirmation compares the cache with the API server, as a consistency check does.
		if ours, isOurs := i.(*informer.Informer); isOurs {
			ours.Confirm()
			poll.EventuallyWithin(t, time.Minute, name+" to be confirmed", func() error { return ours.Status().Err })
			must(errorIfDifferent([]int{0, inShard.Len()}, []int{ours.Status().ForcedRelists, ours.Status().Objects}))
		}
	}
}

func errorIfDifferent(want, got any) error {
	if diff := cmp.Diff(want, got); diff != "" {
		return fmt.Errorf("-want +got:\n%s", diff)
	}
	return nil
}

// A factory ignores the error of SetShardSelector.
func TestRegisterChecksTheShardSelectorOfTheFactory(t *testing.T) {
	invalid := sharding.NewSelector(sharding.ShardRangeRequirement{Key: "object.spec", Start: "0x0", End: "0x8"})
	for want, test := range map[string]struct{ factory, options sharding.Selector }{
		"leave Options.ShardSelector unset": {lowerHalf, shardRange("0x8000000000000000", "0x10000000000000000")},
		"ShardSelector: ":                   {invalid, nil},
	} {
		factory := informers.NewSharedInformerFactoryWithOptions(nil, 0, informers.WithShardSelector(test.factory))

		err := Register(factory, &rest.Config{}, &corev1.ConfigMap{}, configMaps, informer.Options{ShardSelector: test.options})

		if !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("got the error %v, want one with %q", err, want)
		}
	}
}
