package applicationroute

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// trimMetadata drops all metadata of o except the identifying fields, such as the name and the UID.
// A tenant can make the other metadata very large. In addition, "kubectl apply" copies the data of
// a Secret into an annotation, which must not be cached.
func trimMetadata(o informer.Object) {
	m := o.(metav1.ObjectMetaAccessor).GetObjectMeta().(*metav1.ObjectMeta)
	*m = informer.Identity(m)
}

// trimService calls trimMetadata, and drops the spare capacity that decoding leaves in the list of
// ports. Every Service is cached, and a Service can have tens of thousands of ports.
func trimService(o informer.Object) {
	trimMetadata(o)
	service := o.(*corev1.Service)
	service.Spec.Ports = slices.Clone(service.Spec.Ports)
}

// trimSecret calls trimMetadata, and sets the object's kind. When the queue reports which object
// triggered a reconcile, it then shows "Secret" rather than "PartialObjectMetadata".
func trimSecret(o informer.Object) {
	trimMetadata(o)
	o.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Secret"))
}

// trimNamespace is like trimSecret, but keeps the labels, which listeners select by.
func trimNamespace(o informer.Object) {
	labels := o.GetLabels()
	trimMetadata(o)
	o.SetLabels(labels)
	o.GetObjectKind().SetGroupVersionKind(corev1.SchemeGroupVersion.WithKind("Namespace"))
}

// childTrimmer provides the informer transform that drops unneeded fields from HTTPRoutes and
// ListenerSets before they are cached.
type childTrimmer struct {
	metadata func(informer.Object)
}

// trimChild trims an HTTPRoute or a ListenerSet before it is cached. If an ApplicationRoute
// controls the object, only unneeded metadata is dropped. Otherwise, everything is dropped except
// the identifying metadata, such as the name and the UID.
func (t childTrimmer) trimChild(o informer.Object) {
	if ref := metav1.GetControllerOfNoCopy(o); ref != nil && ref.Kind == kind.Kind {
		t.metadata(o)
		return
	}
	switch o := o.(type) {
	case *gatewayv1.HTTPRoute:
		*o = gatewayv1.HTTPRoute{ObjectMeta: informer.Identity(o)}
	case *gatewayv1.ListenerSet:
		*o = gatewayv1.ListenerSet{ObjectMeta: informer.Identity(o)}
	}
}

// trimGateway drops the fields of a Gateway that the controller does not read. It keeps the class
// name, the conditions, allowedListeners, and the listener fields that checkListeners needs.
func trimGateway(o informer.Object) {
	trimMetadata(o)
	gateway := o.(*gatewayv1.Gateway)
	spec := gatewayv1.GatewaySpec{GatewayClassName: gateway.Spec.GatewayClassName, AllowedListeners: gateway.Spec.AllowedListeners}
	for _, l := range gateway.Spec.Listeners {
		kept := gatewayv1.Listener{Name: l.Name, Hostname: l.Hostname, Port: l.Port, Protocol: l.Protocol, AllowedRoutes: l.AllowedRoutes}
		if l.TLS != nil {
			kept.TLS = &gatewayv1.ListenerTLSConfig{CertificateRefs: l.TLS.CertificateRefs}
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

// clearTimes clears LastTransitionTime in each condition and returns the same slice. Some gateways
// update this time on every write, which would make an unchanged Gateway look changed.
func clearTimes(conditions []metav1.Condition) []metav1.Condition {
	for i := range conditions {
		conditions[i].LastTransitionTime = metav1.Time{}
	}
	return conditions
}
