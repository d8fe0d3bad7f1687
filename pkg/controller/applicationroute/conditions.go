package applicationroute

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

// These pure functions turn what a gateway reports into a State. Those that look for a problem return the zero State if
// there is none.

// anyGeneration makes reportedProblem accept conditions of any age. It is for those of a Gateway, or each edit of one would
// make all its routes not Ready for a moment.
const anyGeneration = 0

func timeoutProblem(route *v1alpha1.ApplicationRoute, class *gatewayv1.GatewayClass) status.State {
	if route.Spec.Timeout == nil || !lacksFeature(class, "HTTPRouteRequestTimeout") {
		return status.State{}
	}
	return status.Degraded("TimeoutUnsupported", fmt.Sprintf("GatewayClass %q does not support request timeouts, "+
		"so spec.timeout has no effect. Remove it, or use another Gateway.", class.Name))
}

// lacksFeature reports whether a GatewayClass lists its features, which is optional, and this is not among them.
func lacksFeature(class *gatewayv1.GatewayClass, feature gatewayv1.FeatureName) bool {
	features := class.Status.SupportedFeatures
	return len(features) > 0 && !slices.Contains(features, gatewayv1.SupportedFeature{Name: feature})
}

// listenerProblem returns the problem of the Gateway's listener that the route names. If it names none, it returns that of a
// listener for one of its hostnames, unless another listener serves that hostname.
func listenerProblem(route *v1alpha1.ApplicationRoute, gateway *gatewayv1.Gateway) status.State {
	if name := sectionName(route); name != "" {
		return namedListenerProblem(gateway, name)
	}
	if route.Spec.TLSSecret != "" { // it has listeners of its own
		return status.State{}
	}
	for _, hostname := range route.Spec.Hostnames {
		var problems []status.State // one for each listener, which is zero if that works
		for _, l := range gateway.Spec.Listeners {
			if canAttach(l, hostname, route.Namespace == gateway.Namespace) {
				problems = append(problems, namedListenerProblem(gateway, l.Name))
			}
		}
		if len(problems) > 0 && !slices.Contains(problems, status.State{}) {
			return problems[0]
		}
	}
	return status.State{}
}

func namedListenerProblem(gateway *gatewayv1.Gateway, name gatewayv1.SectionName) status.State {
	for _, l := range gateway.Status.Listeners {
		if l.Name == name {
			return reportedProblem(describeGateway(gateway)+", listener "+string(name), l.Conditions, anyGeneration)
		}
	}
	return status.State{}
}

// canAttach reports whether a listener may serve a hostname of an HTTPRoute. A selector of namespaces is assumed to match,
// because Namespaces are not cached.
func canAttach(l gatewayv1.Listener, hostname string, sameNamespace bool) bool {
	from := gatewayv1.NamespacesFromSame
	if l.AllowedRoutes != nil && l.AllowedRoutes.Namespaces != nil {
		from = ptr.Deref(l.AllowedRoutes.Namespaces.From, from)
	}
	listenerHostname := string(ptr.Deref(l.Hostname, ""))

	speaksHTTP := l.Protocol == gatewayv1.HTTPProtocolType || l.Protocol == gatewayv1.HTTPSProtocolType
	admitsNamespace := sameNamespace || from != gatewayv1.NamespacesFromSame
	admitsHostname := listenerHostname == "" || matchesHostname(listenerHostname, hostname) || matchesHostname(hostname, listenerHostname)
	return speaksHTTP && admitsNamespace && admitsHostname
}

// matchesHostname reports whether a hostname, which may begin with a wildcard, includes another.
func matchesHostname(pattern, hostname string) bool {
	suffix, isWildcard := strings.CutPrefix(pattern, "*")
	return pattern == hostname || isWildcard && strings.HasSuffix(hostname, suffix)
}

// gatewayProblem reads only the condition Programmed. Accepted may be False because of an unrelated listener.
func gatewayProblem(gateway *gatewayv1.Gateway) status.State {
	programmed := meta.FindStatusCondition(gateway.Status.Conditions, "Programmed")
	if programmed == nil {
		return status.State{}
	}
	return reportedProblem(describeGateway(gateway), []metav1.Condition{*programmed}, anyGeneration)
}

// listenerSetProblem takes nil for a route without a tlsSecret.
func listenerSetProblem(set *gatewayv1.ListenerSet, gateway *gatewayv1.Gateway, class *gatewayv1.GatewayClass) status.State {
	if set == nil {
		return status.State{}
	}
	if !hasObserved(set.Status.Conditions, set.Generation) {
		if lacksFeature(class, "ListenerSet") && !isAccepted(set) {
			return status.Degraded("ListenerSetUnsupported", fmt.Sprintf(
				"GatewayClass %q does not support ListenerSets, which spec.tlsSecret needs.", class.Name)+useListenerAdvice)
		}
		return status.Progressing("WaitingForGateway", notReportedMessage(gateway, "ListenerSet")+useListenerAdvice)
	}
	return reportedListenerSetProblem(set)
}

