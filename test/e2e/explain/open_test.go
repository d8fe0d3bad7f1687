package explain

import (
	"fmt"
	"net/http"
	"strings"
	"sync"
	"syscall"

	"k8s.io/streaming/pkg/httpstream"
	"k8s.io/streaming/pkg/httpstream/spdy"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// checkPortForward opens the page through "kubectl steadwatch open", the real kubectl and the API server.
func (p livePage) checkPortForward() {
	f := p.f
	controlplane.Binary(p.T, "kubectl") // skips the test early if that is missing
	f.RunBinary(f.ControlPlane.KubeconfigFile(), e2e.LongLeaseFlag)
	f.CreateApp()
	f.RollOut()
	pod, _, _ := strings.Cut(f.WaitForNewLeader(""), "_")
	kubelet := &faultyKubelet{}
	f.CreatePodOnKubelet(pod, kubelet.ServeHTTP)

	open := f.AsAdmin(e2e.PluginBinary(p.T), "open", "--lease", f.Namespace+"/steadwatch")
	var stderr strings.Builder
	open.Stderr = &stderr
	out, err := open.StdoutPipe()
	f.Must(err)
	f.Must(open.Start())
	stop := sync.OnceValue(func() error {
		_ = open.Process.Signal(syscall.SIGTERM) // Wait reports an earlier exit
		return open.Wait()
	})
	defer func() { _ = stop() }() // the result is checked below
	var url string
	_, err = fmt.Fscan(out, &url)
	f.Check("read the URL", err)
	p.open(url)
	p.waitUntilCurrent()

	func() {
		kubelet.stalled.Lock()
		defer kubelet.stalled.Unlock()
		p.checkOldAfter10Seconds()
	}()
	p.waitUntilCurrent()

	kubelet.setDown(true)
	p.shows("header", "This data is ", "port-forward")
	kubelet.setDown(false)
	p.waitUntilCurrent()

	f.Check("the plugin's exit", stop())
	f.Check("the plugin's messages", e2e.Contains(stderr.String(), "Reconnecting, because the port forwarding has ended", "Reconnected"))
}

// faultyKubelet forwards ports to this machine, unless it is stalled or down.
type faultyKubelet struct {
	stalled sync.RWMutex // while it is locked, no response is forwarded

	mu          sync.Mutex
	isDown      bool
	connections []httpstream.Connection
}

func (k *faultyKubelet) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.isDown {
		http.Error(w, "the pod is gone", http.StatusNotFound)
		return
	}
	if _, err := httpstream.Handshake(r, w, []string{"portforward.k8s.io"}); err != nil {
		return
	}
	connection := spdy.NewResponseUpgrader().UpgradeResponse(w, r, func(stream httpstream.Stream, replySent <-chan struct{}) error {
		return forwardStream(stallableStream{stream, &k.stalled}, replySent)
	})
	if connection != nil {
		k.connections = append(k.connections, connection)
	}
}

// setDown closes all connections, and sets whether new ones are refused.
func (k *faultyKubelet) setDown(isDown bool) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.isDown = isDown
	for _, connection := range k.connections {
		connection.Close()
	}
	k.connections = nil
}

type stallableStream struct {
	httpstream.Stream
	stalled *sync.RWMutex
}

func (s stallableStream) Write(data []byte) (int, error) {
	s.stalled.RLock()
	defer s.stalled.RUnlock()
	return s.Stream.Write(data)
}
