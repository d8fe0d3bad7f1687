package child

import (
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var (
	// The second kind differs from the first only in its name, and the third only in its group.
	ownerKinds = []schema.GroupVersionKind{
		{Group: "a.example.com", Version: "v1", Kind: "Team"},
		{Group: "a.example.com", Version: "v1", Kind: "Squad"},
		{Group: "b.example.com", Version: "v1", Kind: "Team"},
	}
	ownerNames = []string{"pay", "pay-eu"}
	// Every owner wants each of these children, including the child that is named like the other owner.
	childNames    = []string{"pay", "pay-eu", "pay-eu-prod"}
	fieldManagers = []string{"first", "second"}
)

func resourceOf(kind schema.GroupVersionKind) schema.GroupVersionResource {
	resource, _ := meta.UnsafeGuessKindToResource(kind)
	return resource
}

func installOwnerKinds(t *testing.T, control *controlplane.ControlPlane) {
	t.Helper()
	for _, kind := range ownerKinds {
		err := control.Apply(t.Context(), fmt.Appendf(nil, `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %s.%s}
spec:
  group: %[2]s
  scope: Namespaced
  names: {kind: %[3]s, plural: %[1]s}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, properties: {spec: {type: integer}}}}}]`,
			resourceOf(kind).Resource, kind.Group, kind.Kind))
		if err != nil {
			t.Fatal(err)
		}
	}
}

// operator is a Set of ConfigMaps with running informers, for one kind of owners and one field manager.
type operator struct {
	kind           schema.GroupVersionKind
	manager, cache string
	hasSelector    bool
	set            *child.Set[object]
	events         *record.FakeRecorder
}

func (o *operator) String() string {
	return fmt.Sprintf("%s (%s cache, selector: %t)", o.manager, o.cache, o.hasSelector)
}

// selects reports whether a ConfigMap belongs in the operator's cache.
func (o *operator) selects(m object) bool { return !o.hasSelector || m.GetLabels()[o.manager] != "" }

// history holds one namespace, its operators, and the model of its objects. The control plane has
// no controllers, so the history itself does the work of the garbage collector.
type history struct {
	t         *testing.T
	random    *rand.Rand
	client    dynamic.Interface
	namespace string
	operators []*operator

	owners   map[ownerName][]*modelOwner // with the oldest first
	children map[string]*modelChild
	live     map[string]object // the ConfigMaps on the API server after the last step

	reached map[verdict]int
	log     []string
}

func newHistory(t *testing.T, control *controlplane.ControlPlane, seed uint64, reached map[verdict]int) *history {
	config := control.Config()
	config.QPS = -1
	h := &history{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), client: dynamic.NewForConfigOrDie(config), namespace: control.Namespace(t),
		owners: map[ownerName][]*modelOwner{}, children: map[string]*modelChild{}, reached: reached,
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Logf("-seed %d has these steps:\n%s", seed, strings.Join(h.log, "\n"))
		}
	})
	factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: []string{h.namespace}})
	t.Cleanup(func() { h.must(factory.Shutdown(context.Background())) })
	scope := factory.NewScope(t.Context())
	configMaps := child.Dynamic(dynamic.NewForConfigOrDie(factory.ClientConfig()).Resource(e2e.ConfigMapResource), meta.RESTScopeNamespace)
	queue := controller.NewQueue("", controller.Options{})
	queue.ShutDown()
	transforms := map[string]func(informer.Object){"default": nil, "trimmed": child.NewTrimmer(), "stripped": informer.StripManagedFields}
	for _, kind := range ownerKinds {
		for _, manager := range fieldManagers {
			// Each history has all six combinations of a cache and a selector.
			n := seed + uint64(len(h.operators))
			o := &operator{
				kind: kind, manager: manager, cache: slices.Sorted(maps.Keys(transforms))[n/2%3], hasSelector: n%2 == 0,
				events: record.NewFakeRecorder(100),
			}
			options := shared.Options{Transform: transforms[o.cache]}
			if o.hasSelector {
				options.LabelSelector = manager
			}
			owners := shared.Namespaced[object](scope, resourceOf(kind), shared.Options{})
			owner := child.NewOwner(owners, kind.Kind, queue, o.events, manager)
			o.set = child.NewSet(owner, e2e.ConfigMapResource, configMaps, child.Options{Informer: options})
			h.operators = append(h.operators, o)
		}
	}
	factory.Start(t.Context())
	h.must(scope.WaitForCacheSync(t.Context()))
	return h
}

func (h *history) must(err error) {
	h.t.Helper()
	if err != nil {
		h.t.Fatal(err)
	}
}

func (h *history) logf(format string, args ...any) {
	h.log = append(h.log, fmt.Sprint(len(h.log)+1, ". ", fmt.Sprintf(format, args...)))
}

func (h *history) operatorFor(call modelWrite) *operator {
	return h.operators[slices.IndexFunc(h.operators, func(o *operator) bool { return o.kind == call.kind && o.manager == call.manager })]
}

func (h *history) configMaps() dynamic.ResourceInterface {
	return h.client.Resource(e2e.ConfigMapResource).Namespace(h.namespace)
}

func (h *history) ownersOf(kind schema.GroupVersionKind) dynamic.ResourceInterface {
	return h.client.Resource(resourceOf(kind)).Namespace(h.namespace)
}

func newConfigMap(name string) object {
	return wrap(map[string]any{"apiVersion": "v1", "kind": "ConfigMap", "metadata": map[string]any{"name": name}})
}

