package applicationroute

import (
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	gatewayv1ac "sigs.k8s.io/gateway-api/applyconfiguration/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
)

// ownLabels are set on every child. They take precedence over the labels in the spec.
var ownLabels = map[string]string{"app.kubernetes.io/managed-by": "steadwatch"}

// desiredHTTPRoute returns the apply configuration for the HTTPRoute of route.
//
// parentRefs and rules are atomic lists, so the controller owns every field in them. It therefore
// also reverts changes to the fields that it leaves at their defaults.
func desiredHTTPRoute(route *v1alpha1.ApplicationRoute, gateway cache.ObjectName) *gatewayv1ac.HTTPRouteApplyConfiguration {
	rule := gatewayv1ac.HTTPRouteRule() // matches every path by default
	for _, b := range route.Spec.Backends {
		rule.WithBackendRefs(gatewayv1ac.HTTPBackendRef().
			WithName(gatewayv1.ObjectName(b.Service)).WithPort(b.Port).WithWeight(ptr.Deref(b.Weight, 1)))
	}
	if t := route.Spec.Timeout; t != nil {
		rule.WithTimeouts(gatewayv1ac.HTTPRouteTimeouts().WithRequest(formatDuration(t.Duration)))
	}
	spec := gatewayv1ac.HTTPRouteSpec().WithParentRefs(desiredParent(route, gateway)).WithRules(rule)
	for _, h := range route.Spec.Hostnames {
		spec.WithHostnames(gatewayv1.Hostname(h))
	}
	httpRoute := gatewayv1ac.HTTPRoute(route.Name, route.Namespace).WithLabels(route.Spec.CommonLabels).WithSpec(spec)
	if h := route.Spec.HTTPRoute; h != nil {
		httpRoute.WithLabels(h.Labels).WithAnnotations(h.Annotations)
	}
	return httpRoute.WithLabels(ownLabels)
}

// desiredParent returns the parent reference for the HTTPRoute of route. The parent is the route's
// ListenerSet if spec.tlsSecret is set, and the Gateway otherwise.
func desiredParent(route *v1alpha1.ApplicationRoute, gateway cache.ObjectName) *gatewayv1ac.ParentReferenceApplyConfiguration {
	// With a tlsSecret, attach only to the ListenerSet, so that nothing is served without TLS.
	if route.Spec.TLSSecret != "" {
		return gatewayv1ac.ParentReference().WithKind("ListenerSet").
			WithNamespace(gatewayv1.Namespace(route.Namespace)).WithName(gatewayv1.ObjectName(route.Name))
	}
	parent := gatewayv1ac.ParentReference().WithKind("Gateway").
		WithNamespace(gatewayv1.Namespace(gateway.Namespace)).WithName(gatewayv1.ObjectName(gateway.Name))
	if listener := sectionName(route); listener != "" {
		parent.WithSectionName(listener)
	}
	return parent
}

// sectionName returns spec.gateway.sectionName of route, or "" if it is unset.
func sectionName(route *v1alpha1.ApplicationRoute) gatewayv1.SectionName {
	return gatewayv1.SectionName(ptr.Deref(route.Spec.Gateway, v1alpha1.GatewayReference{}).SectionName)
}

// stayOnGateway modifies the desired HTTPRoute so that it stays attached to the same Gateway as the
// current HTTPRoute. It is called while the route's ListenerSet is not serving yet, so that the
// Gateway's listeners keep serving the route, unless the ListenerSet has taken their hostname.
//
// It also removes the hostnames that current does not serve, because new hostnames must never be
// served without TLS. It leaves desired unchanged if no hostname would remain, or if current is not
// attached to a Gateway.
func stayOnGateway(desired *gatewayv1ac.HTTPRouteApplyConfiguration, current *gatewayv1.HTTPRoute) {
	served := slices.DeleteFunc(slices.Clone(desired.Spec.Hostnames), func(h gatewayv1.Hostname) bool {
		return !slices.Contains(current.Spec.Hostnames, h)
	})
	// An HTTPRoute without hostnames would serve every hostname, so do not keep it on the Gateway.
	if len(served) == 0 {
		return
	}
	for _, p := range current.Spec.ParentRefs {
		if ptr.Deref(p.Kind, "") == "Gateway" {
			desired.Spec.Hostnames = served
			desired.Spec.ParentRefs[0] = gatewayv1ac.ParentReferenceApplyConfiguration{
				Kind: p.Kind, Namespace: p.Namespace, Name: &p.Name, SectionName: p.SectionName}
		}
	}
}

// desiredListenerSet returns the apply configuration for the ListenerSet of route. It contains an
// HTTPS listener for each hostname.
func desiredListenerSet(route *v1alpha1.ApplicationRoute, gateway cache.ObjectName) *gatewayv1ac.ListenerSetApplyConfiguration {
	parent := gatewayv1ac.ParentGatewayReference().WithGroup(gatewayv1.GroupName).WithKind("Gateway").
		WithNamespace(gatewayv1.Namespace(gateway.Namespace)).WithName(gatewayv1.ObjectName(gateway.Name))
	certificate := gatewayv1ac.SecretObjectReference().WithName(gatewayv1.ObjectName(route.Spec.TLSSecret))
	sameNamespace := gatewayv1ac.RouteNamespaces().WithFrom(gatewayv1.NamespacesFromSame)
	spec := gatewayv1ac.ListenerSetSpec().WithParentRef(parent)
	for _, h := range route.Spec.Hostnames {
		spec.WithListeners(gatewayv1ac.ListenerEntry().WithName(listenerName(h)).
			WithHostname(gatewayv1.Hostname(h)).WithPort(443).WithProtocol(gatewayv1.HTTPSProtocolType).
			WithTLS(gatewayv1ac.ListenerTLSConfig().WithMode(gatewayv1.TLSModeTerminate).WithCertificateRefs(certificate)).
			WithAllowedRoutes(gatewayv1ac.AllowedRoutes().WithNamespaces(sameNamespace)))
	}
	return gatewayv1ac.ListenerSet(route.Name, route.Namespace).WithLabels(route.Spec.CommonLabels).WithLabels(ownLabels).WithSpec(spec)
}

// listenerName returns a unique listener name for hostname. A listener name cannot contain "*", so
// "*.example.com" becomes "wildcard.example.com", and "example.com" becomes "exact.example.com".
// If that name would be too long, the result contains a hash of hostname instead.
func listenerName(hostname string) gatewayv1.SectionName {
	name := "exact." + hostname
	if domain, wildcard := strings.CutPrefix(hostname, "*."); wildcard {
		name = "wildcard." + domain
	}
	if len(name) > validation.DNS1123SubdomainMaxLength {
		name = fmt.Sprintf("hash.%.16x", sha256.Sum256([]byte(hostname)))
	}
	return gatewayv1.SectionName(name)
}

// formatDuration formats d as a Gateway API duration, which cannot contain fractions. For example,
// 1.5 seconds becomes "1s500ms".
func formatDuration(d time.Duration) gatewayv1.Duration {
	if whole := d.Truncate(time.Second); whole > 0 && whole < d {
		return gatewayv1.Duration(whole.String() + (d - whole).String())
	}
	return gatewayv1.Duration(d.String())
}
