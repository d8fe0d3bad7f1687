package main

import (
	"fmt"
	"log"
	"math/rand/v2"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreapply "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// owners is the number of owners over which each row is averaged.
const owners = 5

// family holds one owner and its children.
type family struct {
	owner    *corev1.ServiceAccount
	data     []map[string]string // one element for each child
	children []*corev1.ConfigMap
}

// callChildren measures a Set whose owners have size ConfigMaps each. One call covers all children
// of one owner.
func callChildren(random *rand.Rand, size, rounds int) {
	config, namespace := connect()
	factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: []string{namespace}})
	kube := kubernetes.NewForConfigOrDie(factory.ClientConfig()).CoreV1()
	scope := factory.NewScope(ctx)
	resource := corev1.SchemeGroupVersion.WithResource("serviceaccounts")
	accounts := shared.Namespaced[*corev1.ServiceAccount](scope, resource, shared.Options{})
	queue := controller.NewQueue("caller", controller.Options{})
	owner := child.NewOwner(accounts, "ServiceAccount", queue, &record.FakeRecorder{}, "caller")
	set := child.NewSet(owner, corev1.SchemeGroupVersion.WithResource("configmaps"), kube.ConfigMaps, child.Options{})
	factory.Start(ctx)
	check(scope.WaitForCacheSync(ctx))

	for range rounds {
		var families [owners]family
		for n := range families {
			account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{GenerateName: "owner-"}}
			families[n].owner = must(kube.ServiceAccounts(namespace).Create(ctx, account, metav1.CreateOptions{}))
			for range size {
				families[n].data = append(families[n].data, randomData(random))
			}
		}
		apply := func(n int) {
			f := &families[n%owners]
			f.children = nil
			for c, data := range f.data {
				configuration := coreapply.ConfigMap(fmt.Sprint(f.owner.Name, "-", c), namespace).WithData(data)
				f.children = append(f.children, must(set.Apply(ctx, f.owner, configuration)))
			}
		}
		keeping := func(kept int) func(int) {
			return func(n int) {
				f := families[n%owners]
				check(set.Prune(child.ResetFailures(ctx), f.owner, f.children[:kept]...))
			}
		}
		measure("`Apply`, new children", owners, apply)
		// Both sizes visit the same number of children, so that both include garbage collections.
		measure("`Apply`, unchanged children", 20_000/size, apply)
		measure("`Prune`, nothing to delete", 500_000/size, keeping(size))
		measure("`Prune`, deleting half", owners, keeping(size/2))
		if left := len(set.List(families[0].owner)); left != size/2 {
			log.Panicf("got %d children after Prune, want %d", left, size/2)
		}
	}
}