// readChildren updates h.live, and returns the names of the objects that were created, changed or deleted.
func (h *history) readChildren() (changed []string) {
	list, err := h.configMaps().List(h.t.Context(), metav1.ListOptions{})
	h.must(err)
	before := h.live
	h.live = map[string]object{}
	for _, m := range list.Items {
		h.live[m.GetName()] = &m
	}
	for _, name := range childNames {
		a, b := before[name], h.live[name]
		if (a == nil) != (b == nil) || (a != nil && a.GetResourceVersion() != b.GetResourceVersion()) {
			changed = append(changed, name)
		}
	}
	return changed
}

// waitForCaches waits until each operator has cached h.live, so that a history depends only on its
// seed. It polls more often than poll.Eventually, because it runs after every step.
func (h *history) waitForCaches() {
	for _, o := range h.operators {
		want := map[string]string{}
		for name, m := range h.live {
			if o.selects(m) {
				want[name] = m.GetResourceVersion()
			}
		}
		got := map[string]string{}
		err := wait.PollUntilContextTimeout(h.t.Context(), time.Millisecond, 2*time.Minute, true, func(context.Context) (bool, error) {
			clear(got)
			cached, err := o.set.Informer().List(h.namespace, labels.Everything())
			for _, m := range cached {
				got[m.GetName()] = m.GetResourceVersion()
			}
			return err == nil && maps.Equal(got, want), nil
		})
		if err != nil {
			h.t.Fatalf("%v: got the resourceVersions %v in the cache, want %v", o, got, want)
		}
	}
}

// currentOwner returns the owner that has the given name. It creates the owner if there is none.
func (h *history) currentOwner(name ownerName) *modelOwner {
	if all := h.owners[name]; len(all) > 0 && !all[len(all)-1].isDeleted {
		return all[len(all)-1]
	}
	o := wrap(map[string]any{})
	o.SetGroupVersionKind(name.kind)
	o.SetName(name.name)
	o, err := h.ownersOf(name.kind).Create(h.t.Context(), o, metav1.CreateOptions{})
	h.must(err)
	owner := &modelOwner{ownerName: name, uid: o.GetUID(), versions: []object{o}}
	h.owners[name] = append(h.owners[name], owner)
	h.logf("create %v", owner)
	return owner
}

// pickOwner returns an existing owner, which is likely to have a child.
func (h *history) pickOwner() *modelOwner {
	return h.currentOwner(h.pickCall(pick(h.random, childNames...)).ownerName)
}

func (h *history) editOwner() {
	owner := h.pickOwner()
	patch := fmt.Appendf(nil, `{"spec": %d}`, len(owner.versions))
	edited, err := h.ownersOf(owner.kind).Patch(h.t.Context(), owner.name, types.MergePatchType, patch, metav1.PatchOptions{})
	h.must(err)
	owner.versions = append(owner.versions, edited)
	h.logf("edit %v", owner)
}

// deleteOwner deletes an owner. Its children are orphaned, or else stay until collectGarbage.
func (h *history) deleteOwner(orphan bool) {
	owner := h.pickOwner()
	h.logf("delete %v, orphan: %t", owner, orphan)
	for _, name := range childNames {
		if c := h.children[name]; orphan && c != nil && c.controller == owner {
			h.setController(name, nil, "kube-controller-manager")
		}
	}
	h.must(h.ownersOf(owner.kind).Delete(h.t.Context(), owner.name, metav1.DeleteOptions{}))
	owner.isDeleted = true
}

func (h *history) collectGarbage() {
	for _, name := range childNames {
		if c := h.children[name]; c != nil && c.controller != nil && c.controller.isDeleted {
			h.deleteChild(name)
		}
	}
}

// release lets a person remove an owner reference.
func (h *history) release() {
	if name := pick(h.random, childNames...); h.children[name] != nil {
		h.setController(name, nil, "kubectl")
	}
}

// handOver lets a person give an object without a controller the owner reference that an error suggests.
func (h *history) handOver() {
	name := pick(h.random, childNames...)
	if c := h.children[name]; c != nil && c.controller == nil {
		h.setController(name, h.pickOwner(), "kubectl")
	}
}

// replaceByHand lets a person delete an object, or create it if it does not exist.
func (h *history) replaceByHand() {
	name := pick(h.random, childNames...)
	if h.children[name] != nil {
		h.deleteChild(name)
		return
	}
	m := newConfigMap(name)
	m.Object["data"] = map[string]any{"by": "hand"} // without a field, the API server would never record managedFields
	_, err := h.configMaps().Create(h.t.Context(), m, metav1.CreateOptions{FieldManager: "kubectl"})
	h.must(err)
	h.children[name] = &modelChild{}
	h.logf("kubectl: create %s", name)
	h.readChildren()
}

func (h *history) deleteChild(name string) {
	h.must(h.configMaps().Delete(h.t.Context(), name, metav1.DeleteOptions{}))
	delete(h.children, name)
	h.logf("delete %s", name)
	h.readChildren()
}

// setController replaces the owner references of an object. It removes them if owner is nil.
func (h *history) setController(name string, owner *modelOwner, manager string) {
	patch := []byte(e2e.RemoveOwners)
	if owner != nil {
		patch = encode(decode("{metadata: {ownerReferences: [" + owner.reference() + "]}}"))
	}
	_, err := h.configMaps().Patch(h.t.Context(), name, types.MergePatchType, patch, metav1.PatchOptions{FieldManager: manager})
	h.must(err)
	c := h.children[name]
	c.controller, c.earlierWrites = owner, len(c.writes)
	h.logf("%s: set the controller of %s to %v", manager, name, owner)
	h.readChildren()
}
