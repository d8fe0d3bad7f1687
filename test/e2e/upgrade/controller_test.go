package upgrade

import (
	"fmt"
	"maps"
	"slices"
	"testing"

	"github.com/google/go-cmp/cmp"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/test/e2e"
)

const (
	hashAnnotation       = "steadwatch.tejo.dev/applied-hash"
	generationAnnotation = "steadwatch.tejo.dev/owner-generation"
)

// release describes what a released controller gets to store.
type release struct {
	commit  e2e.Release
	files   []string // the objects to create in addition to the release's samples
	webApps int      // the number of WebApps in the samples and the files
}

func TestControllerTakesOverWhatEachReleaseStored(t *testing.T) {
	testTakeovers(t, e2e.CurrentDependencies)
}

func testTakeovers(t *testing.T, dependencies e2e.Dependencies) {
	t.Parallel()
	for _, r := range []release{
		{commit: e2e.FirstRelease, files: []string{"testdata/objects.yaml"}, webApps: 6},
		{commit: e2e.LatestRelease, files: []string{"testdata/objects.yaml", "testdata/latest.yaml"}, webApps: 11},
	} {
		t.Run(r.commit.String(), func(t *testing.T) {
			t.Parallel()
			testTakeover(t, r, r.commit.ControllerBinary(t, dependencies))
		})
	}
}

// The released controller writes the children of the same WebApps and routes in three namespaces.
// While no controller runs, the owners in one namespace are deleted with --cascade=orphan and created
// again, and another namespace is restored from a backup. The current controller then takes over.
func testTakeover(t *testing.T, r release, released string) {
	current := e2e.ControllerBinary(t)
	c := newCluster(t, r.commit.Source(t), r.files, "kept", "orphaned", "restored")

	p := c.start(released)
	c.waitForOwners()
	// The children then record a generation that a new owner of the same name does not have yet.
	c.patchAll(webApps, `{"spec": {"minReadySeconds": 7}}`)
	c.patchAll(routes, `{"spec": {"timeout": "7s"}}`)
	c.waitForOwners()
	c.Check("whether the proxy has seen writes to children", e2e.Equal(len(c.stop(p)) > 0, true))
	stored := c.list(childResources...)
	// Each namespace has 2 children for each WebApp, 2 HTTPRoutes, 1 ListenerSet and 2 backends.
	c.Check("the number of children and backends", e2e.Equal(len(stored), 3*(r.webApps*2+2+1+2)))
	c.orphan("orphaned")
	c.restore("restored")

	t.Log("Upgrade the CRDs and the controller.")
	c.applyCRDs(e2e.Root(t))
	c.expectTakeover(current, stored)
	if r.commit == e2e.LatestRelease {
		c.expectUnchanged("kept", stored)
	}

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
// must then belong to the owner of its name, have its stored spec, labels and annotations, and get
// no further write.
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
		c.expectAnnotations(k, old, got, owner)
	}
}

// expectAnnotations checks that each annotation of a stored child has kept its bytes. The exceptions are
// the two annotations that depend on the owner's UID, if another owner has adopted the child. Such a
// child was applied again, which shows that the current controller computes the same values.
func (c *cluster) expectAnnotations(k key, stored, got, owner object) {
	c.Helper()
	want := stored.GetAnnotations()
	if !metav1.IsControlledBy(stored, owner) {
		delete(want, hashAnnotation)
		want[generationAnnotation] = fmt.Sprintf("%s/%d", owner.GetUID(), owner.GetGeneration())
	}
	for name, value := range want {
		if actual := got.GetAnnotations()[name]; actual != value {
			c.Errorf("%v: got %q in the annotation %s, want %q", k, actual, name, value)
		}
	}
}

// expectUnchanged checks that the children in a namespace are exactly as they were stored, including
// their managedFields and their resourceVersion.
func (c *cluster) expectUnchanged(namespace string, stored map[key]object) {
	c.Helper()
	for k, got := range c.list(childResources...) {
		if diff := cmp.Diff(stored[k], got); k.namespace == namespace && diff != "" {
			c.Errorf("%v (-released +current):\n%s", k, diff)
		}
	}
}
