package child_test

import (
	"fmt"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func TestRememberedResultHidesNoChange(t *testing.T) {
	t.Parallel()
	f := newFixture(t, configMaps)
	factory := shared.NewFactory(plane.ForTest(t).Config(), shared.FactoryOptions{Namespaces: []string{f.owner.Namespace}})
	scope := factory.NewScope(t.Context())
	owners := shared.Namespaced[*corev1.ServiceAccount](scope, accountResource, shared.Options{})
	cached := shared.Namespaced[*corev1.ConfigMap](scope, configMaps, shared.Options{})
	set := child.NewSetOn(ownerKind, owners, cached, kubernetes.NewForConfigOrDie(factory.ClientConfig()).CoreV1().ConfigMaps, fieldManager)
	startInformers(t, factory)

	// converge applies until the live child is right, and the next call is answered from memory.
	converge := func(what, wantShard string) {
		t.Helper()
		desired := corev1ac.ConfigMap("x", f.owner.Namespace).WithData(map[string]string{"k": "ours"})
		poll.Eventually(t, what, func() error {
			if _, err := set.Apply(t.Context(), f.owner, desired); err != nil {
				return err
			}
			live, err := f.kube.CoreV1().ConfigMaps(f.owner.Namespace).Get(t.Context(), "x", metav1.GetOptions{})
			if err != nil {
				return err
			}
			value, shard, isKnown := live.Data["k"], live.Labels[apis.ShardLabel], set.KnowsUpToDate(f.owner, desired)
			if value != "ours" || shard != wantShard || !isKnown {
				return fmt.Errorf("got the value %q, the shard %q and remembered %t, want ours, %q and true",
					value, shard, isKnown, wantShard)
			}
			return nil
		})
	}
	converge("the creation", "")

	f.edit(setField("/data/k", "theirs"))
	converge("the revert", "")

	f.owner.Labels = map[string]string{apis.ShardLabel: "a"}
	_, err := f.kube.CoreV1().ServiceAccounts(f.owner.Namespace).Update(t.Context(), f.owner, metav1.UpdateOptions{})
	mustSucceed(t, err)
	converge("the move to another shard", "a")

	mustSucceed(t, f.other.Delete(t.Context(), "x", metav1.DeleteOptions{}))
	converge("the second creation", "a")
}
