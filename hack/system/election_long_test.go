//go:build long

package system

import (
	"context"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

// fillPriorityLevel has another service account occupy all seats of workload-low until the test ends. It sends more
// requests than the API server has seats, each with a body that never ends.
func (f *fixture) fillPriorityLevel() {
	f.Helper()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "greedy"}}
	_, err := f.kube.CoreV1().ServiceAccounts(f.ns).Create(f.Context(), account, metav1.CreateOptions{})
	f.must(err)
	config, err := f.control.ServiceAccountConfig(f.Context(), f.ns, account.Name)
	f.must(err)
	client, err := rest.HTTPClientFor(config)
	f.must(err)

	ctx, url := f.Context(), config.Host+"/apis/authentication.k8s.io/v1/selfsubjectreviews" // needs no permission
	occupySeat := func() {
		body, writer := io.Pipe()
		stop := context.AfterFunc(ctx, func() { writer.Close() })
		defer stop()
		request, err := http.NewRequestWithContext(ctx, http.MethodPost, url, body)
		if err != nil {
			panic(err)
		}
		request.Header.Set("Content-Type", "application/json")
		if response, err := client.Do(request); err == nil { // it has timed out, or was rejected
			response.Body.Close()
		}
	}
	var running sync.WaitGroup
	for range 80 {
		running.Go(func() {
			for ctx.Err() == nil {
				occupySeat()
			}
		})
	}
	f.Cleanup(running.Wait)
}

// The passing of time is the subject, hence the wait.
func TestFlowSchemaKeepsTheLeaderWhileItsPriorityLevelIsFull(t *testing.T) {
	t.Parallel()
	for _, test := range []struct {
		name, component string
		wantExit        bool
	}{
		{"with the FlowSchema", "manifests/components/flow-schema", false},
		{"without it", "", true},
	} {
		t.Run(test.name, func(t *testing.T) {
			t.Parallel()
			fiftySeats := []string{"--max-requests-inflight=30", "--max-mutating-requests-inflight=20"}
			f := newFixture(t, controlplane.ForTest(t, controlplane.Config{ExtraAPIServerArgs: fiftySeats}))
			f.install("manifests", test.component)
			if test.component != "" {
				f.waitForFlowSchema()
			}
			p := f.runInstalled("steadwatch")
			f.waitForCanary(p.metrics, "")
			exited := make(chan error, 1)
			go func() { exited <- p.wait() }()

			f.fillPriorityLevel()

			select {
			case err := <-exited:
				f.check("whether it has failed", equal(err != nil, true))
				f.check("whether the leader has exited", equal(true, test.wantExit))
				f.check("its log", contains(p.logged(), "leader election lost"))
			case <-time.After(25 * time.Second):
				f.check("whether the leader has exited", equal(false, test.wantExit))
				f.check("its metrics", contains(get("http://"+p.metrics+"/metrics"), `leader_election_master_status{name="steadwatch"} 1`))
			}
		})
	}
}
