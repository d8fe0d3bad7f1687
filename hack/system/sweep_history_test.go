//go:build long

package system

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/api/equality"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

const goneBeforePods = "the WebApp is gone before its pods"

// checkHistory finds the harm that a correct final state hides: a change that must never happen, or more churn than
// without faults.
func (r *sweepRun) checkHistory() {
	r.churn = map[string]int{}
	before := sweepObjects{}
	for _, e := range r.recorder.history() {
		after := before.after(e)
		for _, check := range []func(before, after sweepObjects) error{checkDrain, checkReady, checkListenerSet} {
			if err := check(before, after); err != nil {
				r.differ("%v", err)
			}
		}
		switch old, current := before.deployment(), after.deployment(); {
		case e.change != watch.Modified:
			r.churn[e.resource+" "+strings.ToLower(string(e.change))]++
		case old != nil && !equality.Semantic.DeepEqual(old.Spec.Template, current.Spec.Template):
			r.churn["pods replaced"]++
		}
		before = after
	}
	if r.reference == nil {
		return
	}
	for _, what := range slices.Sorted(maps.Keys(r.churn)) {
		if got, want := r.churn[what], r.reference.churn[what]; got > want {
			r.differ("%s: got %d times, want at most %d, as without faults", what, got, want)
		}
	}
}

// checkDrain requires that a WebApp outlives the pods that it owns.
func checkDrain(before, after sweepObjects) error {
	app, d := before.app(), after.deployment()
	if app == nil || after.app() != nil || d == nil || !metav1.IsControlledBy(d, app) {
		return nil
	}
	if *d.Spec.Replicas > 0 || d.Status.Replicas > 0 || ptr.Deref(d.Status.TerminatingReplicas, 0) > 0 {
		return errors.New(goneBeforePods)
	}
	return nil
}

// checkListenerSet requires that a route's ListenerSet is not deleted while its HTTPRoute is attached to it.
func checkListenerSet(before, after sweepObjects) error {
	set, route, httpRoute := before.listenerSet(), after.route(), after.httpRoute()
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
	_, wasReady := before.owner()
	if _, ready := after.owner(); !ready || wasReady {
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
	route, httpRoute, set := s.route(), s.httpRoute(), s.listenerSet()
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
			toJSON(httpRoute.Spec), httpRouteAccepted(httpRoute), toJSON(route.Spec))
	}
	return nil
}
