package applicationroute

import (
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// trimMetadata reduces the metadata of an object to its identity. The rest can be as large as a tenant likes, and
// kubectl apply copies the data of a Secret into an annotation.
func trimMetadata(o informer.Object) {
	m := o.(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta)
	*m = informer.Identity(m)
}

// trimMetadataAndSetKind is trimMetadata for a core kind that is cached in a Go type of another name. Triggers then name the kind.
func trimMetadataAndSetKind(kind string) func(informer.Object) {
	return func(o informer.Object) {
		trimMetadata(o)
		o.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind(kind))
	}
}

// childTrimmer has the transform for HTTPRoutes and ListenerSets.
type childTrimmer struct {
	metadata *child.Trimmer
}

// trimChild keeps only the identity of an HTTPRoute or ListenerSet that no ApplicationRoute controls.
func (t childTrimmer) trimChild(o informer.Object) {
	if ref := metav1.GetControllerOfNoCopy(o); ref != nil && ref.Kind == kind.Kind {
		t.metadata.TrimMetadata(o)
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
