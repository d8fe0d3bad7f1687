package applicationroute

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/fake"
	listers "github.com/steadwatch/steadwatch/pkg/generated/listers/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// wildcardFixture runs the informers of a controller for the namespace prod, in a synctest bubble. The route serves
// a.shop.example.com through the listener *.example.com, and was Ready when the controller started.
type wildcardFixture struct {
	*testing.T
	server     *testapi.Server
	route      *v1alpha1.ApplicationRoute
	client     *fake.Clientset
	queue      *controller.Queue
	controller *Controller
}

func newWildcardFixture(t *testing.T, allowedListeners gatewayv1.FromNamespaces) *wildcardFixture {
	test := reconcileCase{listeners: []gatewayv1.Listener{listener("https", "*.example.com", "HTTPS", "All")}}
	f := &wildcardFixture{T: t, server: testapi.NewServer(), route: test.newRoute(), queue: controller.NewQueue("", controller.Options{})}
	t.Cleanup(f.queue.ShutDown)
	f.route.Spec.Hostnames = []string{"a.shop.example.com"}
	f.route.Status.Conditions = conditions("Ready=True:Stale")
	f.client = fake.NewSimpleClientset(f.route)
	gateway := test.cachedGateway()
	gateway.Spec.AllowedListeners = &gatewayv1.AllowedListeners{Namespaces: &gatewayv1.ListenerNamespaces{From: &allowedListeners}}
	f.server.Put(t, "applicationroutes", f.route)
	f.server.Put(t, "gateways", gateway)
	f.server.Put(t, "gatewayclasses", test.cachedClass())
	f.server.Put(t, "services", cachedService(t, "shop", corev1.ServiceSpec{Type: corev1.ServiceTypeExternalName}))

	factory := shared.NewFactory(&rest.Config{Transport: f.server, QPS: -1}, shared.FactoryOptions{Namespaces: []string{"prod"}})
	routes := shared.Namespaced[*v1alpha1.ApplicationRoute](factory.NewScope(t.Context()), Resource, shared.Options{})
	f.controller = New(test.newGatewayClient(f.route), f.client, routes, listers.NewApplicationRouteLister(routes.GetIndexer()),
		f.queue, &record.FakeRecorder{}, Options{})
	factory.Start(t.Context())
	synctest.Wait()
	return f
}

// reconcile reconciles the route until it asks for no requeue, and returns its conditions.
func (f *wildcardFixture) reconcile() ([]metav1.Condition, error) {
	for {
		result, err := f.controller.Reconcile(f.Context(), cache.MetaObjectToName(f.route))
		if err != nil || result.RequeueAfter == 0 {
			route, getErr := f.client.NetworkingV1alpha1().ApplicationRoutes("prod").Get(f.Context(), "web", metav1.GetOptions{})
			return route.Status.Conditions, errors.Join(err, getErr)
		}
		time.Sleep(result.RequeueAfter)
	}
}

func (f *wildcardFixture) takeEnqueued() (names []string) {
	for f.queue.Len() > 0 {
		key, _ := f.queue.Get()
		f.queue.Done(key)
		names = append(names, key.Name)
	}
	slices.Sort(names)
	return names
}

// acceptedListenerSet returns a ListenerSet on the route's Gateway, in a namespace that the controller does not reconcile.
func acceptedListenerSet(hostname gatewayv1.Hostname) *gatewayv1.ListenerSet {
	return &gatewayv1.ListenerSet{
		ObjectMeta: metav1.ObjectMeta{Namespace: "gateways", Name: "other"},
		Spec: gatewayv1.ListenerSetSpec{
			ParentRef: gatewayv1.ParentGatewayReference{Name: "public"},
			Listeners: []gatewayv1.ListenerEntry{{Name: "own", Hostname: &hostname, Protocol: "HTTPS"}},
		},
		Status: gatewayv1.ListenerSetStatus{Conditions: conditions("Accepted=True")},
	}
}

