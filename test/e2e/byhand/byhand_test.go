package byhand

import (
	"fmt"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// startControlPlane returns a fixture with the CRD of Foo, and the config of an example's service account.
func startControlPlane(t *testing.T, example, serviceAccount string) (*e2e.Fixture, *rest.Config) {
	config := e2e.ControlPlaneConfig()
	config.CRDs = []string{"../../../examples/manifests/crd/example.com_foos.yaml"}
	f := e2e.NewFixture(t, controlplane.ForTest(t, config))
	f.Must(f.ControlPlane.ApplyFile(t.Context(), "../../../examples/"+example+"/rbac.yaml"))
	account, err := f.ControlPlane.ServiceAccountConfig(t.Context(), "default", serviceAccount)
	f.Must(err)
	return f, account
}

func TestExampleSurvivesFaults(t *testing.T) {
	t.Parallel()
	f, account := startControlPlane(t, "byhand-hardened", "foo-controller")
	proxy := f.StartProxy(account)
	start := func() (_ *e2e.Process, url string) {
		address := e2e.FreeAddress(t)
		flags := []string{"-kubeconfig=" + f.KubeconfigOf(proxy.Config()), "-address=" + address, "-canary-interval=1s"}
		return e2e.StartProgram(t, e2e.ByHandBinary(t), nil, flags...), "http://" + address
	}

	t.Log("One Foo is undecodable at startup.")
	storeFoo(f, "early", `"many"`)
	storeFoo(f, "late", "1")
	leader, leaderURL := start()
	waitForReplicas(f, "late", 1)
	f.WaitForResponse(leaderURL+"/metrics", "\nfoo_undecodable_objects 1\n")
	_, standbyURL := start()
	f.WaitForProbe(standbyURL + "/healthz")

	t.Log("Another Foo becomes undecodable, and the first Foo is repaired.")
	storeFoo(f, "late", `"many"`)
	f.WaitForResponse(leaderURL+"/metrics", "\nfoo_undecodable_objects 2\n")
	storeFoo(f, "early", "2")
	waitForReplicas(f, "early", 2)

	t.Log("The connection of the Foo watch freezes for good.")
	proxy.Add(faultproxy.Rule{URL: "/foos", WholeConnection: true, Freeze: true})
	storeFoo(f, "early", "3")
	waitForReplicas(f, "early", 3)
	f.Check("the log", e2e.Contains(leader.Log(), "Reopening a silent watch", "kubectl patch foos.v1.example.com late"))

	t.Log("No watch delivers.")
	f.WaitForProbe(leaderURL + "/healthz")
	thaw := proxy.Add(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true})
	f.WaitForResponse(leaderURL+"/healthz", "[-]watches failed")
	f.Check("the log", e2e.Contains(leader.Log(), `"Liveness check failed" err="the canary Lease was written`, `check="watches"`))
	f.Check("the standby's /healthz", e2e.Equal(e2e.HTTPGet(standbyURL+"/healthz"), "ok"))
	thaw()
	f.WaitForProbe(leaderURL + "/healthz")

	t.Log("The standby takes over, and recreates a deleted Deployment.")
	f.Must(leader.Terminate())
	storeFoo(f, "early", "4")
	waitForReplicas(f, "early", 4)
	f.Must(f.Deployments().Delete(t.Context(), "early", metav1.DeleteOptions{}))
	waitForReplicas(f, "early", 4)
}

// storeFoo writes a Foo directly to etcd, which bypasses validation. replicas is a JSON value.
func storeFoo(f *e2e.Fixture, name, replicas string) {
	f.Helper()
	_, err := f.ControlPlane.EtcdPut(f.Context(), "/registry/example.com/foos/"+f.Namespace+"/"+name, fmt.Appendf(nil, `{
		"apiVersion": "example.com/v1", "kind": "Foo",
		"metadata": {"namespace": %[1]q, "name": %[2]q, "uid": %[2]q},
		"spec": {"deploymentName": %[2]q, "replicas": %[3]s}}`, f.Namespace, name, replicas))
	f.Must(err)
}

func waitForReplicas(f *e2e.Fixture, name string, want int32) {
	f.Helper()
	poll.Eventually(f, "the replicas of the Deployment "+name, func() error {
		deployment, err := f.Deployments().Get(f.Context(), name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		return e2e.Equal(*deployment.Spec.Replicas, want)
	})
}
