package explain

import (
	"net/http"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/leaderelection"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestAControllerIsStartingUntilItsFirstListFailsOrHangs(t *testing.T) {
	const starting = "unknown: the controller is starting"
	for name, test := range map[string]struct {
		list        any
		after       time.Duration
		hasNoLeader bool
		want        string
	}{
		"the list is under way":           {list: noResponse{}, after: 20 * time.Second, want: starting},
		"the Lease has not been read yet": {list: noResponse{}, hasNoLeader: true, want: starting},
		"the list hangs":                  {list: noResponse{}, after: 2 * time.Minute, want: "broken: the cache of pods is stale"},
		"the list is forbidden":           {list: errForbidden, want: "broken: the cache of pods is stale"},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				config := &rest.Config{Host: "http://apiserver", Transport: &apiServer{responses: map[string]any{podsPath: test.list}}}
				resource := corev1.SchemeGroupVersion.WithResource("pods")
				pods, err := informer.New[*corev1.Pod](config, resource, informer.Options{Namespace: "prod"})
				if err != nil {
					t.Fatal(err)
				}
				var running sync.WaitGroup
				running.Go(func() { pods.RunWithContext(t.Context()) })
				t.Cleanup(running.Wait)
				var leader *leaderelection.LeaderElector
				if test.hasNoLeader {
					leader = startElector(t, "")
				}
				target := Target{Resource: resource, Queue: newQueue(t, "pod"), Informers: []*informer.Informer{pods}}
				handler := newHandler(t, config, leader, target)
				time.Sleep(test.after)
				synctest.Wait()

				if got := serve(handler, http.MethodGet, "/debug/explain?key=prod/web").Body.String(); !strings.HasPrefix(got, test.want) {
					t.Errorf("got\n%s\nwant %q", got, test.want)
				}
			})
		})
	}
}

func TestASlowListDoesNotHideAFailedOneWithoutALeader(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responses := map[string]any{podsPath: errForbidden, "/api/v1/namespaces/test/pods": noResponse{}}
		config := &rest.Config{Host: "http://apiserver", Transport: &apiServer{responses: responses}}
		target := Target{Resource: corev1.SchemeGroupVersion.WithResource("pods"), Queue: newQueue(t, "pod")}
		var running sync.WaitGroup
		t.Cleanup(running.Wait)
		for _, namespace := range []string{"prod", "test"} {
			pods, err := informer.New[*corev1.Pod](config, target.Resource, informer.Options{Namespace: namespace})
			if err != nil {
				t.Fatal(err)
			}
			running.Go(func() { pods.RunWithContext(t.Context()) })
			target.Informers = append(target.Informers, pods)
		}
		handler := newHandler(t, config, startElector(t, ""), target)

		got := getJSON[overview](t, handler, "/debug/pipeline")

		if got.Standby.Verdict != broken || !strings.Contains(got.Unlisted.Why, "access denied") {
			t.Errorf("got %q for the leader and %q for the list, want no leader and the refusal", got.Standby.Why, got.Unlisted.Why)
		}
	})
}
