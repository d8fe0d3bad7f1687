//go:build long

package sweep

import (
	"errors"
	"fmt"

	appsv1 "k8s.io/api/apps/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const goneBeforePods = "the WebApp is gone before its pods"

// checkInvariants checks one change of the objects. It finds temporary mistakes that a correct
// final state would hide.
func checkInvariants(before, after sweep.Objects) error {
	b, a := sweepObjects{before}, sweepObjects{after}
	return errors.Join(checkDrain(b, a), checkReady(b, a), checkListenerSet(b, a))
}

// sweepObjects are an owner and its children at one time. Its methods return nil if there is no such object.
type sweepObjects struct{ sweep.Objects }

func (s sweepObjects) app() *v1alpha1.WebApp { return typed[v1alpha1.WebApp](s.Get("WebApp", "web")) }

func (s sweepObjects) deployment() *appsv1.Deployment {
	return typed[appsv1.Deployment](s.Get("Deployment", "web"))
}

func (s sweepObjects) route() *networking.ApplicationRoute {
	return typed[networking.ApplicationRoute](s.Get("ApplicationRoute", "web"))
}

func (s sweepObjects) httpRoute() *gatewayv1.HTTPRoute {
	return typed[gatewayv1.HTTPRoute](s.Get("HTTPRoute", "web"))
}

func (s sweepObjects) listenerSet() *gatewayv1.ListenerSet {
	return typed[gatewayv1.ListenerSet](s.Get("ListenerSet", "web"))
}

func typed[T any](o *unstructured.Unstructured) *T {
	if o == nil {
		return nil
	}
	result := new(T)
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(o.Object, result); err != nil {
		panic(err)
	}
	return result
}

// isReady reports whether the WebApp or ApplicationRoute claims to be Ready for its latest spec.
func (s sweepObjects) isReady() bool {
	if app := s.app(); app != nil {
		return isTrueFor(app, app.Status.Conditions, "Ready")
	}
	route := s.route()
	return route != nil && isTrueFor(route, route.Status.Conditions, "Ready")
}

// checkDrain requires that a WebApp with a drainTimeout outlives the pods that it owns.
func checkDrain(before, after sweepObjects) error {
	app, d := before.app(), after.deployment()
	if app == nil || app.Spec.DrainTimeout == nil || after.app() != nil || d == nil || !metav1.IsControlledBy(d, app) {
		return nil
	}
	if *d.Spec.Replicas > 0 || d.Status.Replicas > 0 || ptr.Deref(d.Status.TerminatingReplicas, 0) > 0 {
		return errors.New(goneBeforePods)
	}
	return nil
}

// checkListenerSet requires that a route's ListenerSet is not deleted while its HTTPRoute is attached to it.
func checkListenerSet(before, after sweepObjects) error {
	set := before.listenerSet()
	route := after.route()
	httpRoute := after.httpRoute()
	if set == nil || after.listenerSet() != nil || route == nil || httpRoute == nil {
		return nil
	}
	if metav1.IsControlledBy(httpRoute, route) && metav1.IsControlledBy(set, route) && attachedToListenerSet(httpRoute) {
		return errors.New("the ListenerSet is deleted under its HTTPRoute")
	}
	return nil
}

func attachedToListenerSet(route *gatewayv1.HTTPRoute) bool {
	return ptr.Deref(route.Spec.ParentRefs[0].Kind, "") == "ListenerSet"
}

// checkReady requires that an owner becomes Ready only when its spec is in effect.
func checkReady(before, after sweepObjects) error {
	if !after.isReady() || before.isReady() {
		return nil
	}
	if after.app() != nil {
		return appInEffect(after)
	}
	return routeInEffect(after)
}

func appInEffect(s sweepObjects) error {
	app, d := s.app(), s.deployment()
	if d == nil || !metav1.IsControlledBy(d, app) {
		return errors.New("the WebApp is Ready without a Deployment of its own")
	}
	image := d.Spec.Template.Spec.Containers[0].Image
	if image != app.Spec.Image || *d.Spec.Replicas != *app.Spec.Replicas || !deploymentRolledOut(d) {
		return fmt.Errorf("the WebApp is Ready: got a Deployment with %d of %s (rolled out: %t), want %d of %s",
			*d.Spec.Replicas, image, deploymentRolledOut(d), *app.Spec.Replicas, app.Spec.Image)
	}
	return nil
}

func routeInEffect(s sweepObjects) error {
	route := s.route()
	httpRoute := s.httpRoute()
	set := s.listenerSet()
	if httpRoute == nil || !metav1.IsControlledBy(httpRoute, route) {
		return errors.New("the route is Ready without an HTTPRoute of its own")
	}
	wantTLS := route.Spec.TLSSecret != ""
	if wantTLS && (set == nil || !listenerSetAccepted(set)) {
		return errors.New("the route is Ready without an accepted ListenerSet")
	}
	backend := string(httpRoute.Spec.Rules[0].BackendRefs[0].Name)
	if backend != route.Spec.Backends[0].Service || attachedToListenerSet(httpRoute) != wantTLS || !httpRouteAccepted(httpRoute) {
		return fmt.Errorf("the route is Ready: got the HTTPRoute %s (accepted: %t), want one for %s",
			e2e.ToJSON(httpRoute.Spec), httpRouteAccepted(httpRoute), e2e.ToJSON(route.Spec))
	}
	return nil
}

func deploymentRolledOut(d *appsv1.Deployment) bool {
	want, s := *d.Spec.Replicas, d.Status
	return s.ObservedGeneration == d.Generation && s.Replicas == want && s.UpdatedReplicas == want && s.AvailableReplicas == want
}

func httpRouteAccepted(route *gatewayv1.HTTPRoute) bool {
	return len(route.Status.Parents) > 0 && isTrueFor(route, route.Status.Parents[0].Conditions, "Accepted")
}

func listenerSetAccepted(set *gatewayv1.ListenerSet) bool {
	return isTrueFor(set, set.Status.Conditions, "Accepted")
}

// isTrueFor reports whether a condition is true for the latest generation of o.
func isTrueFor(o metav1.Object, conditions []metav1.Condition, conditionType string) bool {
	c := meta.FindStatusCondition(conditions, conditionType)
	return c != nil && c.Status == metav1.ConditionTrue && c.ObservedGeneration == o.GetGeneration()
}
