package main

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/uuid"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/cloud"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

const (
	cloudLag    = 5 * time.Second
	cloudWindow = 2 * cloudLag
)

// databaseFixture is a cluster with one Database. It must be used in a synctest bubble.
type databaseFixture struct {
	*fixture
	cloud *fakeCloud
	db    *api.Database
}

func newDatabase() *api.Database {
	return &api.Database{ObjectMeta: objectMeta("a"), Spec: api.DatabaseSpec{Region: "eu", Size: "small"}}
}

// createDatabase creates a copy of db with a new UID, in a new cluster.
func createDatabase(t *testing.T, system *fakeCloud, installation string, db *api.Database) *databaseFixture {
	db = db.DeepCopy()
	db.UID, db.CreationTimestamp, db.Generation = uuid.NewUUID(), metav1.Now(), 1
	setUp := func(c clients, scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		client := cloud.Client{URL: "http://cloud.invalid", Transport: inMemory{system}}
		return (&databaseController{clients: c, cloud: client, installation: installation, window: cloudWindow}).setUp(scope, queue)
	}
	return &databaseFixture{newFixture(t, setUp, databaseResource, db), system, db}
}

// reconcileUntil reconciles every second, as if events kept arriving, for at most three windows.
func (f *databaseFixture) reconcileUntil(isDone func() bool) {
	for start := time.Now(); !isDone() && time.Since(start) < 3*cloudWindow; time.Sleep(time.Second) {
		_, _ = f.Reconcile(f.t.Context(), f.key) // the tests look at the status
		db, err := f.example.ExampleV1().Databases(f.key.Namespace).Get(f.t.Context(), f.key.Name, metav1.GetOptions{})
		must(f.t, err)
		f.db = db
		f.AddToCache(databaseResource, db)
	}
}

func (f *databaseFixture) untilCreated() {
	before := f.cloud.created
	f.reconcileUntil(func() bool { return f.cloud.created > before })
}

// expect lets the Database settle, and checks the reason of Ready and the number of instances.
func (f *databaseFixture) expect(reason string, instances int) {
	f.t.Helper()
	f.reconcileUntil(func() bool { return false })
	ready := meta.FindStatusCondition(f.db.Status.Conditions, status.ConditionReady)
	if ready.Reason != reason || len(f.cloud.instances) != instances {
		f.t.Fatalf("got %+v and the instances %+v, want %s and %d", ready, f.cloud.instances, reason, instances)
	}
}

func (f *databaseFixture) edit(change func(*api.Database)) {
	change(f.db)
	f.db.Generation++
	_, err := f.example.ExampleV1().Databases(f.key.Namespace).Update(f.t.Context(), f.db, metav1.UpdateOptions{})
	must(f.t, err)
	f.AddToCache(databaseResource, f.db)
}

// expectDeletion deletes the Database, and checks that it goes and how many instances remain.
func (f *databaseFixture) expectDeletion(instances int) {
	f.t.Helper()
	f.edit(func(db *api.Database) { db.DeletionTimestamp = new(metav1.Now()) })
	f.reconcileUntil(func() bool { return len(f.db.Finalizers) == 0 })
	if len(f.db.Finalizers) > 0 || len(f.cloud.instances) != instances {
		f.t.Fatalf("got %+v and the instances %+v, want no finalizer and %d", f.db, f.cloud.instances, instances)
	}
}

func (f *databaseFixture) password() string {
	secret, err := f.kube.CoreV1().Secrets(f.key.Namespace).Get(f.t.Context(), f.key.Name, metav1.GetOptions{})
	must(f.t, err)
	return string(secret.Data["password"])
}

// refuseCalls makes the calls with the given methods fail, or all calls if there are none.
func refuseCalls(code int, methods ...string) func(*http.Request) int {
	return func(r *http.Request) int {
		if len(methods) == 0 || slices.Contains(methods, r.Method) {
			return code
		}
		return 0
	}
}

