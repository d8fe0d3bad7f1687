package applicationroute

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/cached"
)

// A ListenerSet in any namespace can add listeners to a Gateway. They never serve a route that is
// attached to the Gateway itself, but they take its hostnames from less specific listeners. The
// functions in this file find those listeners.

// allowsListenerSets reports whether a ListenerSet can add listeners to gateway.
func allowsListenerSets(gateway *gatewayv1.Gateway) bool {
	allowed := ptr.Deref(gateway.Spec.AllowedListeners, gatewayv1.AllowedListeners{}).Namespaces
	return allowed != nil && ptr.Deref(allowed.From, gatewayv1.NamespacesFromNone) != gatewayv1.NamespacesFromNone
}

// trimToAcceptedListeners is an informer transform that keeps only the parent of a ListenerSet, and
// the listeners that the gateway has accepted. A tenant can write any spec, so a listener counts
// only if the status describes the current generation.
func trimToAcceptedListeners(o informer.Object) {
	set := o.(*gatewayv1.ListenerSet)
	trimmed := gatewayv1.ListenerSet{ObjectMeta: informer.Identity(set)}
	hasGateway := ptr.Deref(set.Spec.ParentRef.Kind, "Gateway") == "Gateway"
	if hasGateway && isAccepted(set) && hasObserved(set.Status.Conditions, set.Generation) {
		trimmed.Spec.ParentRef = set.Spec.ParentRef
		for _, l := range set.Spec.Listeners {
			// A listener without a hostname is never more specific than another listener.
			if l.Hostname != nil && !isRefused(set, l.Name) {
				kept := gatewayv1.ListenerEntry{Name: l.Name, Hostname: l.Hostname, Port: l.Port, Protocol: l.Protocol}
				trimmed.Spec.Listeners = append(trimmed.Spec.Listeners, kept)
			}
		}
	}
	*set = trimmed
}

// changesListeners reports whether an update changes what trimToAcceptedListeners keeps of a spec.
// The status of a ListenerSet counts its attached routes, so most updates change nothing.
func changesListeners(before, after metav1.Object) bool {
	return !reflect.DeepEqual(before.(*gatewayv1.ListenerSet).Spec, after.(*gatewayv1.ListenerSet).Spec)
}

// isRefused reports whether the gateway has refused the named listener of set. A listener without a
// valid certificate is not refused, and takes its hostname.
func isRefused(set *gatewayv1.ListenerSet, name gatewayv1.SectionName) bool {
	return slices.ContainsFunc(set.Status.Listeners, func(l gatewayv1.ListenerEntryStatus) bool {
		return l.Name == name &&
			(meta.IsStatusConditionFalse(l.Conditions, "Accepted") || meta.IsStatusConditionTrue(l.Conditions, "Conflicted"))
	})
}

// parentOf returns the namespace and name of the Gateway of set.
func parentOf(set *gatewayv1.ListenerSet) cache.ObjectName {
	parent := set.Spec.ParentRef
	return cache.NewObjectName(cmp.Or(string(ptr.Deref(parent.Namespace, "")), set.Namespace), string(parent.Name))
}

// byListener is the name of the index that finds the ListenerSets with a given listener. The index
// key is the result of listenerKey.
const byListener = "listener"

func listenerKey(gateway cache.ObjectName, hostname string) string {
	return gateway.String() + "/" + hostname
}

func listenerKeys(set *gatewayv1.ListenerSet) (keys []string, _ error) {
	for _, l := range set.Spec.Listeners {
		keys = append(keys, listenerKey(parentOf(set), string(*l.Hostname)))
	}
	return keys, nil
}

// withListenerSets returns a copy of gateway that also has the listeners of its ListenerSets that
// cover one of the hostnames. These listeners allow no route, and their names are meant for
// messages.
func withListenerSets(gateway *gatewayv1.Gateway, sets cache.Indexer, hostnames []string) *gatewayv1.Gateway {
	noRoutes := &gatewayv1.AllowedRoutes{Namespaces: &gatewayv1.RouteNamespaces{From: new(gatewayv1.NamespacesFromNone)}}
	var added []gatewayv1.Listener
	for _, pattern := range coveringPatterns(hostnames) {
		// ByIndex fails only if the index does not exist.
		objects, _ := sets.ByIndex(byListener, listenerKey(cache.MetaObjectToName(gateway), pattern))
		for _, o := range objects {
			set := o.(*gatewayv1.ListenerSet)
			for _, l := range set.Spec.Listeners {
				if string(*l.Hostname) == pattern {
					name := gatewayv1.SectionName(fmt.Sprintf("%s of ListenerSet %s", l.Name, cache.MetaObjectToName(set)))
					added = append(added,
						gatewayv1.Listener{Name: name, Hostname: l.Hostname, Port: l.Port, Protocol: l.Protocol, AllowedRoutes: noRoutes})
				}
			}
		}
	}
	merged := *gateway
	merged.Spec.Listeners = slices.Concat(gateway.Spec.Listeners, added)
	return &merged
}

// coveringPatterns returns the hostnames, and all wildcards that cover one of them.
func coveringPatterns(hostnames []string) []string {
	patterns := slices.Clone(hostnames)
	for _, hostname := range hostnames {
		for i, r := range hostname {
			if r == '.' {
				patterns = append(patterns, "*"+hostname[i:])
			}
		}
	}
	slices.Sort(patterns)
	return slices.Compact(patterns)
}

// maxKeyLabels limits the keys that one hostname adds to the index byDependency. A tenant can write
// a hostname with over 100 labels, and as many wildcards cover it.
const maxKeyLabels = 6

// patternKey returns the key in the index byDependency for the routes of gateway that pattern
// covers. Long patterns that end in the same labels share a key.
func patternKey(gateway cache.ObjectName, pattern string) string {
	labels := strings.Split(pattern, ".")
	return listenerKey(gateway, strings.Join(labels[max(0, len(labels)-maxKeyLabels):], "."))
}

// routesCoveredBy returns the routes from which the given ListenerSet can take a hostname. Each
// route can have a ListenerSet, so reading all routes of the Gateway would take quadratic time.
func (c *Controller) routesCoveredBy(o metav1.Object) (keys []cache.ObjectName) {
	set := o.(*gatewayv1.ListenerSet)
	for _, l := range set.Spec.Listeners {
		pattern := string(*l.Hostname)
		isCovered := func(hostname string) bool { return covers(pattern, hostname) }
		// ByIndex fails only if the index does not exist.
		candidates, _ := cached.Unsorted(c.routes.GetIndexer()).ByIndex(byDependency, patternKey(parentOf(set), pattern))
		for _, o := range candidates {
			if route := o.(*v1alpha1.ApplicationRoute); slices.ContainsFunc(route.Spec.Hostnames, isCovered) {
				keys = append(keys, cache.MetaObjectToName(route))
			}
		}
	}
	return keys
}