// reportedListenerSetProblem looks at each listener first, because a ListenerSet is Accepted as soon as one listener is. Another
// listener may still be in conflict over its hostname, or lack its certificate.
func reportedListenerSetProblem(set *gatewayv1.ListenerSet) status.State {
	for _, l := range set.Status.Listeners {
		if problem := reportedProblem("listener "+string(l.Name), l.Conditions, set.Generation); problem != (status.State{}) {
			return problem
		}
	}
	return reportedProblem("ListenerSet", set.Status.Conditions, set.Generation)
}

// httpRouteState returns what the route's own gateway reports on the HTTPRoute. It is never zero. The status may also have
// entries for former parents and from other controllers. Some gateways write one for each listener, of which one must accept.
func httpRouteState(httpRoute *gatewayv1.HTTPRoute, gateway *gatewayv1.Gateway, class *gatewayv1.GatewayClass) status.State {
	var firstProblem status.State
	for _, entry := range httpRoute.Status.Parents {
		isFromOwnGateway := entry.ControllerName == class.Spec.ControllerName && hasParent(httpRoute, entry.ParentRef)
		if !isFromOwnGateway || !hasObserved(entry.Conditions, httpRoute.Generation) {
			continue
		}
		problem := reportedProblem("HTTPRoute", entry.Conditions, httpRoute.Generation)
		if problem == (status.State{}) {
			return status.Ready("Accepted", "the gateway has accepted the route")
		}
		firstProblem = cmp.Or(firstProblem, problem)
	}
	return cmp.Or(firstProblem, status.Progressing("WaitingForGateway", notReportedMessage(gateway, "HTTPRoute")))
}

// hasParent reports whether the spec of an HTTPRoute has the parent that an entry of its status is about.
func hasParent(httpRoute *gatewayv1.HTTPRoute, reported gatewayv1.ParentReference) bool {
	namespace := gatewayv1.Namespace(httpRoute.Namespace)
	return slices.ContainsFunc(httpRoute.Spec.ParentRefs, func(parent gatewayv1.ParentReference) bool {
		return parent.Name == reported.Name &&
			ptr.Deref(parent.Kind, "Gateway") == ptr.Deref(reported.Kind, "Gateway") &&
			ptr.Deref(parent.Namespace, namespace) == ptr.Deref(reported.Namespace, namespace) &&
			(parent.SectionName == nil || ptr.Equal(parent.SectionName, reported.SectionName))
	})
}

// hasObserved reports whether the gateway has written these conditions for that generation.
func hasObserved(conditions []metav1.Condition, generation int64) bool {
	accepted := meta.FindStatusCondition(conditions, "Accepted")
	return accepted != nil && accepted.ObservedGeneration >= generation
}

// reportedProblem returns the first problem among the conditions that a gateway has written for that generation.
func reportedProblem(subject string, conditions []metav1.Condition, generation int64) status.State {
	for _, conditionType := range []string{"Conflicted", "ResolvedRefs", "Accepted", "Programmed"} {
		c := meta.FindStatusCondition(conditions, conditionType)
		if c == nil || c.ObservedGeneration < generation || isHealthy(c) {
			continue
		}
		message := subject + ": " + cmp.Or(c.Message, c.Reason)
		switch {
		case c.Status == metav1.ConditionUnknown, c.Type == "Programmed", c.Reason == "Pending":
			return status.Progressing(c.Reason, message)
		case c.Type == "ResolvedRefs", c.Reason == "NoMatchingParent": // a Service, certificate or listener may be late
			return status.Waiting(c.Reason, message)
		}
		return status.Degraded(c.Reason, message)
	}
	return status.State{}
}

func isHealthy(c *metav1.Condition) bool {
	if c.Type == "Conflicted" {
		return c.Status != metav1.ConditionTrue
	}
	return c.Status == metav1.ConditionTrue
}

func describeGateway(gateway *gatewayv1.Gateway) string {
	return "Gateway " + cache.MetaObjectToName(gateway).String()
}

func notReportedMessage(gateway *gatewayv1.Gateway, kind string) string {
	return fmt.Sprintf("%s has not reported on the latest %s. Check that its controller runs and supports %ss.",
		describeGateway(gateway), kind, kind)
}
