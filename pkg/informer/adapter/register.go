package adapter

import (
	"cmp"
	"errors"
	"fmt"
	"reflect"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// generatedFactory is any generated SharedInformerFactory. C is its clientset.
type generatedFactory[C any, F ~func(C, time.Duration) cache.SharedIndexInformer] interface {
	InformerFor(runtime.Object, F) cache.SharedIndexInformer
}

// Register makes a generated SharedInformerFactory use an [informer.Informer] for the type of example. The factory's listers,
// namespace, selectors, resync period and transform keep working. A namespace or selector in o can only narrow what is
// cached. As in the factory, a namespace does not apply to a cluster-scoped kind.
//
// Register fails as informer.New does, if o names another namespace than the factory, if the factory is not one that informer-gen has
// generated, and if it already has an informer for that type. The factory is then unchanged.
func Register[C any, F ~func(C, time.Duration) cache.SharedIndexInformer](factory generatedFactory[C, F],
	config *rest.Config, example informer.Object, resource schema.GroupVersionResource, o informer.Options) error {
	o, err := restrictToFactory(o, factory, example, isClusterScoped(reflect.TypeFor[C](), example))
	if err != nil {
		return fmt.Errorf("informer for %v: %w", resource.GroupResource(), err)
	}
	i, err := informer.NewFor(config, example, resource, o)
	if err != nil {
		return err
	}
	used := factory.InformerFor(example, func(C, time.Duration) cache.SharedIndexInformer { return i })
	if used != cache.SharedIndexInformer(i) {
		return fmt.Errorf("the factory already has an informer for %T: call Register before Informer or Lister", example)
	}
	return nil
}

// restrictToFactory returns o with the namespace, the selectors and the resync period that a generated factory has for example.
//
// A generated factory has no method for them, so they are read from its unexported fields. Without those this fails, because a
// guess could widen a controller to the whole cluster.
func restrictToFactory(o informer.Options, factory any, example informer.Object, clusterScoped bool) (informer.Options, error) {
	namespace := fieldOf[string](factory, "namespace")
	tweak := fieldOf[func(*metav1.ListOptions)](factory, "tweakListOptions")
	defaultResync := fieldOf[time.Duration](factory, "defaultResync")
	customResync := fieldOf[map[reflect.Type]time.Duration](factory, "customResync")
	if namespace == nil || tweak == nil || defaultResync == nil || customResync == nil {
		return o, fmt.Errorf("the namespace and selectors of a %T are unknown: "+
			"pass the generated factory itself, or give its InformerFor an informer from informer.New", factory)
	}
	var list metav1.ListOptions
	if *tweak != nil {
		(*tweak)(&list)
	}
	resync, isCustom := (*customResync)[reflect.TypeOf(example)]
	if !isCustom {
		resync = *defaultResync
	}

	switch {
	case list.ShardSelector != "" && o.ShardSelector == nil:
		return o, errors.New("the factory has a shard selector: repeat it as Options.ShardSelector")
	case clusterScoped:
		o.Namespace = metav1.NamespaceAll
	case o.Namespace == metav1.NamespaceAll:
		o.Namespace = *namespace
	case *namespace != metav1.NamespaceAll && *namespace != o.Namespace:
		return o, fmt.Errorf("the factory is for namespace %q, but Options.Namespace is %q: leave that out", *namespace, o.Namespace)
	}
	o.LabelSelector = joinSelectors(list.LabelSelector, o.LabelSelector)
	o.FieldSelector = joinSelectors(list.FieldSelector, o.FieldSelector)
	o.ResyncPeriod = cmp.Or(o.ResyncPeriod, resync)
	return o, nil
}

// joinSelectors returns a selector that matches what both do.
func joinSelectors(a, b string) string {
	if a == "" || b == "" {
		return a + b
	}
	return a + "," + b
}

// fieldOf returns the address of a field of the struct that pointer points to, or nil if it has no such field of type T.
func fieldOf[T any](pointer any, name string) *T {
	v := reflect.ValueOf(pointer)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return nil
	}
	field, want := v.Elem().FieldByName(name), reflect.TypeFor[T]()
	if field.Kind() != want.Kind() || !field.Type().ConvertibleTo(want) {
		return nil
	}
	return (*T)(field.Addr().UnsafePointer()) // reflect refuses to hand out the value of an unexported field
}

// isClusterScoped reports whether a generated clientset has a client for the type of example that takes no namespace, as
// clientset.CoreV1().Nodes() does. A request could tell too, but Register must not need an API server.
func isClusterScoped(clientset reflect.Type, example informer.Object) bool {
	for group := range clientset.Methods() { // CoreV1
		if !returnsInterface(group) {
			continue
		}
		for getter := range group.Type.Out(0).Methods() { // Nodes
			if !returnsInterface(getter) {
				continue
			}
			if listsTypeOf(getter.Type.Out(0), example) {
				return getter.Type.NumIn() == 0
			}
		}
	}
	return false
}

// listsTypeOf reports whether a generated client's List returns objects of the type of example.
func listsTypeOf(client reflect.Type, example informer.Object) bool {
	list, found := client.MethodByName("List")
	if !found || list.Type.NumOut() == 0 {
		return false
	}
	result := list.Type.Out(0) // *NodeList
	if result.Kind() != reflect.Pointer || result.Elem().Kind() != reflect.Struct {
		return false
	}
	items, found := result.Elem().FieldByName("Items")
	return found && items.Type == reflect.SliceOf(reflect.TypeOf(example).Elem())
}

func returnsInterface(m reflect.Method) bool {
	return m.Type.NumOut() == 1 && m.Type.Out(0).Kind() == reflect.Interface
}
