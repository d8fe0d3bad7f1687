package applicationroute

import (
	"cmp"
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
	usable := usableListeners(route, gateway, namespace)
	var unserved []string
	for _, hostname := range route.Spec.Hostnames {
		// problems holds one State for each matching listener. It is zero for a healthy listener.
		var problems []status.State
		for _, l := range usable {
			if receives(gateway, class, l, hostname) {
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
		c.missing = status.Waiting("ListenerMissing", unservedMessage(gateway, class, usable, unserved))
	}
	return c
}

// usableListeners returns the listeners of gateway that the HTTPRoute of route can attach to.
func usableListeners(route *v1alpha1.ApplicationRoute, gateway *gatewayv1.Gateway,
	namespace *metav1.PartialObjectMetadata) []gatewayv1.Listener {
	return slices.DeleteFunc(slices.Clone(gateway.Spec.Listeners), func(l gatewayv1.Listener) bool {
		return !canAttach(route, gateway, l, namespace)
	})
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
	if !allowsHTTPRoutes(l) {
		return false
	}
	switch allowedNamespaces(l) {
	case gatewayv1.NamespacesFromAll:
		return true
	case gatewayv1.NamespacesFromSame:
		return route.Namespace == gateway.Namespace
	case gatewayv1.NamespacesFromSelector:
		selector, err := metav1.LabelSelectorAsSelector(l.AllowedRoutes.Namespaces.Selector)
		return err == nil && namespace != nil && selector.Matches(labels.Set(namespace.Labels))
	default:
		return false
	}
}

// allowsHTTPRoutes reports whether the protocol and the route kinds of l allow an HTTPRoute.
func allowsHTTPRoutes(l gatewayv1.Listener) bool {
	// A gateway can have protocols of its own that carry HTTP, such as HBONE in Istio.
	switch l.Protocol {
	case gatewayv1.TLSProtocolType, gatewayv1.TCPProtocolType, gatewayv1.UDPProtocolType:
		return false
	}
	kinds := ptr.Deref(l.AllowedRoutes, gatewayv1.AllowedRoutes{}).Kinds
	return len(kinds) == 0 || slices.ContainsFunc(kinds, isHTTPRoute)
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

// hostnameOf returns the hostname of l. It returns "" if l matches every hostname.
func hostnameOf(l gatewayv1.Listener) string {
	return string(ptr.Deref(l.Hostname, ""))
}

// covers reports whether pattern matches every request for hostname. Both can be wildcards.
func covers(pattern, hostname string) bool {
	suffix, isWildcard := strings.CutPrefix(pattern, "*")
	return pattern == "" || pattern == hostname || (isWildcard && strings.HasSuffix(hostname, suffix))
}

// receives reports whether the listener l of gateway gets the requests for hostname on its port.
func receives(gateway *gatewayv1.Gateway, class *gatewayv1.GatewayClass, l gatewayv1.Listener, hostname string) bool {
	return covers(hostnameOf(l), hostname) && closestListener(gateway, class, l, hostname).Name == l.Name
}

// closestListener returns the listener that matches hostname most closely, among those that can
// take requests from l. l must cover hostname, and is returned if no listener is closer.
func closestListener(gateway *gatewayv1.Gateway, class *gatewayv1.GatewayClass, l gatewayv1.Listener, hostname string) gatewayv1.Listener {
	// Among the patterns that cover one hostname, the longest fixed suffix is the closest match.
	specificity := func(l gatewayv1.Listener) int { return len(strings.TrimPrefix(hostnameOf(l), "*")) }
	closest := l
	for _, other := range gateway.Spec.Listeners {
		if canTakeFrom(class, other, l) && covers(hostnameOf(other), hostname) && specificity(other) > specificity(closest) {
			closest = other
		}
	}
	return closest
}

// canTakeFrom reports whether other gets the requests of l for which it is the closer match, even
// if other has no route for them.
//
// A TLS listener does, because it is chosen by the server name, before any request is read. A
// listener with the protocol of l does if the gateway isolates its listeners. Isolation is assumed
// if class lists no features, because Istio and Envoy Gateway isolate theirs and list none.
func canTakeFrom(class *gatewayv1.GatewayClass, other, l gatewayv1.Listener) bool {
	switch {
	case other.Port != l.Port:
		return false
	case other.Protocol == gatewayv1.TLSProtocolType:
		return l.Protocol == gatewayv1.HTTPSProtocolType
	}
	return other.Protocol == l.Protocol && !lacksFeature(class, "GatewayHTTPListenerIsolation")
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
