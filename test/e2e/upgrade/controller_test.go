package upgrade

import (
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// The released controller writes the children of the same WebApps and routes in three namespaces.
// While no controller runs, the owners in one namespace are deleted with --cascade=orphan and created
// again, and another namespace is restored from a backup. The current controller then takes over.
func TestControllerTakesOverWhatTheReleaseStored(t *testing.T) {
	release := e2e.ReleasedSource(t)
	released, current := e2e.ReleasedControllerBinary(t), e2e.ControllerBinary(t)
	c := newCluster(t, release, "kept", "orphaned", "restored")

	p := c.start(released)
	c.waitForOwners()
	// The children then record a generation that a new owner of the same name does not have yet.
	c.patchAll(webApps, `{"spec": {"minReadySeconds": 7}}`)
	c.patchAll(routes, `{"spec": {"timeout": "7s"}}`)
	c.waitForOwners()
	c.Check("whether the proxy has seen writes to children", e2e.Equal(len(c.stop(p)) > 0, true))
	stored := c.list(childResources...)
	// Each namespace has 6 WebApps with 2 children each, 2 HTTPRoutes, 1 ListenerSet and 2 backends.
	c.Check("the number of children and backends", e2e.Equal(len(stored), 3*(6*2+2+1+2)))
	c.orphan("orphaned")
	c.restore("restored")

	t.Log("Upgrade the CRDs and the controller.")
	c.applyCRDs(e2e.Root(t))
	c.expectTakeover(current, stored)

	t.Log("Restart the controller.")
	p = c.start(current)
	c.reconcileAll(p)
	if writes := c.stop(p); len(writes) > 0 {
		t.Errorf("got the writes %v after a restart, want none", writes)
	}

	t.Log("Orphan the children that the current controller has taken over.")
	c.orphan("kept")
	c.expectTakeover(current, stored)
}

// expectTakeover runs a controller until it has reconciled every owner at least twice. Each child
// must then belong to the owner of its name, have its stored spec, and get no further write.
func (c *cluster) expectTakeover(binary string, stored map[key]object) {
	c.Helper()
	before := c.list(childResources...)
	p := c.start(binary)
	c.reconcileAll(p)
	c.waitForOwners()
	for k, count := range c.takeWrites() {
		limit := 1
		if k.resource == httpRoutes && stored[key{listenerSets, k.namespace, k.name}] != nil && metav1.GetControllerOf(before[k]) == nil {
			limit = 2 // A route with TLS adopts its HTTPRoute before it touches the ListenerSet, and applies it afterward.
		}
		if count > limit {
			c.Errorf("%v: got %d writes, want at most %d", k, count, limit)
		}
	}
	c.reconcileAll(p)
	if writes := c.stop(p); len(writes) > 0 {
		c.Errorf("got the writes %v after the takeover, want none", writes)
	}

	after, owners := c.list(childResources...), c.list(webApps, routes)
	if len(after) != len(stored) {
		c.Errorf("got the objects %v, want %v", slices.Collect(maps.Keys(after)), slices.Collect(maps.Keys(stored)))
	}
	for k, old := range stored {
		got := after[k]
		if got == nil || got.GetUID() != before[k].GetUID() {
			c.Errorf("%v was deleted, want it kept", k)
			continue
		}
		// The spec of a Deployment includes its pod template, so an equal spec replaces no pod.
		if diff := cmp.Diff(old.Object["spec"], got.Object["spec"]); diff != "" {
			c.Errorf("the spec of %v (-released +current):\n%s", k, diff)
		}
		if diff := cmp.Diff(old.GetLabels(), got.GetLabels()); diff != "" {
			c.Errorf("the labels of %v (-released +current):\n%s", k, diff)
		}
		ref := metav1.GetControllerOf(old)
		if ref == nil {
			continue // a backend
		}
		owner := owners[key{ownerResources[ref.Kind], k.namespace, ref.Name}]
		if !metav1.IsControlledBy(got, owner) {
			c.Errorf("%v: got the owners %v, want the %s with the UID %s", k, got.GetOwnerReferences(), ref.Kind, owner.GetUID())
		}
	}
}
