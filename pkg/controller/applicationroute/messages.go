package applicationroute

import (
	"fmt"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// The pure functions in this file explain to the user how the listeners of a Gateway serve a route.

// unservedMessage explains why none of the usable listeners of gateway receives the requests for
// hostnames, and what to change.
func unservedMessage(gateway *gatewayv1.Gateway, class *gatewayv1.GatewayClass, usable []gatewayv1.Listener, hostnames []string) string {
	var unmatched, taken []string
	var hasNarrowerListener, isTakenForGood, dependsOnIsolation bool
	for _, hostname := range hostnames {
		if i := slices.IndexFunc(usable, func(l gatewayv1.Listener) bool { return covers(hostnameOf(l), hostname) }); i >= 0 {
			taker := closestListener(gateway, class, usable[i], hostname)
			taken = append(taken, fmt.Sprintf("listener %s takes %s", taker.Name, hostname))
			isTLS := taker.Protocol == gatewayv1.TLSProtocolType
			// The route cannot attach to a TLS listener, or to the listener of a ListenerSet.
			isTakenForGood = isTakenForGood || isTLS || allowedNamespaces(taker) == gatewayv1.NamespacesFromNone
			dependsOnIsolation = dependsOnIsolation || !isTLS
			continue
		}
		unmatched = append(unmatched, hostname)
		if slices.ContainsFunc(usable, func(l gatewayv1.Listener) bool { return covers(hostname, hostnameOf(l)) }) {
			hasNarrowerListener = true
		}
	}

	var sentences []string
	if len(unmatched) > 0 {
		advice := "Change spec.hostnames or spec.gateway, or the hostname or allowedRoutes of a listener."
		if hasNarrowerListener {
			advice = "A wildcard needs one listener that matches all of its names. " +
				"List the hosts in spec.hostnames instead, or add such a listener."
		}
		sentences = append(sentences, fmt.Sprintf("%s has no listener that serves %s for this route.",
			describeGateway(gateway), strings.Join(unmatched, ", ")), advice)
	}
	if len(taken) > 0 {
		advice := "Change spec.hostnames or spec.gateway.sectionName, or allow the route in the allowedRoutes of that listener."
		if isTakenForGood {
			advice = "Change spec.hostnames, or remove that listener."
		}
		sentences = append(sentences, fmt.Sprintf("%s has a more specific listener that this route is not attached to: %s.",
			describeGateway(gateway), strings.Join(taken, ", ")), advice)
		if dependsOnIsolation && len(class.Status.SupportedFeatures) == 0 {
			sentences = append(sentences, fmt.Sprintf("GatewayClass %q lists no supported features, so the controller assumes that "+
				"only the most specific listener gets a request. "+
				"A gateway that does not isolate its listeners might serve the route anyway.", class.Name))
		}
	}
	return strings.Join(sentences, " ")
}

// plainHTTPNote returns the sentences to append to the message of a Ready route if a listener
// serves the route without TLS. It returns "" if route chooses its listener by
// spec.gateway.sectionName. namespace is the route's Namespace, or nil if it was not read.
func plainHTTPNote(route *v1alpha1.ApplicationRoute, gateway *gatewayv1.Gateway, class *gatewayv1.GatewayClass,
	namespace *metav1.PartialObjectMetadata) string {
	if sectionName(route) != "" {
		return ""
	}
	// serves reports whether l would serve any request of the route, if the route were attached.
	serves := func(l gatewayv1.Listener, protocol gatewayv1.ProtocolType) bool {
		return l.Protocol == protocol && listenerProblem(gateway, l) == status.State{} &&
			slices.ContainsFunc(route.Spec.Hostnames, func(hostname string) bool {
				return receives(gateway, class, l, hostname) || covers(hostname, hostnameOf(l))
			})
	}
	const advice = " To serve only HTTPS, set spec.gateway.sectionName to an HTTPS listener, or set spec.tlsSecret."

	usable := usableListeners(route, gateway, namespace)
	for _, l := range usable {
		if !serves(l, gatewayv1.HTTPProtocolType) {
			continue
		}
		verb := "is served"
		if slices.ContainsFunc(usable, func(l gatewayv1.Listener) bool { return serves(l, gatewayv1.HTTPSProtocolType) }) {
			verb = "is also served"
		}
		return fmt.Sprintf(". The route %s over plain HTTP, by listener %s.", verb, l.Name) + advice
	}
	// The Namespace is not read for this note alone, so that routes do not depend on its cache.
	for _, l := range gateway.Spec.Listeners {
		if namespace == nil && selectsNamespaces(l) && allowsHTTPRoutes(l) && serves(l, gatewayv1.HTTPProtocolType) {
			return fmt.Sprintf(". The route is also served over plain HTTP if listener %s selects its namespace.", l.Name) + advice
		}
	}
	return ""
}
