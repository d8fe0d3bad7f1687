package applicationroute

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// A gateway accepts an HTTPRoute as soon as one listener serves one of its hostnames, and reports
// nothing about the other hostnames. The pure functions in this file therefore match each hostname
// with the listeners of the Gateway.

// coverage describes the hostnames of a route that the Gateway's listeners do not serve. The zero
// value means that all hostnames are served.
type coverage struct {
	// broken is the problem of a listener, if all listeners for some hostname have a problem.
	broken status.State
	// missing names the hostnames that have no listener at all.
	missing status.State
}

// checkListeners matches the hostnames of route with the listeners of gateway. namespace is the
// route's Namespace. If it is nil, no selector of a listener matches.
func checkListeners(route *v1alpha1.ApplicationRoute, gateway *gatewayv1.Gateway, class *gatewayv1.GatewayClass,
	namespace *metav1.PartialObjectMetadata) (c coverage) {
	if route.Spec.TLSSecret != "" { // the route's ListenerSet has a listener for each hostname
		return c
	}
	usable := slices.DeleteFunc(slices.Clone(gateway.Spec.Listeners), func(l gatewayv1.Listener) bool {
		return !canAttach(route, gateway, l, namespace)
	})
	isolates := slices.Contains(class.Status.SupportedFeatures, gatewayv1.SupportedFeature{Name: "GatewayHTTPListenerIsolation"})

	var unserved []string
	for _, hostname := range route.Spec.Hostnames {
		// problems holds one State for each matching listener. It is zero for a healthy listener.
		var problems []status.State
		for _, l := range usable {
			if covers(l, hostname) && (!isolates || isMostSpecific(gateway, l, hostname)) {
				problems = append(problems, listenerProblem(gateway, l))
			}
		}
		if len(problems) == 0 {
			unserved = append(unserved, hostname)
		} else if !slices.Contains(problems, status.State{}) {
			c.broken = cmp.Or(c.broken, problems[0])
		}
	}
	if len(unserved) > 0 {
		c.missing = status.Waiting("ListenerMissing", fmt.Sprintf("%s has no listener that serves %s for this route. "+
			"Change spec.hostnames or spec.gateway, or the hostname or allowedRoutes of a listener.",
			describeGateway(gateway), strings.Join(unserved, ", ")))
	}
	return c
}

// canAttach reports whether the HTTPRoute of route can attach to the listener l of gateway,
// regardless of hostnames.
func canAttach(route *v1alpha1.ApplicationRoute, gateway *gatewayv1.Gateway, l gatewayv1.Listener,
	namespace *metav1.PartialObjectMetadata) bool {
	// If the route names one listener, the gateway's verdict on the HTTPRoute says whether that
	// listener allows the route.
	if name := sectionName(route); name != "" {
		return l.Name == name
	}
	// A gateway can have protocols of its own that carry HTTP, such as HBONE in Istio.
	switch l.Protocol {
	case gatewayv1.TLSProtocolType, gatewayv1.TCPProtocolType, gatewayv1.UDPProtocolType:
		return false
	}
	allowed := ptr.Deref(l.AllowedRoutes, gatewayv1.AllowedRoutes{})
	if len(allowed.Kinds) > 0 && !slices.ContainsFunc(allowed.Kinds, isHTTPRoute) {
		return false
	}
	switch allowedNamespaces(l) {
	case gatewayv1.NamespacesFromAll:
		return true
	case gatewayv1.NamespacesFromSame:
		return route.Namespace == gateway.Namespace
	case gatewayv1.NamespacesFromSelector:
		selector, err := metav1.LabelSelectorAsSelector(allowed.Namespaces.Selector)
		return err == nil && namespace != nil && selector.Matches(labels.Set(namespace.Labels))
	default:
		return false
	}
}

func isHTTPRoute(k gatewayv1.RouteGroupKind) bool {
	return k.Kind == "HTTPRoute" && ptr.Deref(k.Group, gatewayv1.GroupName) == gatewayv1.GroupName
}

// allowedNamespaces returns allowedRoutes.namespaces.from of l, or its default.
func allowedNamespaces(l gatewayv1.Listener) gatewayv1.FromNamespaces {
	if l.AllowedRoutes == nil || l.AllowedRoutes.Namespaces == nil {
		return gatewayv1.NamespacesFromSame
	}
	return ptr.Deref(l.AllowedRoutes.Namespaces.From, gatewayv1.NamespacesFromSame)
}

func selectsNamespaces(l gatewayv1.Listener) bool {
	return allowedNamespaces(l) == gatewayv1.NamespacesFromSelector
}

// covers reports whether l matches every request for hostname, which can be a wildcard.
func covers(l gatewayv1.Listener, hostname string) bool {
	pattern := string(ptr.Deref(l.Hostname, ""))
	suffix, isWildcard := strings.CutPrefix(pattern, "*")
	return pattern == "" || pattern == hostname || (isWildcard && strings.HasSuffix(hostname, suffix))
}

// isMostSpecific reports whether no other listener on the port of l matches hostname more closely.
// A gateway that isolates its listeners gives a request only to the closest match, even if that
// listener has no route for the request.
func isMostSpecific(gateway *gatewayv1.Gateway, l gatewayv1.Listener, hostname string) bool {
	// Among the patterns that cover one hostname, the longest fixed suffix is the closest match.
	specificity := func(l gatewayv1.Listener) int { return len(strings.TrimPrefix(string(ptr.Deref(l.Hostname, "")), "*")) }
	return !slices.ContainsFunc(gateway.Spec.Listeners, func(other gatewayv1.Listener) bool {
		return other.Port == l.Port && other.Protocol == l.Protocol && covers(other, hostname) && specificity(other) > specificity(l)
	})
}

// listenerProblem returns a State that describes why the listener l of gateway serves no requests,
// or the zero State if there is no problem.
func listenerProblem(gateway *gatewayv1.Gateway, l gatewayv1.Listener) status.State {
	subject := describeGateway(gateway) + ", listener " + string(l.Name)
	reported := gateway.Status.Listeners
	if len(reported) == 0 { // the status of listeners is optional
		return status.State{}
	}
	i := slices.IndexFunc(reported, func(s gatewayv1.ListenerStatus) bool { return s.Name == l.Name })
	if i < 0 {
		return status.Progressing("WaitingForGateway", subject+": the gateway has not processed this listener yet")
	}
	conditions := slices.Clone(reported[i].Conditions)
	if servesDespiteUnresolvedRefs(l, conditions) {
		meta.RemoveStatusCondition(&conditions, "ResolvedRefs")
	}
	return reportedProblem(subject, conditions, anyGeneration)
}

// servesDespiteUnresolvedRefs reports whether l is programmed, and has other certificates or route
// kinds than the one that the gateway could not resolve. A listener whose only certificate is
// invalid serves nothing, whatever its Programmed condition says.
func servesDespiteUnresolvedRefs(l gatewayv1.Listener, conditions []metav1.Condition) bool {
	resolved := meta.FindStatusCondition(conditions, "ResolvedRefs")
	if resolved == nil || !meta.IsStatusConditionTrue(conditions, "Programmed") {
		return false
	}
	return resolved.Reason == "InvalidRouteKinds" || (l.TLS != nil && len(l.TLS.CertificateRefs) > 1)
}
