package main

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/time/rate"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	clienttesting "k8s.io/client-go/testing"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	api "example.com/platform/apis/example/v1"
	"example.com/platform/billing"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
)

// newTenantFixture returns a fixture with one new Tenant, whose billing system is the handler.
func newTenantFixture(t *testing.T, limiter *rate.Limiter, handler http.HandlerFunc) *fixture {
	setUp := func(c clients, scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		c.billing = billing.Client{URL: "http://billing.invalid", Limiter: limiter, Transport: inMemory{handler}}
		return c.setUpTenant(scope, queue)
	}
	return newFixture(t, setUp, tenantResource, &api.Tenant{ObjectMeta: objectMeta("")})
}

// editTenant stores a change of the Tenant, reconciles it once, and returns the result.
func (f *fixture) editTenant(change func(*api.Tenant)) *api.Tenant {
	client := f.example.ExampleV1().Tenants()
	tenant, err := client.Get(f.t.Context(), f.key.Name, metav1.GetOptions{})
	must(f.t, err)
	change(tenant)
	tenant.Generation++
	_, err = client.Update(f.t.Context(), tenant, metav1.UpdateOptions{})
	must(f.t, err)
	f.AddToCache(tenantResource, tenant)
	_, _ = f.Reconcile(f.t.Context(), f.key) // the tests look at the Tenant
	tenant, err = client.Get(f.t.Context(), f.key.Name, metav1.GetOptions{})
	must(f.t, err)
	return tenant
}

func TestTenantIsReleasedOnlyIfItHasNoAccount(t *testing.T) {
	const ok, missing, forbidden = http.StatusOK, http.StatusNotFound, http.StatusForbidden
	for name, test := range map[string]struct {
		isOpened                  bool // before the writes are forbidden
		read                      int
		wantNow, wantAfterAMinute int // finalizers
	}{
		"every call is forbidden":      {read: forbidden},
		"every write is forbidden":     {read: missing, wantNow: 1},
		"the credentials have expired": {isOpened: true, read: forbidden, wantNow: 1, wantAfterAMinute: 1},
		"the account cannot be closed": {isOpened: true, read: ok, wantNow: 1, wantAfterAMinute: 1},
	} {
		synctest.Test(t, func(t *testing.T) {
			isWorking, keep := test.isOpened, func(*api.Tenant) {}
			f := newTenantFixture(t, nil, func(w http.ResponseWriter, r *http.Request) {
				switch {
				case isWorking:
				case r.Method == http.MethodGet:
					w.WriteHeader(test.read)
				default:
					w.WriteHeader(forbidden)
				}
			})
			f.editTenant(keep)
			isWorking = false
			f.editTenant(keep)
			f.editTenant(func(tenant *api.Tenant) { tenant.Finalizers = nil }) // as kubectl replace does

			now := f.editTenant(func(tenant *api.Tenant) { tenant.DeletionTimestamp = new(metav1.Now()) }).Finalizers
			time.Sleep(time.Minute)
			later := f.editTenant(keep).Finalizers

			if len(now) != test.wantNow || len(later) != test.wantAfterAMinute {
				t.Errorf("%s: got the finalizers %q and then %q, want %d and %d", name, now, later, test.wantNow, test.wantAfterAMinute)
			}
		})
	}
}

func TestTenantOfAnEarlierReleaseRegainsItsFinalizerDuringAnOutage(t *testing.T) {
	for _, ready := range []metav1.ConditionStatus{metav1.ConditionTrue, metav1.ConditionUnknown} {
		f := newTenantFixture(t, nil, func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusServiceUnavailable) })

		tenant := f.editTenant(func(tenant *api.Tenant) {
			tenant.Status.Conditions = []metav1.Condition{{Type: "Ready", Status: ready, Reason: "Provisioned"}}
		})

		if len(tenant.Finalizers) != 1 {
			t.Errorf("Ready=%s: got the finalizers %q, want one", ready, tenant.Finalizers)
		}
	}
}

