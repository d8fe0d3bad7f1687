//go:build long

package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"sync"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// fillPriorityLevel occupies all seats of the priority level workload-low until the test ends. As
// another service account, it sends more requests than the API server has seats, each with a body
// that never ends.
func fillPriorityLevel(f *e2e.Fixture) {
	f.Helper()
	account := &corev1.ServiceAccount{ObjectMeta: metav1.ObjectMeta{Name: "greedy"}}
	_, err := f.Kube.CoreV1().ServiceAccounts(f.Namespace).Create(f.Context(), account, metav1.CreateOptions{})
	f.Must(err)
	config, err := f.ControlPlane.ServiceAccountConfig(f.Context(), f.Namespace, account.Name)
	f.Must(err)
	client, err := rest.HTTPClientFor(config)
	f.Must(err)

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

// This test waits on the real clock, because the leader must keep its Lease over time.
func TestFlowSchemaKeepsTheLeaderWhileItsPriorityLevelIsFull(t *testing.T) {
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
			f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{ExtraAPIServerArgs: fiftySeats}))
			f.Install("manifests", test.component)
			if test.component != "" {
				f.WaitForFlowSchema()
			}
			p := f.RunInstalled("steadwatch")
			f.WaitForCanary(p.MetricsAddress, "")
			exited := make(chan error, 1)
			go func() { exited <- p.WaitForExit() }()

			fillPriorityLevel(f)

			select {
			case err := <-exited:
				f.Check("whether it has failed", e2e.Equal(err != nil, true))
				f.Check("whether the leader has exited", e2e.Equal(true, test.wantExit))
				f.Check("its log", e2e.Contains(p.Log(), "leader election lost"))
			case <-time.After(40 * time.Second):
				f.Check("whether the leader has exited", e2e.Equal(false, test.wantExit))
				metrics := e2e.HTTPGet("http://" + p.MetricsAddress + "/metrics")
				f.Check("its metrics", e2e.Contains(metrics, `leader_election_master_status{name="steadwatch"} 1`))
			}
		})
	}
}

// The webhook accepts connections and never responds. It fails open, so each write of a Lease
// succeeds after 5 seconds.
func TestLeaderSurvivesADeadWebhookForLeases(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	webhook, err := net.Listen("tcp", "127.0.0.1:0")
	f.Must(err)
	defer webhook.Close()
	f.Must(f.ControlPlane.Apply(t.Context(), fmt.Appendf(nil, `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: %[1]s}
webhooks:
- name: dead.example.com
  clientConfig: {url: "https://%[2]s"}
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
  rules: [{apiGroups: [coordination.k8s.io], apiVersions: [v1], resources: [leases], operations: ["*"]}]
  failurePolicy: Ignore
  timeoutSeconds: 5
  sideEffects: None
  admissionReviewVersions: [v1]`, f.Namespace, webhook.Addr())))
	e2e.Await(t, "the webhook to delay writes", func() error {
		start, lease := time.Now(), &coordinationv1.Lease{ObjectMeta: metav1.ObjectMeta{GenerateName: "test-"}}
		_, err := f.Kube.CoordinationV1().Leases(f.Namespace).Create(t.Context(), lease, metav1.CreateOptions{})
		return errors.Join(err, e2e.Equal(time.Since(start) >= 5*time.Second, true))
	})

	p := f.RunBinary(f.ControlPlane.KubeconfigFile())
	f.CreateApp()
	e2e.Await(t, "the first rollout", deploymentHasImage(f, "web", "web:1"))
	time.Sleep(90 * time.Second)
	f.PatchApp(`{"image": "web:2"}`)
	e2e.Await(t, "the second rollout", deploymentHasImage(f, "web", "web:2"))
	f.WaitForProbe("http://" + p.HealthAddress + "/healthz")
}
