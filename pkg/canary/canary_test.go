package canary

import (
	"context"
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/kubernetes/fake"
	clienttesting "k8s.io/client-go/testing"
)

// A restart may help a process whose watches once worked. Any other would be restarted forever.
func TestCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		kube := fake.NewSimpleClientset()
		var delivering atomic.Bool
		kube.PrependWatchReactor("leases", func(a clienttesting.Action) (bool, watch.Interface, error) {
			w, err := kube.Tracker().Watch(a.GetResource(), a.GetNamespace())
			return true, watch.Filter(w, func(e watch.Event) (watch.Event, bool) {
				if !delivering.Load() { // the informer relists, which must not count
					e = watch.Event{Type: watch.Error, Object: &apierrors.NewResourceExpired("").ErrStatus}
				}
				return e, e.Type != watch.Added
			}), err
		})
		_ = kube.Tracker().Add(&coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{Namespace: "n", Name: "canary"}})
		var missed atomic.Int32
		c := &Canary{Leases: kube.CoordinationV1().Leases("n"), Name: "canary", OnMissed: func() { missed.Add(1) }}
		go c.Run(t.Context())
		time.Sleep(30 * time.Second) // look between writes

		for _, step := range []struct {
			reason              string
			delivering, healthy bool
			minutes, missed     int32
		}{
			{"no write was ever observed", false, true, 10, 11},
			{"the watch starts to work", true, true, 10, 0},
			{"the first missing write is 4.5 minutes old", false, true, 5, 5},
			{"it is 5.5 minutes old", false, false, 1, 1},
			{"the watch works again", true, true, 1, 0},
		} {
			delivering.Store(step.delivering)
			time.Sleep(time.Duration(step.minutes) * time.Minute)
			if err, n := c.Check(), missed.Swap(0); (err == nil) != step.healthy || n != step.missed {
				t.Errorf("%s: Check returns %v, %d missed", step.reason, err, n)
			}
		}
	})
}

// A watch that is always one write behind still delivers every write well within UnhealthyAfter.
func TestLaggingWatchIsHealthy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := &Canary{Leases: fake.NewSimpleClientset().CoordinationV1().Leases("n"), Name: "canary"}
		previous := &coordinationv1.Lease{}
		for range 10 {
			writeErr := c.write(t.Context(), time.Second)
			c.observe(previous)
			lease, err := c.Leases.Get(t.Context(), c.Name, metav1.GetOptions{})
			if err := errors.Join(writeErr, err, c.Check()); err != nil {
				t.Fatal(err)
			}
			previous = lease
			time.Sleep(time.Minute)
		}
	})
}

func ExampleHealthz() {
	watches := &Canary{Leases: fake.NewClientset().CoordinationV1().Leases("default"), Name: "canary"}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go watches.Run(ctx) // in the leader

	healthz := Healthz(Check{Name: "watches", Check: watches.Check})
	response := httptest.NewRecorder()
	healthz.ServeHTTP(response, httptest.NewRequest("GET", "/healthz?verbose", nil))
	fmt.Print(response.Body)
	// Output:
	// [+]watches ok
	// healthz check passed
}

func TestHealthz(t *testing.T) {
	fine, broken := Check{"fine", func() error { return nil }}, Check{"broken", func() error { return errors.New("no watch") }}
	for _, c := range []struct {
		url    string
		checks []Check
		code   int
		want   string
	}{
		{"/healthz", []Check{fine}, 200, "ok"},
		{"/healthz?verbose", []Check{fine}, 200, "[+]fine ok\nhealthz check passed\n"},
		{"/readyz", []Check{fine, broken}, 503, "[+]fine ok\n[-]broken failed: no watch\nreadyz check failed"},
	} {
		response := httptest.NewRecorder()
		Healthz(c.checks...).ServeHTTP(response, httptest.NewRequest("GET", c.url, nil))
		if got := strings.TrimSuffix(response.Body.String(), "\n"); response.Code != c.code || got != strings.TrimSuffix(c.want, "\n") {
			t.Errorf("%s: %d %q, want %d %q", c.url, response.Code, got, c.code, c.want)
		}
	}
}
