package apiserver

import (
	"context"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/internal/wire"
)

// pagingServer serves a list in pages. A continue token expires five minutes after the first page.
type pagingServer struct {
	objects int
	// admit returns the delay and the status code for a page with the given number of objects.
	admit func(objects int) (time.Duration, int)

	firstPageAt time.Time
	limits      []int
}

func (s *pagingServer) RoundTrip(r *http.Request) (*http.Response, error) {
	first, _ := strconv.Atoi(r.URL.Query().Get("continue"))
	limit, _ := strconv.Atoi(r.URL.Query().Get("limit"))
	s.limits = append(s.limits, limit)
	if first == 0 {
		s.firstPageAt = time.Now()
	} else if time.Since(s.firstPageAt) > 5*time.Minute {
		return respondAfter(r, time.Millisecond, http.StatusGone,
			`{"apiVersion":"v1","kind":"Status","status":"Failure","reason":"Expired","code":410}`)
	}
	count, token := s.objects-first, ""
	if count > limit {
		count, token = limit, strconv.Itoa(first+limit)
	}
	delay, code := s.admit(count)
	if code != http.StatusOK {
		return respondAfter(r, delay, code, "")
	}
	const list = `{"metadata":{"resourceVersion":"1","continue":%q},"items":[{}%s]}`
	return respondAfter(r, delay, code, fmt.Sprintf(list, token, strings.Repeat(",{}", count-1)))
}

// wantListWithin fails the test unless a Client lists all objects of s in the given time.
func (s *pagingServer) wantListWithin(t *testing.T, resource schema.GroupResource, timeout time.Duration) {
	synctest.Test(t, func(t *testing.T) {
		connection, err := Connect(&rest.Config{Transport: s}, schema.GroupVersion{Group: resource.Group, Version: "v1"})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), timeout)
		defer cancel()
		client, item := Client{Connection: connection, Resource: resource.Resource}, &metav1.Status{}
		list, err := client.List(ctx, 0, func(wire.Raw) runtime.Object { return item }, func(error) {})
		if err != nil || len(list.Items) != s.objects {
			t.Errorf("got the error %v after the limits %v, want %d objects within %v", err, s.limits, s.objects, timeout)
		}
	})
}

var pods = schema.GroupResource{Resource: "pods"}

// If client-go's pages of 500 objects work, a list costs at most five failed requests, their backoff and one repeated page
// more than with those pages.
func TestListEndsIfOnlySmallPagesWork(t *testing.T) {
	const timePerObject = 4 * time.Millisecond
	for seed := range uint64(50) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			largestPage, failsAfter := 500+random.IntN(7000), time.Duration(1+random.IntN(15_000))*time.Millisecond
			code := []int{413, 500, 502, 503, 504}[random.IntN(5)]
			server := &pagingServer{objects: 1 + random.IntN(30_000), admit: func(objects int) (time.Duration, int) {
				if objects > largestPage {
					return failsAfter, code
				}
				return time.Duration(objects) * timePerObject, http.StatusOK
			}}

			server.wantListWithin(t, pods, time.Duration(server.objects+largestPage)*timePerObject+5*failsAfter+time.Minute)
		})
	}
}

func TestPagesGrowBackAfterAnOutage(t *testing.T) {
	for code, failures := range map[int]int{http.StatusGatewayTimeout: 1, http.StatusServiceUnavailable: 3} {
		server := &pagingServer{objects: 100_000}
		server.admit = func(int) (time.Duration, int) {
			if len(server.limits) <= failures {
				return time.Second, code
			}
			return time.Second, http.StatusOK
		}

		server.wantListWithin(t, pods, 30*time.Second)
	}
}

// A timeout of the second page makes the pages small, and each request then waits in the API server's queue.
func TestPagesGrowAgainIfTheListOutlastsACompaction(t *testing.T) {
	server := &pagingServer{objects: 100_000}
	server.admit = func(int) (time.Duration, int) {
		if len(server.limits) == 2 {
			return time.Second, http.StatusGatewayTimeout
		}
		return 12 * time.Second, http.StatusOK
	}

	server.wantListWithin(t, pods, 8*time.Minute)
}

func TestEventsAreListedInSmallPages(t *testing.T) {
	for resource, want := range map[string][]int{
		"events": {500, 500, 500}, "events.events.k8s.io": {500, 500, 500}, "events.example.com": {50_000}, "pods": {50_000},
	} {
		server := &pagingServer{objects: 1200, admit: func(int) (time.Duration, int) { return time.Millisecond, http.StatusOK }}

		server.wantListWithin(t, schema.ParseGroupResource(resource), time.Second)

		if !slices.Equal(server.limits, want) {
			t.Errorf("%s: got the limits %v, want %v", resource, server.limits, want)
		}
	}
}
