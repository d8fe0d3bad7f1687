package controlplane

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"k8s.io/client-go/rest"
)

func TestOtherUsersAreRefused(t *testing.T) {
	t.Parallel()
	for _, name := range fullBinaries {
		Binary(t, name)
	}
	dir := t.TempDir()
	kubeconfig := filepath.Join(t.TempDir(), "kubeconfig")
	must(t, os.Chmod(dir, 0o755))
	must(t, os.WriteFile(kubeconfig, nil, 0o644))
	c := ForTest(t, Config{Full: true, Dir: dir})
	must(t, c.WriteKubeconfig(kubeconfig, c.Config()))
	stranger, err := rest.HTTPClientFor(&rest.Config{TLSClientConfig: rest.TLSClientConfig{Insecure: true}, Timeout: time.Minute})
	must(t, err)

	for _, path := range []string{dir, kubeconfig} {
		info, err := os.Stat(path)
		must(t, err)
		if info.Mode().Perm()&0o077 != 0 {
			t.Errorf("%s: got the mode %v, want no access for others", path, info.Mode())
		}
	}
	for _, p := range c.processes {
		ports := listeningPorts(t, p.cmd.Process.Pid)
		if want := map[string]int{"etcd": 2, "kube-apiserver": 1}[p.name]; len(ports) != want {
			t.Errorf("%s: got the ports %v, want %d ports", p.name, ports, want)
		}
		for _, port := range ports {
			for _, scheme := range []string{"http", "https"} {
				url := fmt.Sprintf("%s://127.0.0.1:%d/version", scheme, port)
				if _, err := request(t.Context(), stranger, http.MethodGet, url, nil); err == nil {
					t.Errorf("%s: got an answer from %s without credentials, want a refusal", p.name, url)
				}
			}
		}
	}
}

// listeningPorts returns the TCP ports on which a process listens.
func listeningPorts(t *testing.T, pid int) (ports []uint64) {
	t.Helper()
	descriptors, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	must(t, err)
	isOwn := map[string]bool{}
	for _, descriptor := range descriptors {
		target, _ := os.Readlink(descriptor) // fails if the process has just closed the descriptor
		isOwn[target] = true
	}
	ipv4, err := os.ReadFile("/proc/net/tcp")
	must(t, err)
	ipv6, _ := os.ReadFile("/proc/net/tcp6") // missing if IPv6 is off
	for line := range strings.Lines(string(ipv4) + string(ipv6)) {
		const listening = "0A"
		fields := strings.Fields(line)
		address, state, socket := fields[1], fields[3], "socket:["+fields[9]+"]"
		if state == listening && isOwn[socket] {
			delete(isOwn, socket) // a table that changes while it is read can repeat a line
			_, hex, _ := strings.Cut(address, ":")
			port, err := strconv.ParseUint(hex, 16, 16)
			must(t, err)
			ports = append(ports, port)
		}
	}
	return ports
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
