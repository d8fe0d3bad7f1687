package byhand

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestEmbeddedExample(t *testing.T) {
	t.Parallel()
	f, account := startControlPlane(t, "embedded", "platform")
	start := func() *e2e.Process {
		address, debug := e2e.FreeAddress(t), e2e.FreeAddress(t)
		p := e2e.StartProgram(t, e2e.EmbeddedBinary(t), nil,
			"-kubeconfig="+f.KubeconfigOf(account), "-address="+address, "-debug-address="+debug)
		p.HealthAddress = address
		p.MetricsAddress = address
		p.DebugAddress = debug
		return p
	}
	heartbeat := func() map[string]string {
		m, err := f.Kube.CoreV1().ConfigMaps("default").Get(t.Context(), "platform-heartbeat", metav1.GetOptions{})
		if err != nil {
			return nil
		}
		return m.Data
	}

	t.Log("The leader reconciles, and the program's own registry has the metrics of the parts.")
	storeFoo(f, "web", "1")
	leader := start()
	waitForReplicas(f, "web", 1)
	f.WaitForResponse("http://"+leader.MetricsAddress+"/metrics",
		`workqueue_adds_total{name="foo"}`,
		`steadwatch_reconcile_duration_seconds_count{controller="foo",result="success"}`,
		`steadwatch_failing_objects{controller="foo"} 0`,
		`steadwatch_stalled_objects{controller="foo",stage="cache"} 0`,
		`steadwatch_informer_objects{resource="foos.example.com",watched_namespace=""} 1`)
	f.WaitForProbe("http://" + leader.HealthAddress + "/readyz")
	f.WaitForProbe("http://" + leader.HealthAddress + "/healthz")
	f.WaitForResponse("http://"+leader.DebugAddress+"/debug/explain?key="+f.Namespace+"/web", "converged:")
	poll.Eventually(f, "the first heartbeat", func() error { return e2e.Equal(heartbeat() != nil, true) })

	// client-go's LeaderElector keeps leading for another 10 seconds after it has seen another holder.
	t.Log("Another process takes the Lease. The former leader's writes are refused.")
	_, err := f.Kube.CoordinationV1().Leases("default").Patch(t.Context(), "platform", types.MergePatchType,
		[]byte(`{"spec": {"holderIdentity": "other"}}`), metav1.PatchOptions{})
	f.Must(err)
	poll.Eventually(f, "a refused heartbeat", func() error {
		return e2e.Contains(leader.Log(), "Cannot write the heartbeat", "this process is not the leader")
	})
	lastHeartbeat := heartbeat()["time"]
	storeFoo(f, "web", "2")
	if err := leader.WaitForExit(); err == nil {
		t.Error("the former leader has exited with code 0, want a failure")
	}
	if last := heartbeat(); last["time"] != lastHeartbeat {
		t.Errorf("got the heartbeat %v, want none after %s", last, lastHeartbeat)
	}
	waitForReplicas(f, "web", 1)

	t.Log("A standby is ready, and takes over when the Lease has expired.")
	f.WaitForProbe("http://" + start().HealthAddress + "/readyz")
	waitForReplicas(f, "web", 2)
}
