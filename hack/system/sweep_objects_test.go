//go:build long

package system

import (
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/dynamic"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// sweepKinds are the kind of an owner, followed by those of its children.
type sweepKinds []struct {
	resource schema.GroupVersionResource
	empty    informer.Object
}

func (k sweepKinds) owner() schema.GroupVersionResource { return k[0].resource }

var (
	appKinds = sweepKinds{
		{webapp.Resource, &v1alpha1.WebApp{}},
		{appsv1.SchemeGroupVersion.WithResource("deployments"), &appsv1.Deployment{}},
		{corev1.SchemeGroupVersion.WithResource("services"), &corev1.Service{}},
	}
	routeKinds = sweepKinds{
		{applicationroute.Resource, &networking.ApplicationRoute{}},
		{schema.GroupVersion(gatewayv1.GroupVersion).WithResource("httproutes"), &gatewayv1.HTTPRoute{}},
		{schema.GroupVersion(gatewayv1.GroupVersion).WithResource("listenersets"), &gatewayv1.ListenerSet{}},
	}
)

// sweepRecorder watches an owner and its children, directly at the API server.
type sweepRecorder struct {
	cancel   context.CancelFunc
	watching sync.WaitGroup

	mu     sync.Mutex
	events []sweepEvent // in order for each resource
	latest sweepObjects
}

type sweepEvent struct {
	change   watch.EventType
	resource string
	object   informer.Object
}

// startSweepRecorder needs a namespace in which none of those objects exists yet.
func startSweepRecorder(f *fixture, kinds sweepKinds) *sweepRecorder {
	ctx, cancel := context.WithCancel(f.Context())
	r := &sweepRecorder{cancel: cancel, latest: sweepObjects{}}
	client := dynamic.NewForConfigOrDie(f.control.Config())
	for _, kind := range kinds {
		w, err := client.Resource(kind.resource).Namespace(f.ns).Watch(ctx, metav1.ListOptions{ResourceVersion: "0"})
		f.must(err)
		r.watching.Go(func() {
			defer w.Stop()
			for event := range w.ResultChan() {
				content, ok := event.Object.(*unstructured.Unstructured)
				if !ok {
					break
				}
				typed := kind.empty.DeepCopyObject().(informer.Object)
				f.check("convert an event", runtime.DefaultUnstructuredConverter.FromUnstructured(content.Object, typed))
				r.add(sweepEvent{event.Type, kind.resource.Resource, typed})
			}
			if ctx.Err() == nil {
				f.Errorf("the watch of %s has ended, want a complete history", kind.resource.Resource)
			}
		})
	}
	return r
}

func (r *sweepRecorder) stop() {
	r.cancel()
	r.watching.Wait()
}

func (r *sweepRecorder) add(e sweepEvent) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.events, r.latest = append(r.events, e), r.latest.after(e)
}

// objects returns the latest that the watches have delivered.
func (r *sweepRecorder) objects() sweepObjects {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.latest
}

// history returns the events in the order in which they happened. All resources are in one etcd, so resourceVersions tell.
func (r *sweepRecorder) history() []sweepEvent {
	r.mu.Lock()
	defer r.mu.Unlock()
	padded := func(e sweepEvent) string { return fmt.Sprintf("%020s", e.object.GetResourceVersion()) }
	return slices.SortedFunc(slices.Values(r.events), func(a, b sweepEvent) int { return strings.Compare(padded(a), padded(b)) })
}

// sweepObjects are an owner and its children at one time, by resource. It is never modified.
type sweepObjects map[string]informer.Object

func (s sweepObjects) after(e sweepEvent) sweepObjects {
	next := maps.Clone(s)
	if e.change == watch.Deleted {
		delete(next, e.resource)
	} else {
		next[e.resource] = e.object
	}
	return next
}

// These return nil if there is no such object.

