//go:debug randseednop=0

package apiserver

import (
	"context"
	"flag"
	globalrand "math/rand"
	"regexp"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/pager"
	"k8s.io/klog/v2"
	"k8s.io/utils/clock"

	"github.com/steadwatch/steadwatch/pkg/internal/await"
	"github.com/steadwatch/steadwatch/pkg/internal/wire"
)

var seed = flag.Uint64("seed", 0, "the seed of the first random server")

// never is the time after which the tests give up on a list.
const never = 2 * time.Hour

// listFunc returns when it has listed all objects, or when ctx is canceled.
type listFunc func(context.Context, Client)

// run returns how long a list takes on a new server, and the limits of its requests.
func (m serverModel) run(t *testing.T, list listFunc) (took time.Duration, limits []int) {
	globalrand.Seed(int64(m.seed)) //nolint:staticcheck // wait.Jitter has no other source.
	synctest.Test(t, func(t *testing.T) {
		server := &pagingServer{serverModel: m, start: time.Now()}
		resource := schema.ParseGroupResource(m.resource)
		connection, err := Connect(&rest.Config{Transport: server}, schema.GroupVersion{Group: resource.Group, Version: "v1"})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(klog.NewContext(t.Context(), klog.Logger{}), never)
		defer cancel()
		list(ctx, Client{Connection: connection, Resource: resource.Resource})
		took = time.Since(server.start)
		limits = server.limits
	})
	return took, limits
}

// runOurs runs Client.List, and checks that a list that ends is complete.
func (m serverModel) runOurs(t *testing.T) (took time.Duration, limits []int) {
	item := &metav1.Status{}
	return m.run(t, func(ctx context.Context, c Client) {
		list, err := c.List(ctx, 0, func(wire.Raw) runtime.Object { return item }, func(error) {})
		if ctx.Err() == nil && (err != nil || len(list.Items) != m.objects) {
			t.Errorf("seed %d: got the error %v or a wrong number of objects, want %d objects", m.seed, err, m.objects)
		}
	})
}

// runPeer returns the time of client-go's pager, or of a single request if that is shorter. Events get
// only the pager, because one request would make the API server read all of them into its memory.
func (m serverModel) runPeer(t *testing.T) time.Duration {
	paged, _ := m.run(t, clientGoList(500))
	if m.resource == "events" {
		return paged
	}
	whole, _ := m.run(t, clientGoList(0))
	return min(paged, whole)
}

var continueToken = regexp.MustCompile(`"continue":"(\d*)"`)

// clientGoList lists as a Reflector does, with the pager, the retries of the REST client, and the
// Reflector's backoff. A pageSize of 0 requests all objects at once.
func clientGoList(pageSize int64) listFunc {
	return func(ctx context.Context, c Client) {
		p := pager.New(func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) {
			result := c.Connection.rest.Get().Resource(c.Resource).VersionedParams(&o, metav1.ParameterCodec).Do(ctx)
			body, err := result.Raw()
			if err != nil {
				return nil, result.Error()
			}
			return &metav1.List{ListMeta: metav1.ListMeta{Continue: string(continueToken.FindSubmatch(body)[1])}}, nil
		})
		p.PageSize = pageSize
		backoff := wait.Backoff{
			Duration: 800 * time.Millisecond,
			Cap:      30 * time.Second,
			Factor:   2,
			Jitter:   1,
			Steps:    38,
		}
		nextDelay := backoff.DelayWithReset(clock.RealClock{}, 2*time.Minute)
		for {
			if _, _, err := p.List(ctx, metav1.ListOptions{}); err == nil || !await.Delay(ctx, nextDelay()) {
				return
			}
		}
	}
}

func TestListEndsOnRandomServers(t *testing.T) { testRandomServers(t, 100) }

// Each list ends if client-go's list ends within 10 minutes. At most 2 % of those lists take more than three times as
// long as client-go's list or the outage, whichever ends later, plus two minutes.
func testRandomServers(t *testing.T, count int) {
	if testing.Short() {
		t.Skipf("simulates %d servers", count)
	}
	var compared, endless, slow int
	for s := *seed; compared < count; s++ {
		m := randomServer(s)
		peer := m.runPeer(t)
		if peer > 10*time.Minute {
			continue
		}
		compared++
		ours, limits := m.runOurs(t)
		if ours >= never {
			endless++
			t.Errorf("seed %d: the list has not ended after %v, and client-go's takes %v: %+v", s, never, peer, m)
		} else if ours > 3*max(peer, m.outageEnd)+2*time.Minute {
			slow++
			t.Logf("seed %d: the list takes %v with the limits %v, and client-go's %v: %+v",
				s, ours, slices.Compact(limits), peer, m)
		}
	}
	t.Logf("of %d lists, %d never end, and %d are slow", compared, endless, slow)
	if slow*100 > 2*compared {
		t.Errorf("got %d slow lists of %d, want at most 2 %%", slow, compared)
	}
}

