package system

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
	"k8s.io/client-go/tools/cache"
	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/manager"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// TestKubectl runs the plugin with the real kubectl and API server, against three leaders: cmd/controller, a shard of
// it, and another manager.
func TestKubectl(t *testing.T) {
	t.Parallel()
	controlplane.Binary(t, "kubectl")
	w := newEmptyWorld(t, controlplane.Config{})
	plugin := t.TempDir() + "/kubectl-steadwatch"
	stdout(t, exec.Command("go", "build", "-C", "../..", "-o", plugin, "./cmd/kubectl-steadwatch"))
	expect := func(args string, exitCode int, want string) {
		t.Helper()
		w.eventually(args+" to print "+want, func() string {
			command := w.asAdmin(plugin, strings.Fields(strings.ReplaceAll(args, "NS", w.ns))...)
			out, _ := command.CombinedOutput()
			if got := command.ProcessState.ExitCode(); got != exitCode || !strings.Contains(string(out), want) {
				return fmt.Sprintf("exit code %d: %s", got, out)
			}
			return ""
		})
	}
	expect("--help", 0, "kubectl steadwatch explain webapp/payments -n prod")
	expect("explain", 2, "want explain TYPE[/NAME]")
	expect("queue -o yaml", 2, "--output=yaml: want text or json")
	expect("queue --context elsewhere", 2, "elsewhere")
	expect("queue", 2, "no leader found")

	w.must(w.control.ApplyFile(t.Context(), "../../manifests/crd"))
	w.run(w.control.KubeconfigFile())
	w.run(w.control.KubeconfigFile(), "--shard=blue")
	w.runNamespaceManager("tenants")
	w.create()
	w.rollOut()
	w.applyWebApp("sharded", "steadwatch.tejo.dev/shard: blue", "configRef: settings")
	expect("explain webapp/web -n NS", 2, `last reported: [{"Ready" "True"`) // the leader's pod does not exist

	pod, _, _ := strings.Cut(w.nextLeader(""), "_")
	connections := w.startKubelet(pod)
	expect("explain webapp/web -n NS --context steadwatch", 0, "converged: ")
	expect("-n NS explain webapps.platform.tejo.dev web -o json", 0, `"Verdict":"converged"`)
	expect("explain webapp/sharded -n NS", 1, `ConfigMap "settings"`)
	expect("explain webapp/sharded -n NS -ojson", 1, `"Verdict":"blocked"`)
	expect("explain webapps -A", 1, "/web <==\nconverged: ")
	expect("explain ns/default -n NS", 1, "the tenant has no budget")
	expect("explain webapp/web", 2, "not found")
	expect("explain nodes", 2, "no leader reconciles nodes")
	expect("queue", 0, "/steadwatch-shard-blue <==\nwebapps.platform.tejo.dev")
	w.applyWebApp("stray", "steadwatch.tejo.dev/shard: green", "")
	expect("explain webapp/stray -n NS", 1, `shard "green", which is not running`)

	// The permissions that docs/install.md lists are enough.
	w.must(w.control.Apply(t.Context(), fmt.Appendf(nil, pluginRBAC, w.ns)))
	expect("explain webapp/web -n NS --lease NS --as oncall", 0, "converged: ")
	expect("queue --as oncall", 2, `in the namespace "steadwatch-system"`)

	w.runNamespaceManager("rival")
	expect("explain ns/default", 2, "several leaders")
	expect("explain ns/default --lease NS/rival", 1, "the tenant has no budget")

	open := w.asAdmin(plugin, "open", "--lease", w.ns+"/steadwatch")
	out, err := open.StdoutPipe()
	w.must(err)
	w.must(open.Start())
	var url string
	if _, err := fmt.Fscan(out, &url); err != nil || !strings.Contains(get(url), "<title>") {
		t.Errorf("no page at %q: %v", url, err)
	}
	w.must(open.Process.Signal(syscall.SIGTERM))
	w.must(open.Wait())
	w.eventually("all port forwarding to end", func() string {
		return strings.TrimPrefix(fmt.Sprint(connections.Load()), "0")
	})
}

