package install

import (
	"crypto"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const tlsGuide = "docs/guides/encrypt-metrics.md"

// installMonitoringCRDs installs the PodMonitor and PrometheusRule CRDs. Unlike prometheus-operator's CRDs,
// they have no schema.
func installMonitoringCRDs(f *e2e.Fixture) {
	f.Helper()
	for _, kind := range []string{"PodMonitor", "PrometheusRule"} {
		f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: %[2]ss.monitoring.coreos.com}
spec:
  group: monitoring.coreos.com
  names: {kind: %[1]s, plural: %[2]ss}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`, kind, strings.ToLower(kind))))
	}
}

// kwok only pretends to run the chart's pods, so the test runs the binary with their flags and service account.
func TestChartAdaptedToAPolicy(t *testing.T) {
	t.Parallel()
	program := controlplane.Binary(t, "helm")
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	run := func(program string, args ...string) string {
		t.Helper()
		return string(e2e.Output(t, f.AsAdmin(program, append(args, "--namespace=steadwatch-system")...)))
	}
	kubectl := func(args string) string { return run(controlplane.Binary(t, "kubectl"), strings.Fields(args)...) }
	helm := func(verb string, args ...string) {
		t.Helper()
		run(program, append([]string{verb, "steadwatch", chart, "--wait", "--values=testdata/policy-values.yaml"}, args...)...)
	}
	installMonitoringCRDs(f)
	kubectl("apply -f ../../../manifests/base/namespace.yaml") // enforces the level restricted

	helm("install")
	f.Check("the pods", e2e.Contains(kubectl("get pods -o yaml"), "phase: Running", "runAsUser: 1000", "fsGroup: 2000", "runAsGroup: 3000",
		"readOnlyRootFilesystem: true", "fips140=on", "MEMORY_LIMIT", "mountPath: /var/run/secrets/kubernetes.io/serviceaccount",
		"automountServiceAccountToken: false", "serviceAccountName: operator", "secretName: server", "secretName: client"))
	f.Check("the ServiceAccount", e2e.Contains(kubectl("get serviceaccount/operator -o yaml"),
		"example.com/role: reader", "team: platform", "automountServiceAccountToken: false"))
	f.Check("the NetworkPolicy", e2e.Contains(kubectl("get networkpolicy/steadwatch -o jsonpath={.spec}"),
		`"from":[{"podSelector":{"matchLabels":{"app":"prometheus"}}}]`, `"cidr":"10.0.0.1/32"`, `["Ingress","Egress"]`))
	f.WaitForFlowSchema()
	p := f.RunInstalled("steadwatch", "--metrics-cert-path=", "--metrics-client-ca-file=")
	f.CreateApp()
	f.WaitForCondition("Ready", "True Available")
	f.WaitForCanary(p.MetricsAddress, "")
	expectNothingForbidden(f, p, e2e.HTTPGet("http://"+p.MetricsAddress+"/metrics"))
	f.Must(p.Terminate())

	kubectl("create serviceaccount own")
	helm("upgrade", "--set=image.tag=v2,serviceAccount.create=false,serviceAccount.name=own,rbac.create=false,crds.enabled=false")
	kubectl("rollout status deployment/steadwatch --timeout=3m")
	f.Check("the pod's ServiceAccount", e2e.Equal(f.InstalledPod("steadwatch").ServiceAccountName, "own"))
	left := kubectl("get serviceaccounts,roles,rolebindings,clusterroles,clusterrolebindings -o name")
	if strings.Contains(left, "steadwatch") || strings.Contains(left, "operator") {
		t.Errorf("got these objects, want none of the chart:\n%s", left)
	}
	f.Check("the CRD's deletionTimestamp", e2e.Equal(kubectl("get crd/webapps.platform.tejo.dev -o jsonpath={..deletionTimestamp}"), ""))
}

func TestChartSwitches(t *testing.T) {
	t.Parallel()
	for value, removed := range map[string]string{
		"global.rbac.create=false":               "rbac.authorization.k8s.io",
		"crds.enabled=false":                     "CustomResourceDefinition",
		"securityContext.seccompProfile=null":    "seccompProfile",
		"containerSecurityContext=null":          "allowPrivilegeEscalation: false",
		"networkPolicy.ingress=null":             "metrics: enabled",
		"serviceAccount.name=a,rbac.create=true": `name: "steadwatch"`,
	} {
		render := func(args ...string) string {
			args = append([]string{"template", chart, "--set=networkPolicy.enabled=true,flowSchema.enabled=true"}, args...)
			return string(e2e.Output(t, exec.Command(controlplane.Binary(t, "helm"), args...)))
		}
		if with, without := strings.Count(render("--set="+value), removed), strings.Count(render(), removed); with >= without {
			t.Errorf("%s: got %q %d times, want fewer than the %d times by default", value, removed, with, without)
		}
	}
}

// newTLSSecret returns the data of a Secret with a self-signed certificate for name.
func newTLSSecret(f *e2e.Fixture, name string) map[string][]byte {
	f.Helper()
	keyPEM, err := keyutil.MakeEllipticPrivateKeyPEM()
	f.Must(err)
	key, err := keyutil.ParsePrivateKeyPEM(keyPEM)
	f.Must(err)
	certificate, err := cert.NewSelfSignedCACert(cert.Config{CommonName: name}, key.(crypto.Signer))
	f.Must(err)
	certificatePEM, err := cert.EncodeCertificates(certificate)
	f.Must(err)
	return map[string][]byte{"tls.crt": certificatePEM, "tls.key": keyPEM, "ca.crt": certificatePEM}
}

// writeAtomically replaces a file, and creates its directory if necessary.
func writeAtomically(f *e2e.Fixture, file string, content []byte) {
	f.Helper()
	f.Must(os.MkdirAll(filepath.Dir(file), 0o700))
	f.Must(os.WriteFile(file+".new", content, 0o600))
	f.Must(os.Rename(file+".new", file))
}

// mountSecrets writes the Secret volumes of pod below root, as the kubelet would. It returns the pod's
// arguments with their paths moved there.
func mountSecrets(f *e2e.Fixture, pod corev1.PodSpec, secrets map[string]map[string][]byte, root string) (args []string) {
	f.Helper()
	for _, mount := range pod.Containers[0].VolumeMounts {
		volume := pod.Volumes[slices.IndexFunc(pod.Volumes, func(v corev1.Volume) bool { return v.Name == mount.Name })].Secret
		for key, content := range secrets[volume.SecretName] {
			if volume.Items == nil || slices.Contains(volume.Items, corev1.KeyToPath{Key: key, Path: key}) {
				writeAtomically(f, filepath.Join(root, mount.MountPath, key), content)
			}
		}
	}
	for _, arg := range pod.Containers[0].Args {
		args = append(args, strings.Replace(arg, "=/", "="+root+"/", 1))
	}
	return args
}

// scrapeConfig translates the installed PodMonitor into Prometheus's configuration, as prometheus-operator would.
// The configuration expects each key of a Secret in the file dir/SECRET/KEY.
func scrapeConfig(f *e2e.Fixture, target, dir string) string {
	f.Helper()
	type secretKey struct{ Name, Key string }
	var endpoint struct {
		Scheme    string
		TLSConfig struct {
			ServerName string
			CA, Cert   struct{ Secret secretKey }
			KeySecret  secretKey
		}
	}
	get := f.AsAdmin(controlplane.Binary(f, "kubectl"), "get", "podmonitor/steadwatch", "--namespace=steadwatch-system",
		"--output=jsonpath={.spec.podMetricsEndpoints[0]}")
	f.Must(json.Unmarshal(e2e.Output(f, get), &endpoint))
	file, c := func(s secretKey) string { return filepath.Join(dir, s.Name, s.Key) }, endpoint.TLSConfig
	return fmt.Sprintf(`
scrape_configs:
- job_name: steadwatch
  scrape_interval: 3s
  scheme: %s
  tls_config: {server_name: %s, ca_file: %q, cert_file: %q, key_file: %q}
  static_configs: [{targets: [%q]}]`, endpoint.Scheme, c.ServerName, file(c.CA.Secret), file(c.Cert.Secret), file(c.KeySecret), target)
}

// TestChartMatchesKustomize shows that the guide's overlay gives the same objects as the values that this test installs.
func TestPrometheusScrapesWithAClientCertificateAcrossARenewal(t *testing.T) {
	t.Parallel()
	e2e.LookPath(t, "prometheus") // skips the test early if that is missing
	f := e2e.NewFixture(t, controlplane.ForTest(t, e2e.ControlPlaneConfig()))
	installMonitoringCRDs(f)
	install := f.AsAdmin(controlplane.Binary(t, "helm"), "install", "steadwatch", chart,
		"--namespace=steadwatch-system", "--create-namespace", "--values=-")
	install.Stdin = strings.NewReader(e2e.CodeBlock(t, tlsGuide, "With Helm", "yaml"))
	e2e.Output(t, install)
	first := newTLSSecret(f, "steadwatch-metrics")
	renewed := newTLSSecret(f, "steadwatch-metrics")
	client := newTLSSecret(f, "prometheus")
	secrets := map[string]map[string][]byte{"steadwatch-metrics-tls": first, "steadwatch-metrics-client": client}
	pod, prometheusFiles := t.TempDir(), t.TempDir()
	certificates := e2e.CodeBlock(t, tlsGuide, "Create the certificates", "yaml")
	for name, data := range secrets {
		f.Check("the guide's Certificates", e2e.Contains(certificates, "secretName: "+name))
		for key, content := range data {
			writeAtomically(f, filepath.Join(prometheusFiles, name, key), content)
		}
	}
	args := mountSecrets(f, f.InstalledPod("steadwatch"), secrets, pod)
	p := f.RunInstalled("steadwatch", append(args, "--logging-format=json", e2e.LongLeaseFlag)...)
	f.WaitForProbe("http://" + p.HealthAddress + "/readyz")
	f.WaitForProbe("http://" + p.HealthAddress + "/healthz")
	prometheus := e2e.StartPrometheus(t, scrapeConfig(f, p.MetricsAddress, prometheusFiles))
	// trust also makes Prometheus open a new connection, because its CA file changes.
	trust := func(cas ...[]byte) {
		t.Helper()
		writeAtomically(f, prometheusFiles+"/steadwatch-metrics-tls/ca.crt", slices.Concat(cas...))
		query := fmt.Sprint("count(timestamp(steadwatch_build_info) > ", time.Now().Unix()+1, ")")
		poll.Eventually(t, "the next scrape", func() error {
			got, _ := e2e.QueryPrometheus(prometheus, query) // Prometheus may still be starting
			return e2e.Equal(got, "map[] 1")
		})
	}

	trust(first["ca.crt"])
	writeAtomically(f, pod+"/etc/steadwatch/metrics-tls/tls.crt", renewed["tls.crt"])
	trust(first["ca.crt"], renewed["ca.crt"])
	f.Check("the log while the pair is half written", e2e.Contains(p.Log(), "keeping the last valid files"))
	writeAtomically(f, pod+"/etc/steadwatch/metrics-tls/tls.key", renewed["tls.key"])
	trust(renewed["ca.crt"], first["ca.crt"])
	trust(renewed["ca.crt"])

	got, err := e2e.QueryPrometheus(prometheus, "min(min_over_time(up[1h]))")
	f.Must(err)
	f.Check("whether every scrape has succeeded", e2e.Equal(got, "map[] 1"))
	expectClientCertificateRequired(f, p)
}

// expectClientCertificateRequired checks that clients without a certificate get no metrics, and cannot fill or break the JSON log.
func expectClientCertificateRequired(f *e2e.Fixture, p *e2e.Process) {
	f.Helper()
	anonymous := &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}}
	for range 50 {
		if response, err := anonymous.Get("https://" + p.MetricsAddress + "/metrics"); err == nil {
			f.Fatalf("got the status %s without a client certificate, want a failed handshake", response.Status)
		}
	}
	f.Check("a plain request", e2e.Contains(e2e.HTTPGet("http://"+p.MetricsAddress+"/metrics"), "HTTP request to an HTTPS server"))
	f.Must(p.Terminate())
	if got := strings.Count(p.Log(), "TLS handshake failed"); got < 1 || got > 2 {
		f.Errorf("got %d log lines for 51 failed handshakes, want one a minute", got)
	}
	for line := range strings.Lines(p.Log()) {
		if !json.Valid([]byte(line)) {
			f.Errorf("got the log line %q, want JSON", line)
		}
	}
}

func TestMissingCertificateIsOneErrorAtTheStart(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))

	p := f.RunBinary(f.ControlPlane.KubeconfigFile(), "--metrics-cert-path=/missing")

	f.Check("the exit", e2e.Equal(fmt.Sprint(p.WaitForExit()), "exit status 1"))
	f.Check("the log", e2e.Contains(p.Log(), "--metrics-cert-path=/missing", "tls.crt: no such file"))
	f.Check("the number of errors in the log", e2e.Equal(strings.Count("\n"+p.Log(), "\nE"), 1))
}