func TestListEndsOnRandomServersWithSlowEtcd(t *testing.T) { testRandomServersWithSlowEtcd(t, 50) }

// Each list ends if client-go's list ends within 10 minutes. It can take much longer than a single request.
func testRandomServersWithSlowEtcd(t *testing.T, count int) {
	if testing.Short() {
		t.Skipf("simulates %d servers", count)
	}
	compared := 0
	for s := *seed; compared < count; s++ {
		m := randomServerWithSlowEtcd(s)
		peer := m.runPeer(t)
		if peer > 10*time.Minute {
			continue
		}
		compared++
		if ours, _ := m.runOurs(t); ours >= never {
			t.Errorf("seed %d: the list has not ended after %v, and client-go's takes %v: %+v", s, never, peer, m)
		}
	}
}

func TestListEndsAlthoughItsLaterPagesOutlastTheToken(t *testing.T) {
	m := healthyServer("pods", 150_000)
	m.etcdPerObject = time.Second / 220
	m.tokenLifetime = 10 * time.Minute

	took, limits := m.runOurs(t)

	if t.Logf("the list took %v with the limits %v", took, slices.Compact(limits)); took > 15*time.Minute {
		t.Error("want at most 15 minutes")
	}
}

func healthyServer(resource string, objects int) serverModel {
	return serverModel{
		resource: resource, objects: objects,
		latency: 100 * time.Millisecond, perObject: 100 * time.Microsecond, tokenLifetime: 5 * time.Minute,
	}
}

func TestOneFaultInTenRequestsShrinksNoPage(t *testing.T) {
	for _, test := range []struct {
		server serverModel
		fault  fault
	}{
		{healthyServer("pods", 120_000), quickTimeout},
		{healthyServer("pods", 120_000), slowTimeout},
		{healthyServer("pods", 120_000), stalled},
		{healthyServer("events", 100_000), throttled},
	} {
		test.server.script = func(request int) fault {
			if request%10 == 2 {
				return test.fault
			}
			return noFault
		}

		took, limits := test.server.runOurs(t)

		if sizes := len(slices.Compact(limits)); took > 3*time.Minute || sizes != 1 {
			t.Errorf("%s: the list took %v with %d page sizes, want at most 3 minutes with one size",
				test.fault, took, sizes)
		}
	}
}

func TestPageSizes(t *testing.T) {
	slowLink := healthyServer("pods", 1000)
	slowLink.perObject = 100 * time.Millisecond
	compacted := healthyServer("events", 1200)
	compacted.tokenLifetime = time.Millisecond

	for name, test := range map[string]struct {
		server   serverModel
		expected int
		want     []int
	}{
		"Events":                    {server: healthyServer("events", 1200), want: []int{500, 500, 500}},
		"Events of the newer API":   {server: healthyServer("events.events.k8s.io", 1200), want: []int{500, 500, 500}},
		"Events after a compaction": {server: compacted, want: []int{500, 500, 50_000}},
		"a custom resource":         {server: healthyServer("events.example.com", 1200), want: []int{50_000}},
		"many objects":              {server: healthyServer("pods", 120_000), want: []int{50_000, 50_000, 50_000}},
		"more objects than expected": {
			server:   healthyServer("pods", 100_000),
			expected: 30_000,
			want:     []int{60_000, 50_000},
		},
		"a cut after 599 objects": {server: slowLink, want: []int{50_000, 449, 449, 449}},
	} {
		_, got := test.server.run(t, func(ctx context.Context, c Client) {
			// The size must not depend on how many objects the caller keeps.
			if _, err := c.List(ctx, test.expected, func(wire.Raw) runtime.Object { return nil }, func(error) {}); err != nil {
				t.Errorf("%s: got the error %v, want none", name, err)
			}
		})

		if !slices.Equal(got, test.want) {
			t.Errorf("%s: got the limits %v, want %v", name, got, test.want)
		}
	}
}