func TestTenantsAreUnknownSoonAfterTheLimitIfBillingHangs(t *testing.T) {
	const tenants, poll, limit = 1000, 5 * time.Minute, 15 * time.Minute
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		f := newTenantFixture(t, rate.NewLimiter(callsPerSecond, 1), func(_ http.ResponseWriter, r *http.Request) {
			if hangs.Load() {
				<-r.Context().Done()
			}
		})
		client, queue := f.example.ExampleV1().Tenants(), controller.NewQueue("tenant", externalOptions())
		for n := range tenants {
			tenant := &api.Tenant{ObjectMeta: metav1.ObjectMeta{Name: fmt.Sprint("tenant-", n), Finalizers: []string{api.BillingFinalizer}}}
			must(t, f.example.Tracker().Add(tenant))
			f.AddToCache(tenantResource, tenant)
			queue.Add(cache.MetaObjectToName(tenant))
		}
		ctx, cancel := context.WithCancel(klog.NewContext(t.Context(), klog.Logger{}))
		var running sync.WaitGroup
		defer running.Wait()
		defer cancel()
		running.Go(func() {
			// Run fails only for invalid options.
			_ = queue.Run(ctx, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
				result, err := f.Reconcile(ctx, key)
				if tenant, err := client.Get(ctx, key.Name, metav1.GetOptions{}); err == nil {
					f.AddToCache(tenantResource, tenant) // as the watch would
				}
				return result, err
			})
		})
		expectAll := func(after time.Duration, want metav1.ConditionStatus) {
			t.Helper()
			time.Sleep(after)
			list, err := client.List(t.Context(), metav1.ListOptions{})
			must(t, err)
			got := 0
			for _, tenant := range list.Items {
				if meta.IsStatusConditionPresentAndEqual(tenant.Status.Conditions, "Ready", want) {
					got++
				}
			}
			if got != tenants {
				t.Errorf("got %d Tenants with Ready=%s, want %d", got, want, tenants)
			}
		}
		// The outage starts just after the last Tenant was checked, which delays its next check most.
		expectAll(tenants/callsPerSecond*time.Second, metav1.ConditionTrue)
		hangs.Store(true)
		expectAll(limit, metav1.ConditionTrue)
		expectAll(poll+5*time.Minute, metav1.ConditionUnknown)
	})
}

// hookedAccounts calls a function during each read.
type hookedAccounts struct {
	billing.Accounts
	duringRead func()
}

func (a hookedAccounts) IsOpen(ctx context.Context, name string) (bool, error) {
	a.duringRead()
	return a.Accounts.IsOpen(ctx, name)
}

// newBusyTenantFixture returns a fixture with one new Tenant, which changes during each read of the billing system.
func newBusyTenantFixture(t *testing.T, change func(*api.Tenant)) (f *fixture) {
	tenant := &api.Tenant{ObjectMeta: objectMeta("")}
	tenant.ResourceVersion = "1"
	f = newFixture(t, func(c clients, scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		c.billing = hookedAccounts{c.billing, func() {
			tenant.ResourceVersion += "0"
			change(tenant)
			f.AddToCache(tenantResource, tenant)
		}}
		return c.setUpTenant(scope, queue)
	}, tenantResource, tenant)
	f.example.PrependReactor("patch", "tenants", func(action clienttesting.Action) (bool, runtime.Object, error) {
		isStale := !strings.Contains(string(action.(clienttesting.PatchAction).GetPatch()), `"`+tenant.ResourceVersion+`"`)
		return isStale, nil, apierrors.NewConflict(tenantResource.GroupResource(), tenant.Name, nil)
	})
	return f
}

func TestTenantThatChangesDuringEveryReadGetsItsAccount(t *testing.T) {
	f := newBusyTenantFixture(t, func(tenant *api.Tenant) { tenant.Annotations = map[string]string{"seen": tenant.ResourceVersion} })
	for range 5 {
		if _, _ = f.Reconcile(t.Context(), f.key); f.billing.opened > 0 {
			return
		}
	}
	t.Error("got no account after 5 reconciles, want one")
}

func TestTenantIsNotProvisionedWithTheQuotasOfAnotherSpec(t *testing.T) {
	for name, change := range map[string]func(*api.Tenant){
		"edited":        func(tenant *api.Tenant) { tenant.Generation++ },
		"created again": func(tenant *api.Tenant) { tenant.UID = "other" },
	} {
		f := newBusyTenantFixture(t, change)
		if _, err := f.Reconcile(t.Context(), f.key); !apierrors.IsConflict(err) || f.billing.opened > 0 {
			t.Errorf("%s: got %v and %d calls of Open, want a Conflict and none", name, err, f.billing.opened)
		}
	}
}