const pluginRBAC = `
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: oncall, namespace: %[1]s}
rules:
- {apiGroups: [platform.tejo.dev], resources: [webapps], verbs: [get]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [list]}
- {apiGroups: [""], resources: [pods], verbs: [get]}
- {apiGroups: [""], resources: [pods/portforward], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: oncall, namespace: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: oncall}
subjects: [{kind: User, name: oncall}]`

// runNamespaceManager runs a manager unlike cmd/controller: its one controller, of a built-in and cluster-scoped
// resource, always fails. It returns the metrics address.
func (w *world) runNamespaceManager(name string) string {
	w.Helper()
	o := manager.NewOptions(name, new(flag.FlagSet))
	o.Config, o.LeaderElectionNamespace = w.control.Config(), w.ns
	o.HealthAddress, o.MetricsAddress, o.DebugAddress = "", freeAddress(w), freeAddress(w)
	m, err := manager.New(o)
	w.must(err)
	resource := corev1.SchemeGroupVersion.WithResource("namespaces")
	m.Add(name, resource, controller.Options{}, func(f *informer.Factory, q *controller.Queue) controller.ReconcileFunc {
		informer.ClusterScoped[*corev1.Namespace](f, resource, informer.Options{}).AddEventHandler(q.EnqueueSelf())
		return func(context.Context, cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, controller.TerminalError(errors.New("the tenant has no budget"))
		}
	})
	stopped := make(chan error)
	go func() { stopped <- m.Run(w.Context()) }()
	w.Cleanup(func() { w.must(<-stopped) })
	return o.MetricsAddress
}

// startKubelet creates a running pod on a node whose kubelet only forwards ports, to this machine. It returns the
// number of open connections.
func (w *world) startKubelet(podName string) *atomic.Int32 {
	w.Helper()
	if len(validation.IsDNS1123Subdomain(podName)) > 0 {
		skipUnlessCI(w, "needs a hostname that is a valid pod name")
	}
	var connections atomic.Int32
	kubelet := httptest.NewTLSServer(http.HandlerFunc(func(response http.ResponseWriter, r *http.Request) {
		connections.Add(1)
		defer connections.Add(-1)
		if _, err := httpstream.Handshake(r, response, []string{"portforward.k8s.io"}); err != nil {
			return
		}
		if connection := spdy.NewResponseUpgrader().UpgradeResponse(response, r, forwardStream); connection != nil {
			<-connection.CloseChan()
		}
	}))
	w.Cleanup(kubelet.Close)

	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{Name: "local"}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(kubelet.Listener.Addr().(*net.TCPAddr).Port)
	_, err := w.kube.CoreV1().Nodes().Create(w.Context(), node, metav1.CreateOptions{})
	w.must(err)
	pod, err := w.kube.CoreV1().Pods(w.ns).Create(w.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: podName},
		Spec:       corev1.PodSpec{NodeName: node.Name, Containers: []corev1.Container{{Name: "c", Image: "c"}}},
	}, metav1.CreateOptions{})
	w.must(err)
	pod.Status.Phase = corev1.PodRunning
	_, err = w.kube.CoreV1().Pods(w.ns).UpdateStatus(w.Context(), pod, metav1.UpdateOptions{})
	w.must(err)
	return &connections
}

func forwardStream(stream httpstream.Stream, replySent <-chan struct{}) error {
	go func() {
		<-replySent
		defer stream.Close()
		if stream.Headers().Get(corev1.StreamType) != corev1.StreamTypeData {
			return
		}
		if local, err := net.Dial("tcp", "127.0.0.1:"+stream.Headers().Get(corev1.PortHeader)); err == nil {
			defer local.Close()
			go io.Copy(stream, local)
			_, _ = io.Copy(local, stream)
		}
	}()
	return nil
}
