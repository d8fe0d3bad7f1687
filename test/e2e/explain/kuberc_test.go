package explain

import (
	"fmt"
	"os"
	"strings"
	"syscall"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// Each of these defaults would break the plugin, or would change what it reads or where it listens.
const kubercWithDefaults = `
apiVersion: kubectl.config.k8s.io/v1beta1
kind: Preference
defaults:
- command: get
  options:
  - {name: show-labels, default: "true"}
  - {name: ignore-not-found, default: "true"}
  - {name: selector, default: team=other}
  - {name: as, default: nobody}
- command: api-resources
  options: [{name: output, default: wide}, {name: namespaced, default: "false"}]
- command: create
  options: [{name: dry-run, default: client}]
- command: port-forward
  options: [{name: address, default: 127.0.0.2}]`

// checkKuberc runs the plugin with a kuberc file and with the global flags of kubectl. The WebApp web must have
// converged, and its leader must be outside steadwatch-system, so that the plugin runs all of its kubectl commands.
func checkKuberc(f *e2e.Fixture) {
	dir := f.TempDir()
	kuberc := dir + "/.kube/kuberc"
	f.Must(os.Mkdir(dir+"/.kube", 0o700))
	f.Must(os.WriteFile(kuberc, []byte(kubercWithDefaults), 0o600))
	expect := func(args string, want ...string) {
		f.Helper()
		command := f.AsAdmin(e2e.PluginBinary(f.T), strings.Fields(args+" -n "+f.Namespace)...)
		command.Env = append(command.Env, "HOME="+dir, "KUBERC=")
		out, _ := command.CombinedOutput() // the output is checked instead
		if err := e2e.Contains(string(out), want...); err != nil {
			f.Errorf("%s: %v", args, err)
		}
	}
	expect("explain webapp/web", "converged: ")
	expect("explain webapp/absent", `"absent" not found`)
	expect("explain webapp/web --kuberc "+kuberc+" --insecure-skip-tls-verify -v 6 --cache-dir "+dir+"/cache", "converged: ", "200 OK")
	if _, err := os.Stat(dir + "/cache/discovery"); err != nil {
		f.Errorf("got %v, want the cache of kubectl in --cache-dir", err)
	}

	// Without the defaults for get, nothing else can keep open from listening.
	f.Must(os.WriteFile(kuberc, []byte(strings.Replace(kubercWithDefaults, "command: get", "command: version", 1)), 0o600))
	open := f.AsAdmin(e2e.PluginBinary(f.T), "open", "--lease", f.Namespace+"/steadwatch")
	open.Env = append(open.Env, "HOME="+dir, "KUBERC=")
	out, err := open.StdoutPipe()
	f.Must(err)
	f.Must(open.Start())
	var url string
	if _, err := fmt.Fscan(out, &url); !strings.HasPrefix(url, "http://127.0.0.1:") {
		f.Errorf("got the URL %q and the error %v, want a port of 127.0.0.1", url, err)
	}
	f.Must(open.Process.Signal(syscall.SIGTERM))
	f.Must(open.Wait())
}