func (s sweepObjects) app() *v1alpha1.WebApp          { return objectOfType[*v1alpha1.WebApp](s) }
func (s sweepObjects) deployment() *appsv1.Deployment { return objectOfType[*appsv1.Deployment](s) }
func (s sweepObjects) route() *networking.ApplicationRoute {
	return objectOfType[*networking.ApplicationRoute](s)
}
func (s sweepObjects) httpRoute() *gatewayv1.HTTPRoute { return objectOfType[*gatewayv1.HTTPRoute](s) }
func (s sweepObjects) listenerSet() *gatewayv1.ListenerSet {
	return objectOfType[*gatewayv1.ListenerSet](s)
}

func objectOfType[T informer.Object](s sweepObjects) (none T) {
	for _, o := range s {
		if typed, ok := o.(T); ok {
			return typed
		}
	}
	return none
}

// owner returns the WebApp or ApplicationRoute, or nil, and whether it claims to be Ready for its latest spec.
func (s sweepObjects) owner() (owner informer.Object, ready bool) {
	if app := s.app(); app != nil {
		return app, isTrueFor(app, app.Status.Conditions, "Ready")
	}
	if route := s.route(); route != nil {
		return route, isTrueFor(route, route.Status.Conditions, "Ready")
	}
	return nil, false
}

func (s sweepObjects) ownerIsReadyOrGone() error {
	if owner, ready := s.owner(); owner != nil && (!ready || owner.GetDeletionTimestamp() != nil) {
		return fmt.Errorf("got an owner that is being deleted or not Ready in generation %d, want it Ready or gone", owner.GetGeneration())
	}
	return nil
}

// clusterAtRest returns nil if the garbage collector, the Deployment controller and the gateway have nothing left to do.
func (s sweepObjects) clusterAtRest() error {
	owner, _ := s.owner()
	for resource, o := range s {
		if metav1.GetControllerOf(o) != nil && (owner == nil || !metav1.IsControlledBy(o, owner)) {
			return fmt.Errorf("got %s of a deleted owner, want them collected", resource)
		}
		if slices.Contains(o.GetFinalizers(), metav1.FinalizerOrphanDependents) {
			return fmt.Errorf("got %s with the orphan finalizer, want it removed", resource)
		}
	}
	if d := s.deployment(); d != nil && (!deploymentRolledOut(d) || ptr.Deref(d.Status.TerminatingReplicas, 0) > 0) {
		return fmt.Errorf("got the Deployment's status %s, want generation %d rolled out", toJSON(d.Status), d.Generation)
	}
	if route := s.httpRoute(); route != nil && !httpRouteAccepted(route) {
		return fmt.Errorf("got the HTTPRoute's status %s, want generation %d accepted", toJSON(route.Status), route.Generation)
	}
	if set := s.listenerSet(); set != nil && !listenerSetAccepted(set) {
		return fmt.Errorf("got the ListenerSet's status %s, want generation %d accepted", toJSON(set.Status), set.Generation)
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

// timesAndAddresses matches the timestamps and cluster IPs, which no two runs share.
var timesAndAddresses = regexp.MustCompile(`\d{4}-\d\d-\d\dT[\d:]+Z|10\.96\.\d+\.\d+`)

// describe returns, as YAML, what has to be the same in all runs. The status of a child is not the controller's work.
func (s sweepObjects) describe(namespace string) string {
	owner, _ := s.owner()
	described := map[string]any{}
	for resource, o := range s {
		content, _ := runtime.DefaultUnstructuredConverter.ToUnstructured(o) // it was converted from that
		fields := map[string]any{
			"labels":     o.GetLabels(),
			"finalizers": o.GetFinalizers(),
			"owned":      owner != nil && metav1.IsControlledBy(o, owner),
			"deleted":    o.GetDeletionTimestamp() != nil,
			"spec":       content["spec"],
		}
		if o == owner {
			fields["status"] = content["status"]
		}
		described[resource] = fields
	}
	text, _ := yaml.Marshal(described) // it has only JSON values
	return timesAndAddresses.ReplaceAllString(strings.ReplaceAll(string(text), namespace, "*"), "*")
}
