//go:build long

package system

import (
	"crypto/tls"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/util/cert"
)

// TestTraefik sends real requests through a real gateway, which the namespaced installation configures.
func TestTraefik(t *testing.T) {
	traefik := installTraefik(t)
	w := newNamespacedInstall(t)
	plain, secure := freeAddress(t), freeAddress(t)
	w.startTraefik(traefik, plain, secure)
	w.startBackend("blue")
	w.startBackend("green")
	w.runInstalled("steadwatch")

	const host = "shop.example.com"
	certificate, key, err := cert.GenerateSelfSignedCertKey(host, nil, nil)
	w.must(err)
	roots, err := cert.NewPoolFromBytes(certificate)
	w.must(err)
	client := &http.Client{Timeout: time.Minute, Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots, ServerName: host}}}
	request := func(url string) string {
		r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
		w.must(err)
		r.Host = host
		response, err := client.Do(r)
		if err != nil {
			return err.Error()
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return fmt.Sprint(response.StatusCode, " ", strings.TrimSpace(string(body)))
	}
	serves := func(url, want string) {
		t.Helper()
		w.eventually(url+" to respond with "+want, func() string { return strings.TrimPrefix(request(url), want) })
	}
	httpURL, httpsURL, notFound := "http://"+plain, "https://"+secure, "404 404 page not found"

	t.Log("HTTP works while the HTTPS listener has no certificate")
	w.createRoute("web", "", "blue")
	w.patchRoute(`{"gateway": {"namespace": "gateways", "name": "traefik"}}`)
	w.routeIs("True Accepted", kstatus.CurrentStatus)
	serves(httpURL, "200 blue")

	t.Log("Weights")
	w.patchRoute(`{"backends": [{"service": "blue", "port": 80, "weight": 3}, {"service": "green", "port": 80}]}`)
	serves(httpURL, "200 green")
	counts := map[string]int{}
	for range 200 {
		counts[request(httpURL)]++
	}
	if t.Log(counts); len(counts) != 2 || counts["200 green"] < 40 || counts["200 green"] > 60 {
		t.Error("want 3 to 1")
	}

	t.Log("Features that Traefik lacks are reported, and backends still follow")
	w.patchRoute(`{"timeout": "1s", "backends": [{"service": "blue", "port": 80}]}`)
	w.routeIs("False TimeoutUnsupported", kstatus.FailedStatus)
	w.startBackend("red")
	w.patchRoute(`{"timeout": null, "tlsSecret": "tls", "backends": [{"service": "red", "port": 80}]}`)
	w.routeIs("False ListenerSetUnsupported", kstatus.FailedStatus)
	serves(httpURL, "200 red")

	t.Log("HTTPS by a listener of the Gateway")
	w.patchRoute(`{"tlsSecret": null, "gateway": {"sectionName": "typo"}}`)
	w.routeIs("False NoMatchingParent", kstatus.InProgressStatus)
	w.patchRoute(`{"gateway": {"sectionName": "https"}}`)
	w.routeIs("False InvalidCertificateRef", kstatus.InProgressStatus)
	w.must(w.control.Apply(t.Context(), fmt.Appendf(nil, `{apiVersion: v1, kind: Secret, type: kubernetes.io/tls,
 metadata: {name: tls, namespace: gateways}, stringData: {tls.crt: %q, tls.key: %q}}`, certificate, key)))
	w.routeIs("True Accepted", kstatus.CurrentStatus)
	serves(httpsURL, "200 red")
	serves(httpURL, notFound)

	t.Log("The Gateway is deleted")
	w.patchRoute(`{"gateway": {"sectionName": "http"}}`)
	serves(httpURL, "200 red")
	w.must(w.gatewayAPI().Gateways("gateways").Delete(t.Context(), "traefik", metav1.DeleteOptions{}))
	w.routeIs("False GatewayMissing", kstatus.InProgressStatus)
	serves(httpURL, notFound)
}

// installTraefik returns the traefik on PATH, or else installs one from conda-forge.
func installTraefik(t *testing.T) string {
	if path, err := exec.LookPath("traefik"); err == nil {
		return path
	}
	prefix := filepath.Join(t.TempDir(), "traefik")
	create := exec.Command(tool(t, "micromamba"), "create", "--yes", "--prefix", prefix, "--channel", "conda-forge", "traefik=3.7")
	if out, err := create.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return filepath.Join(prefix, "bin", "traefik")
}

// startTraefik serves the Gateway gateways/traefik on two addresses.
func (w *world) startTraefik(binary, plain, secure string) {
	w.must(w.control.ApplyFile(w.Context(), filepath.Dir(gatewayCRDs()[0]))) // Traefik watches all of them
	w.must(w.control.Apply(w.Context(), fmt.Appendf(nil, `
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: traefik}
spec: {controllerName: traefik.io/gateway-controller}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: traefik, namespace: gateways}
spec:
  gatewayClassName: traefik
  listeners:
  - {name: http, protocol: HTTP, port: %s, allowedRoutes: {namespaces: {from: All}}}
  - {name: https, protocol: HTTPS, port: %s, allowedRoutes: {namespaces: {from: All}}, tls: {certificateRefs: [{name: tls}]}}
`, portOf(plain), portOf(secure))))
	cmd := exec.CommandContext(w.Context(), binary, "--providers.kubernetesgateway",
		"--entrypoints.http.address="+plain, "--entrypoints.https.address="+secure,
		"--global.checknewversion=false", "--global.sendanonymoususage=false")
	cmd.Env = []string{"KUBECONFIG=" + w.control.KubeconfigFile()}
	cmd.Stdout, cmd.Stderr, cmd.SysProcAttr = w.Output(), w.Output(), &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	w.must(cmd.Start())
	w.Cleanup(func() { _ = cmd.Wait() })
}

// startBackend starts a server on loopback that responds with its name, behind a Service of that name.
func (w *world) startBackend(name string) {
	server := httptest.NewServer(http.HandlerFunc(func(rw http.ResponseWriter, _ *http.Request) { fmt.Fprint(rw, name) }))
	w.Cleanup(server.Close)
	w.createService(name, 80)
	// The API server rejects a loopback address as IPv4, but not as an FQDN.
	w.must(w.control.Apply(w.Context(), fmt.Appendf(nil, `
apiVersion: discovery.k8s.io/v1
kind: EndpointSlice
metadata: {name: %s, namespace: %s, labels: {kubernetes.io/service-name: %[1]s}}
addressType: FQDN
endpoints: [{addresses: [127.0.0.1], conditions: {ready: true}}]
ports: [{name: "", port: %[3]s}]
`, name, w.ns, portOf(server.Listener.Addr().String()))))
}

func portOf(address string) string {
	_, port, _ := net.SplitHostPort(address)
	return port
}