func TestHistoriesOfADatabase(t *testing.T) {
	for name, play := range map[string]func(t *testing.T, f *databaseFixture){
		"it gets one instance, although the search lags": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			f.expectDeletion(0)
		},
		"it is deleted before the search shows its instance": func(t *testing.T, f *databaseFixture) {
			f.untilCreated()
			f.expectDeletion(0)
		},
		"its size returns before the reads show the first edit": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			f.edit(func(db *api.Database) { db.Spec.Size = "large" })
			f.reconcileUntil(func() bool { return f.cloud.instances[0].Size == "large" })
			f.edit(func(db *api.Database) { db.Spec.Size = "small" })
			f.reconcileUntil(func() bool {
				ready := meta.FindStatusCondition(f.db.Status.Conditions, status.ConditionReady)
				return ready.Status == metav1.ConditionTrue && ready.ObservedGeneration == f.db.Generation
			})
			if size := f.cloud.instances[0].Size; size != "small" {
				t.Errorf("got the size %s, want small", size)
			}
		},
		"it is created again while the search shows its deleted instance": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			f.expectDeletion(0)
			createDatabase(t, f.cloud, "prod", newDatabase()).expect("Available", 1)
		},
		"it is restored with its status, and the old cluster is cleaned up": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			restored := createDatabase(t, f.cloud, "prod", f.db)
			restored.expect("Available", 1)
			f.expect("TakenOver", 1)
			f.expectDeletion(1)
			restored.expect("Available", 1)
			restored.expectDeletion(0)
		},
		"it is restored from Git before the search shows its instance": func(t *testing.T, f *databaseFixture) {
			f.untilCreated()
			restored := createDatabase(t, f.cloud, "prod", newDatabase())
			restored.expect("Available", 1)
			restored.expectDeletion(0)
		},
		"it is restored with another region": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			f.db.Spec.Region = "us"
			restored := createDatabase(t, f.cloud, "prod", f.db)
			restored.expect("TerminalError", 1)
			restored.expectDeletion(1)
		},
		"it is copied with its status": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			renamed, moved := f.db.DeepCopy(), f.db.DeepCopy()
			renamed.Name, moved.Namespace = "other", "other"
			for installation, copies := range map[string][]*api.Database{"prod": {renamed, moved}, "staging": {f.db}} {
				for _, db := range copies {
					copied := createDatabase(t, f.cloud, installation, db)
					copied.expect("Available", 2)
					copied.expectDeletion(1)
				}
			}
			f.expect("Available", 1)
		},
		"its instance has only the UID": func(t *testing.T, f *databaseFixture) {
			f.cloud.store([]cloud.Instance{{ID: "old", Region: "eu", Size: "small", UID: f.db.UID}})
			f.expect("Available", 1)
			if got := f.cloud.instances[0]; got.UID != f.db.UID || !strings.HasPrefix(got.Identity, "prod-") {
				t.Errorf("got %+v, want both tags", got)
			}
			createDatabase(t, f.cloud, "prod", newDatabase()).expect("Available", 1)
		},
		"its instance has only the UID, and it is deleted at once": func(t *testing.T, f *databaseFixture) {
			f.cloud.store([]cloud.Instance{{ID: "old", UID: f.db.UID}})
			f.edit(func(db *api.Database) { db.Finalizers = []string{api.DatabaseFinalizer} })
			f.expectDeletion(0)
		},
		"its instance is deleted in the cloud": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			f.cloud.store(nil)
			f.expect("ResourceLost", 0)
			f.expectDeletion(0)
		},
		"every call is forbidden": func(t *testing.T, f *databaseFixture) {
			f.cloud.refuse = refuseCalls(http.StatusForbidden)
			f.expect("ReconcileError", 0)
			f.expectDeletion(0)
		},
		"every write is forbidden": func(t *testing.T, f *databaseFixture) {
			f.cloud.refuse = refuseCalls(http.StatusForbidden, http.MethodPost, http.MethodDelete)
			f.expect("ReconcileError", 0)
			f.expectDeletion(0)
		},
		"it is replaced and deleted while the credentials have expired": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			f.cloud.refuse = refuseCalls(http.StatusForbidden)
			f.expect("Available", 1) // within the limit
			f.edit(func(db *api.Database) { db.Spec.Size = "large" })
			f.expect("ReconcileError", 1)
			f.edit(func(db *api.Database) { db.Finalizers = nil })
			f.expect("ReconcileError", 1)
			f.edit(func(db *api.Database) { db.DeletionTimestamp = new(metav1.Now()) })
			f.expect("ReconcileError", 1)
			f.cloud.refuse = nil
			f.expectDeletion(0)
		},
		"its password is rotated during an outage": func(t *testing.T, f *databaseFixture) {
			f.expect("Available", 1)
			old := f.password()
			f.edit(func(db *api.Database) { db.Spec.PasswordVersion = "2" })
			for _, methods := range [][]string{nil, {http.MethodPut}} {
				f.cloud.refuse = refuseCalls(http.StatusServiceUnavailable, methods...)
				f.expect("ReconcileError", 1)
				if got := f.password(); got != old || got != f.cloud.passwords["instance-1"] {
					t.Errorf("got %q, want the old password %q, which still works", got, old)
				}
			}
			f.cloud.refuse = nil
			f.expect("Available", 1)
			if got := f.password(); got == old || got != f.cloud.passwords["instance-1"] {
				t.Errorf("got %q, want the new password %q", got, f.cloud.passwords["instance-1"])
			}
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { play(t, createDatabase(t, newFakeCloud(cloudLag), "prod", newDatabase())) })
		})
	}
}

func TestDatabaseOnARealAPIServer(t *testing.T) {
	const path = "/apis/example.com/v1/namespaces/NS/databases/shop"
	c := install(t, plane.ForTest(t))
	must(t, c.ApplyFile(t.Context(), "manifests/database"))
	server := httptest.NewServer(newFakeCloud(0))
	t.Cleanup(server.Close)
	c.start("--cloud-url="+server.URL, "--cloud-window=2s", "--installation=test")
	c.apply("Database", "{namespace: NS, name: shop}", "{region: eu, size: small}")
	c.waitFor(path, `"reason":"Available","status":"True".*"id":"instance-1"`)
	c.waitFor("/api/v1/namespaces/NS/secrets/shop", `"password":"`)

	const moved = "{apiVersion: example.com/v1, kind: Database, metadata: {namespace: NS, name: shop}, spec: {region: us, size: small}}"
	if err := c.Apply(t.Context(), []byte(c.expand(moved))); err == nil || !strings.Contains(err.Error(), "region is immutable") {
		t.Errorf("got %v for an edit of the region, want a refusal", err)
	}

	c.delete(path)
	c.waitFor(path, notFound)
}
