package applicationroute

import (
	"reflect"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// byDependency indexes ApplicationRoutes by the keys of their Gateway, Secret and Services. If objects of two kinds have
// the same key, that only causes a needless reconcile.
const byDependency = "dependency"

func (c *Controller) setUpInformers(scope *informer.Scope, queue *controller.Queue) {
	core, gatewayAPI := corev1.SchemeGroupVersion, schema.GroupVersion(gatewayv1.GroupVersion)

	c.routes = informer.Namespaced[*v1alpha1.ApplicationRoute](scope, Resource,
		informer.Options{Sharded: true, Transform: informer.StripManagedFields})
	c.routes.AddTypedIndexers(cache.TypedIndexers[*v1alpha1.ApplicationRoute]{byDependency: c.dependencyKeys})
	c.routes.AddEventHandler(queue.EnqueueSelf())
	routes := c.routes.GetIndexer()
	enqueueDependents := queue.EnqueueByIndex(routes, byDependency)

	c.httpRoutes = informer.Namespaced[*gatewayv1.HTTPRoute](scope, gatewayAPI.WithResource("httproutes"),
		informer.Options{Optional: true, Transform: trimChild, Sharded: true})
	c.httpRoutes.AddEventHandler(queue.EnqueueOwner(kind, routes))

	// Not Sharded: Prune must find the ListenerSet of a route that has both changed its shard and lost its tlsSecret.
	c.listenerSets = informer.Namespaced[*gatewayv1.ListenerSet](scope, gatewayAPI.WithResource("listenersets"),
		informer.Options{Optional: true, Transform: trimChild})
	c.listenerSets.AddEventHandler(queue.EnqueueOwner(kind, routes))

	// Cluster-wide, because a shared Gateway is usually outside the namespaces of the Factory.
	c.gateways = informer.ClusterScoped[*gatewayv1.Gateway](scope, gatewayAPI.WithResource("gateways"),
		informer.Options{Optional: true, Transform: trimGateway})
	c.gateways.AddEventHandler(gatewayHandler{enqueueDependents})

	// GatewayClasses are few and rarely change, so they need no index.
	c.classes = informer.ClusterScoped[*gatewayv1.GatewayClass](scope, gatewayAPI.WithResource("gatewayclasses"),
		informer.Options{Optional: true, Transform: trimMetadata})
	c.classes.AddEventHandler(queue.Enqueue(c.allRoutes))

	c.services = informer.Namespaced[*corev1.Service](scope, core.WithResource("services"),
		informer.Options{Transform: trimService})
	c.services.AddEventHandler(enqueueDependents)

	if c.options.TLSSecrets {
		c.secrets = informer.Namespaced[*metav1.PartialObjectMetadata](scope, core.WithResource("secrets"),
			informer.Options{Transform: trimMetadata})
		c.secrets.AddEventHandler(enqueueDependents)
	}
}

func (c *Controller) dependencyKeys(route *v1alpha1.ApplicationRoute) ([]string, error) {
	keys := []string{c.gatewayOf(route).String(), cache.NewObjectName(route.Namespace, route.Spec.TLSSecret).String()}
	for _, b := range route.Spec.Backends {
		keys = append(keys, cache.NewObjectName(route.Namespace, b.Service).String())
	}
	return keys, nil
}

func (c *Controller) allRoutes(metav1.Object) (keys []cache.ObjectName) {
	for _, route := range c.routes.GetIndexer().List() {
		keys = append(keys, cache.MetaObjectToName(route.(metav1.Object)))
	}
	return keys
}

// gatewayHandler drops updates that change nothing of a trimmed Gateway. A Gateway's status counts its routes, so each
// new route would otherwise enqueue all others.
type gatewayHandler struct{ cache.ResourceEventHandler }

func (h gatewayHandler) OnUpdate(oldObj, newObj any) {
	before, after := oldObj.(*gatewayv1.Gateway), newObj.(*gatewayv1.Gateway)
	if !reflect.DeepEqual(before.Spec, after.Spec) || !reflect.DeepEqual(before.Status, after.Status) {
		h.ResourceEventHandler.OnUpdate(before, after)
	}
}

// trimMetadata keeps only the identity of an object. The rest of its metadata can be as large as a tenant likes, and
// kubectl apply copies the data of a Secret into an annotation.
func trimMetadata(o informer.Object) {
	m := o.(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta)
	*m = informer.Identity(m)
}

// trimChild keeps only the identity of an HTTPRoute or ListenerSet that no ApplicationRoute controls.
func trimChild(o informer.Object) {
	if ref := metav1.GetControllerOfNoCopy(o); ref != nil && ref.Kind == kind.Kind {
		child.TrimMetadata(o)
		return
	}
	switch o := o.(type) {
	case *gatewayv1.HTTPRoute:
		*o = gatewayv1.HTTPRoute{ObjectMeta: informer.Identity(o)}
	case *gatewayv1.ListenerSet:
		*o = gatewayv1.ListenerSet{ObjectMeta: informer.Identity(o)}
	}
}

// trimGateway keeps the class of a Gateway, what decides which listeners a route attaches to, and the conditions.
func trimGateway(o informer.Object) {
	trimMetadata(o)
	gateway := o.(*gatewayv1.Gateway)
	spec := gatewayv1.GatewaySpec{GatewayClassName: gateway.Spec.GatewayClassName}
	for _, l := range gateway.Spec.Listeners {
		kept := gatewayv1.Listener{Name: l.Name, Hostname: l.Hostname, Protocol: l.Protocol}
		if allowed := l.AllowedRoutes; allowed != nil && allowed.Namespaces != nil {
			kept.AllowedRoutes = &gatewayv1.AllowedRoutes{Namespaces: &gatewayv1.RouteNamespaces{From: allowed.Namespaces.From}}
		}
		spec.Listeners = append(spec.Listeners, kept)
	}
	gateway.Spec = spec
	trimmed := gatewayv1.GatewayStatus{Conditions: clearTimes(gateway.Status.Conditions)}
	for _, l := range gateway.Status.Listeners {
		trimmed.Listeners = append(trimmed.Listeners, gatewayv1.ListenerStatus{Name: l.Name, Conditions: clearTimes(l.Conditions)})
	}
	gateway.Status = trimmed
}

// clearTimes clears the transition times, which some gateways renew with every write.
func clearTimes(conditions []metav1.Condition) []metav1.Condition {
	for i := range conditions {
		conditions[i].LastTransitionTime = metav1.Time{}
	}
	return conditions
}

// portsAnnotation exists only on cached Services. It has their port numbers, separated by spaces.
const portsAnnotation = "ports"

// trimService keeps the type of a Service and its port numbers. Every Service is cached, and one can have tens of thousands
// of ports. A number takes at most 6 bytes in the annotation, and would take 88 as a ServicePort.
func trimService(o informer.Object) {
	service := o.(*corev1.Service)
	var ports []string
	for _, port := range service.Spec.Ports {
		ports = append(ports, strconv.Itoa(int(port.Port)))
	}
	*service = corev1.Service{ObjectMeta: informer.Identity(service), Spec: corev1.ServiceSpec{Type: service.Spec.Type}}
	service.Annotations = map[string]string{portsAnnotation: strings.Join(ports, " ")}
}

// hasPort reports whether a Service that trimService has trimmed has a port.
func hasPort(service *corev1.Service, port int32) bool {
	if service.Spec.Type == corev1.ServiceTypeExternalName { // its ports are optional, and mean nothing to Kubernetes
		return true
	}
	return slices.Contains(strings.Fields(service.Annotations[portsAnnotation]), strconv.Itoa(int(port)))
}