func TestAcceptedListenerSetTakesAHostname(t *testing.T) {
	type set = gatewayv1.ListenerSet
	hostname := func(h gatewayv1.Hostname) func(*set) { return func(s *set) { s.Spec.Listeners[0].Hostname = &h } }
	listenerStatus := func(words string) func(*set) {
		return func(s *set) {
			s.Status.Listeners = []gatewayv1.ListenerEntryStatus{{Name: "own", Conditions: conditions(words)}}
		}
	}
	for name, test := range map[string]struct {
		change func(*set)
		takes  bool
	}{
		"the same hostname":       {func(*set) {}, true},
		"a closer wildcard":       {hostname("*.shop.example.com"), true},
		"TLS":                     {func(s *set) { s.Spec.Listeners[0].Protocol = "TLS" }, true},
		"an invalid certificate":  {listenerStatus("Accepted=True ResolvedRefs=False Programmed=False"), true},
		"a wider wildcard":        {hostname("*.com"), false},
		"another hostname":        {hostname("shop.example.com"), false},
		"no hostname":             {func(s *set) { s.Spec.Listeners[0].Hostname = nil }, false},
		"another port":            {func(s *set) { s.Spec.Listeners[0].Port++ }, false},
		"another Gateway":         {func(s *set) { s.Spec.ParentRef.Namespace = new(gatewayv1.Namespace("other")) }, false},
		"another kind of parent":  {func(s *set) { s.Spec.ParentRef.Kind = new(gatewayv1.Kind("Mesh")) }, false},
		"no status":               {func(s *set) { s.Status.Conditions = nil }, false},
		"refused":                 {func(s *set) { s.Status.Conditions = conditions("Accepted=False") }, false},
		"accepted before an edit": {func(s *set) { s.Generation++ }, false},
		"the listener is refused": {listenerStatus("Accepted=False"), false},
		"the listener conflicts":  {listenerStatus("Conflicted=True"), false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f, other := newWildcardFixture(t, "All"), acceptedListenerSet("a.shop.example.com")
				test.change(other)
				f.server.Put(t, "listenersets", other)

				got, err := f.reconcile()
				if err != nil {
					t.Fatal(err)
				}

				want := reconcileCase{wantReason: "Accepted"}
				if test.takes {
					want = reconcileCase{
						wantReason:  "ListenerMissing",
						wantMessage: "listener own of ListenerSet gateways/other takes a.shop.example.com",
					}
				}
				want.checkConditions(t, got)
			})
		})
	}
}

func TestListenerSetEnqueuesOnlyTheRoutesWhoseHostnamesItMatches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newWildcardFixture(t, "All")
		for name, hostname := range map[string]string{"sibling": "b.shop.example.com", "unrelated": "blog.example.com"} {
			route := f.route.DeepCopy()
			route.Name, route.Spec.Hostnames = name, []string{hostname}
			f.server.Put(t, "applicationroutes", route)
		}
		if _, err := f.reconcile(); err != nil {
			t.Fatal(err)
		}
		f.takeEnqueued()
		expect := func(after string, want ...string) {
			t.Helper()
			if got := f.takeEnqueued(); !slices.Equal(got, want) {
				t.Errorf("%s: got the keys %q, want %q", after, got, want)
			}
		}

		pending := acceptedListenerSet("a.shop.example.com")
		pending.Status.Conditions = nil
		f.server.Put(t, "listenersets", pending)
		expect("created")
		f.server.Put(t, "listenersets", acceptedListenerSet("a.shop.example.com"))
		expect("accepted", "web")
		f.server.Put(t, "listenersets", acceptedListenerSet("*.shop.example.com"))
		expect("changed to a wildcard", "sibling", "web")
		attached := acceptedListenerSet("*.shop.example.com")
		attached.Status.Listeners = []gatewayv1.ListenerEntryStatus{{Name: "own", AttachedRoutes: 1}}
		f.server.Put(t, "listenersets", attached)
		expect("a route has attached")
		f.server.Delete("listenersets", "gateways", "other")
		expect("deleted", "sibling", "web")
	})
}

