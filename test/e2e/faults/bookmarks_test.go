//go:build long

package faults

import (
	"slices"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/watch"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestBookmarks checks the model of bookmarks on which the idle timeout and the simulatedServer of pkg/informer rest.
func TestBookmarks(t *testing.T) {
	// With an etcd that reports its progress, every watch cache would advance by itself.
	withoutProgress := controlplane.Config{ExtraEtcdArgs: []string{"--watch-progress-notify-interval=24h"}}
	f := e2e.NewFixture(t, controlplane.ForTest(t, withoutProgress))
	kinds := installKinds(f, 3)
	t.Parallel()
	events := corev1.SchemeGroupVersion.WithResource("events")
	const s = time.Second

	var watching sync.WaitGroup
	defer watching.Wait()
	for name, test := range map[string]struct {
		resource schema.GroupVersionResource
		timeout  time.Duration
		// isAdvanced is true if one consistent read advances the watch cache past the watch's resourceVersion.
		isAdvanced bool
		want       []time.Duration // when the bookmarks arrive, give or take 3 seconds
	}{
		"a regular watch": {
			resource:   kinds[0],
			timeout:    150 * s,
			isAdvanced: true,
			want:       []time.Duration{60 * s, 120 * s, 148 * s},
		},
		"a cache that nothing advances": {resource: kinds[1], timeout: 70 * s, want: nil},
		"a test watch": {
			resource:   kinds[2],
			timeout:    3 * s,
			isAdvanced: true,
			want:       []time.Duration{1 * s},
		},
		"a resource that has no watch cache": {resource: events, timeout: 70 * s, isAdvanced: true, want: nil},
	} {
		client := objects(f, test.resource)
		list, err := client.List(t.Context(), metav1.ListOptions{})
		f.Must(err)
		if test.isAdvanced {
			m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "elsewhere-"}}
			_, err = f.ConfigMaps().Create(t.Context(), m, metav1.CreateOptions{})
			f.Must(err)
			_, err = client.List(t.Context(), metav1.ListOptions{Limit: 1})
			f.Must(err)
		}
		start := time.Now()
		w, err := client.Watch(t.Context(), metav1.ListOptions{
			ResourceVersion:     list.GetResourceVersion(),
			AllowWatchBookmarks: true,
			TimeoutSeconds:      new(int64(test.timeout / s)),
		})
		f.Must(err)
		watching.Go(func() {
			var got []time.Duration
			for event := range w.ResultChan() {
				got = append(got, time.Since(start).Round(100*time.Millisecond))
				if event.Type != watch.Bookmark || event.Object.(metav1.Object).GetResourceVersion() == list.GetResourceVersion() {
					t.Errorf("%s: got %v, want only bookmarks that are newer than the start of the watch", name, event)
				}
			}
			t.Logf("%s: bookmarks after %v", name, got)
			// The API server can repeat the bookmark that precedes the end of a watch.
			got = slices.CompactFunc(got, isClose)
			// The API server's own reads can advance the watch cache at any time, so only an advanced cache has fixed times.
			if test.isAdvanced && !slices.EqualFunc(got, test.want, isClose) {
				t.Errorf("%s: got bookmarks after %v, want %v", name, got, test.want)
			}
			if got := time.Since(start); !isClose(got, test.timeout) {
				t.Errorf("%s: the watch ended after %v, want %v", name, got, test.timeout)
			}
		})
	}
}

func isClose(a, b time.Duration) bool { return (a - b).Abs() <= 3*time.Second }
