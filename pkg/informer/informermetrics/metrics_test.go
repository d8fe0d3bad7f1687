package informermetrics

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/prometheus/client_golang/prometheus"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The values of most metrics are tested in test/e2e/migrate, on a real API server.

type unreachable struct{}

func (unreachable) RoundTrip(*http.Request) (*http.Response, error) {
	return nil, errors.New("unreachable")
}

// Two series with the same labels would fail the whole scrape.
func TestInformersOfOneResourceGetSeriesOfTheirOwn(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		monitor, registry := &informer.Monitor{}, prometheus.NewPedanticRegistry()
		registry.MustRegister(NewCollector(monitor))
		services := corev1.SchemeGroupVersion.WithResource("services")
		for _, namespace := range []string{"a", "b", "a", "a"} {
			i, err := informer.New[*corev1.Service](&rest.Config{Transport: unreachable{}}, services,
				informer.Options{Monitor: monitor, Namespace: namespace})
			if err != nil {
				t.Fatal(err)
			}
			go i.RunWithContext(t.Context())
		}
		synctest.Wait()

		families, err := registry.Gather()
		if err != nil {
			t.Fatal(err)
		}

		var got []string
		for _, family := range families {
			if family.GetName() == "steadwatch_informer_stale" {
				for _, m := range family.Metric {
					got = append(got, fmt.Sprint(m.Label[0].GetValue(), " in ", m.Label[1].GetValue(), ": ", m.Gauge.GetValue()))
				}
			}
		}
		want := []string{"services in a: 1", "services in b: 1", "services#2 in a: 1", "services#3 in a: 1"}
		if diff := cmp.Diff(want, got); diff != "" {
			t.Errorf("stale caches (-want +got):\n%s", diff)
		}
	})
}

// slowList responds to each list after 7 seconds, and never responds to a watch.
type slowList struct{}

func (slowList) RoundTrip(r *http.Request) (*http.Response, error) {
	var ready <-chan time.Time
	if !r.URL.Query().Has("watch") {
		ready = time.After(7 * time.Second)
	}
	select {
	case <-r.Context().Done():
		return nil, r.Context().Err()
	case <-ready:
		const list = `{"apiVersion": "v1", "kind": "ServiceList", "metadata": {"resourceVersion": "1"}, "items": []}`
		return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(strings.NewReader(list))}, nil
	}
}

func TestFirstSyncDuration(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		monitor, registry := &informer.Monitor{}, prometheus.NewPedanticRegistry()
		registry.MustRegister(NewCollector(monitor))
		services := corev1.SchemeGroupVersion.WithResource("services")
		i, err := informer.New[*corev1.Service](&rest.Config{Transport: slowList{}}, services, informer.Options{Monitor: monitor})
		if err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Hour) // the time before the start does not count
		i.Start(t.Context())

		var got []float64
		for _, wait := range []time.Duration{time.Second, 10 * time.Second, 10 * time.Minute} { // the last wait includes relists
			time.Sleep(wait)
			families, err := registry.Gather()
			if err != nil {
				t.Fatal(err)
			}
			for _, family := range families {
				if family.GetName() == "steadwatch_informer_first_sync_duration_seconds" {
					got = append(got, family.Metric[0].Gauge.GetValue())
				}
			}
		}
		if diff := cmp.Diff([]float64{0, 7, 7}, got); diff != "" {
			t.Errorf("seconds (-want +got):\n%s", diff)
		}
	})
}