// Each tenant can have a wildcard of its own, and the first list delivers all of them.
func TestWildcardOfAListenerSetReadsOnlyTheRoutesThatItCovers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const tenants, maxBytesPerSet = 1000, 2000
		f := newWildcardFixture(t, "All")
		var sets []*gatewayv1.ListenerSet
		for n := range tenants {
			route := f.route.DeepCopy()
			route.Name, route.Spec.Hostnames = fmt.Sprint("tenant-", n), []string{fmt.Sprintf("www.tenant-%d.example.com", n)}
			f.server.Put(t, "applicationroutes", route)
			sets = append(sets, acceptedListenerSet(gatewayv1.Hostname("*."+route.Name+".example.com")))
		}

		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		for _, set := range sets {
			if got := f.controller.routesCoveredBy(set); len(got) != 1 {
				t.Fatalf("%s: got the routes %v, want one", *set.Spec.Listeners[0].Hostname, got)
			}
		}
		runtime.ReadMemStats(&after)

		if got := (after.TotalAlloc - before.TotalAlloc) / tenants; got > maxBytesPerSet {
			t.Errorf("got %d bytes for each ListenerSet, want at most %d", got, maxBytesPerSet)
		}
	})
}

func TestHostnameWithManyLabelsIsFoundByFewIndexKeys(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, domain := newWildcardFixture(t, "All"), strings.Repeat("x.", 100)+"example.com"
		f.route.Spec.Hostnames = []string{"a.b." + domain}
		f.server.Put(t, "applicationroutes", f.route)

		if got := f.controller.routes.GetIndexer().ListIndexFuncValues(byDependency); len(got) > 20 {
			t.Errorf("got %d index keys, want at most 20", len(got))
		}
		for hostname, want := range map[string]int{
			"a.b." + domain: 1, "*.b." + domain: 1, "*.x.example.com": 1, "*.com": 1,
			"c.b." + domain: 0, "*.c." + domain: 0, "*.a.b." + domain: 0,
		} {
			if got := f.controller.routesCoveredBy(acceptedListenerSet(gatewayv1.Hostname(hostname))); len(got) != want {
				t.Errorf("%s: got the routes %v, want %d", hostname, got, want)
			}
		}
	})
}

func TestOnlyAGatewayThatAllowsListenerSetsNeedsThemAll(t *testing.T) {
	for allowed, want := range map[gatewayv1.FromNamespaces]reconcileCase{
		"None": {wantReason: "Accepted"},
		"Same": {wantReason: "Forbidden", wantMessage: "get the ListenerSets of Gateway gateways/public", wantStalled: true},
	} {
		synctest.Test(t, func(t *testing.T) {
			f := newWildcardFixture(t, allowed)
			f.server.Reject(func(r testapi.Request) bool { return r.Resource == "listenersets" && r.Namespace == "" })

			got, _ := f.reconcile() // the status reports the error

			want.checkConditions(t, got)
		})
	}
}

func TestRouteKeepsItsStatusWhileListenerSetsAreListed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := newWildcardFixture(t, "All")
		f.server.Hang(func(r testapi.Request) bool { return r.Resource == "listenersets" })

		result, err := f.controller.Reconcile(t.Context(), cache.MetaObjectToName(f.route))

		if writes := f.client.Actions(); err != nil || result.RequeueAfter == 0 || len(writes) > 0 {
			t.Errorf("got %+v, the error %v and the writes %v, want only a requeue", result, err, writes)
		}
	})
}

func TestTLSListenerTakesAHostname(t *testing.T) {
	wildcard, passthrough := listener("https", "*.example.com", "HTTPS", "All"), listener("tls", "shop.example.com", "TLS", "All")
	onAnotherPort := passthrough
	onAnotherPort.Port++
	const taken = "listener tls takes shop.example.com. Change spec.hostnames, or remove"
	for name, test := range map[string]reconcileCase{
		"on the same port": {listeners: []gatewayv1.Listener{wildcard, passthrough}, wantReason: "ListenerMissing", wantMessage: taken},
		"on another port":  {listeners: []gatewayv1.Listener{wildcard, onAnotherPort}, wantReason: "Accepted"},
		"without isolation of HTTP listeners": {
			listeners:   []gatewayv1.Listener{wildcard, passthrough},
			onlyFeature: "HTTPRoute",
			wantReason:  "ListenerMissing",
			wantMessage: taken,
		},
		"with a wider hostname": {listeners: []gatewayv1.Listener{wildcard, listener("tls", "", "TLS", "All")}, wantReason: "Accepted"},
	} {
		test.spec = func(s *spec) { s.Hostnames = []string{"shop.example.com"} }
		test.wantApplied = "Gateway/public/ [shop.example.com]"
		t.Run(name, test.run)
	}
}
