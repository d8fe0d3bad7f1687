//go:build long && linux

package install

import (
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http/httptest"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/name"
	"github.com/google/go-containerregistry/pkg/registry"
	v1 "github.com/google/go-containerregistry/pkg/v1"
	"github.com/google/go-containerregistry/pkg/v1/empty"
	"github.com/google/go-containerregistry/pkg/v1/layout"
	"github.com/google/go-containerregistry/pkg/v1/remote"
	"github.com/opencontainers/runtime-spec/specs-go"
	corev1 "k8s.io/api/core/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// TestImage installs with "make deploy", and then pulls the image and runs it, as a kubelet would.
// It is a long test because a release shares no build cache with the tests. .ci/nightly runs it.
func TestImage(t *testing.T) {
	needContainers(t)
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	pod := deploy(f, "IMAGE="+startRegistry(t)+"/steadwatch:v1.2.3", "PLATFORMS=linux/"+runtime.GOARCH)
	// The pods pass the namespace's Pod Security level and are scheduled.
	e2e.Output(t, f.AsAdmin(controlplane.Binary(t, "kubectl"),
		"rollout", "status", "--namespace=steadwatch-system", "deployment/steadwatch", "--timeout=3m"))

	proc, metrics := runContainer(f, "steadwatch-system", pod)
	f.CreateApp()
	f.WaitForCondition("Ready", "True Available")
	state := e2e.ReadFile(t, proc+"/status") + e2e.ReadFile(t, proc+"/mountinfo") + e2e.HTTPGet(metrics)
	f.Check("the container's status, mounts and metrics",
		e2e.Contains(state, "Uid:\t65532", "CapEff:\t0000000000000000", "NoNewPrivs:\t1", "/rootfs / ro", `version="v1.2.3"`))
	containerRoot := filepath.Join(proc, "root")
	license := e2e.ReadFile(t, filepath.Join(containerRoot, "licenses/k8s.io/client-go/LICENSE"))
	f.Check("a license in the container", e2e.Contains(license, "Apache License"))
}

func TestImageArchive(t *testing.T) {
	ctr := startContainerd(t)
	instructions := e2e.Output(t, exec.Command("make", "-C", e2e.Root(t), "image", "IMAGE="))

	ctr("images", "import", "--all-platforms", "--snapshotter=native", e2e.Root(t)+"/bin/image.tar")

	image := regexp.MustCompile(` image: (\S+)`).FindStringSubmatch(e2e.ReadFile(t, "../../../manifests/install.yaml"))[1]
	if err := e2e.Contains(ctr("images", "list"), "\n"+image+" ", "linux/"+runtime.GOARCH); err != nil {
		t.Errorf("the imported images: %v", err)
	}
	if err := e2e.Contains(string(instructions), "kind load", "k3d image import", "minikube image load"); err != nil {
		t.Errorf("the output of make: %v", err)
	}
}

// startContainerd starts a containerd without images. It returns a function that runs ctr, and returns its output.
func startContainerd(t *testing.T) (ctr func(args ...string) string) {
	needContainers(t)
	dir := t.TempDir()
	socket := dir + "/socket"
	const config = `version = 2
disabled_plugins = ["io.containerd.grpc.v1.cri", "io.containerd.internal.v1.opt"]`
	if err := os.WriteFile(dir+"/config.toml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	daemon := exec.CommandContext(t.Context(), e2e.LookPath(t, "containerd"),
		"--config", dir+"/config.toml", "--root", dir+"/data", "--state", dir+"/state", "--address", socket, "--log-level", "error")
	daemon.Stderr, daemon.SysProcAttr = t.Output(), controlplane.ChildAttributes()
	if err := daemon.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = daemon.Wait() }) // the end of the test's context kills it
	poll.Eventually(t, "containerd to start", func() error { return exec.Command("ctr", "--address", socket, "version").Run() })
	return func(args ...string) string {
		t.Helper()
		return string(e2e.Output(t, exec.Command("ctr", append([]string{"--address", socket, "--namespace", "k8s.io"}, args...)...)))
	}
}

// needContainers skips the test unless runContainer can work.
func needContainers(t *testing.T) {
	t.Helper()
	e2e.LookPath(t, "umoci")
	e2e.LookPath(t, "crun")
	if exec.Command("unshare", "--mount", "--pid", "--fork", "true").Run() != nil {
		t.Skip("needs the privilege to start a container: run as root")
	}
}

// runContainer pulls and runs the image of a controller's pod, and waits until its probes pass. It
// returns the container's directory in /proc and the URL of its metrics.
func runContainer(f *e2e.Fixture, namespace string, pod corev1.PodSpec) (proc, metricsURL string) {
	t := f.T
	dir := t.TempDir()
	images, err := layout.Write(dir+"/images", empty.Index)
	f.Must(err)
	refName := layout.WithAnnotations(map[string]string{"org.opencontainers.image.ref.name": "pulled"})
	f.Must(images.AppendImage(pull(f, pod.Containers[0].Image, runtime.GOARCH), refName))
	e2e.Output(t, exec.Command("umoci", "unpack", "--image", dir+"/images:pulled", dir+"/bundle"))
	health, metrics := e2e.FreeAddress(t), e2e.FreeAddress(t) // the container shares the host's network
	configureBundle(f, dir+"/bundle", namespace, pod,
		"--health-probe-bind-address="+health, "--metrics-bind-address="+metrics, "--debug-bind-address=")

	// crun rejects hosts with hybrid cgroups even when it does not use cgroups, so it gets a view without them.
	const withoutCgroups = `mount -t tmpfs none /sys/fs/cgroup && exec "$@"`
	container := exec.Command("unshare", "--mount", "sh", "-c", withoutCgroups, "sh",
		"crun", "--root", dir+"/state", "--cgroup-manager=disabled",
		"run", "--bundle", dir+"/bundle", "--pid-file", dir+"/pid", "controller")
	container.Stderr = t.Output()
	container.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGTERM} // crun cannot forward SIGKILL
	f.Must(container.Start())
	t.Cleanup(func() {
		_ = container.Process.Signal(syscall.SIGTERM) // crun forwards it
		f.Must(container.Wait())
	})

	for _, probe := range []*corev1.Probe{pod.Containers[0].LivenessProbe, pod.Containers[0].ReadinessProbe} {
		f.WaitForProbe("http://" + health + probe.HTTPGet.Path)
	}
	return "/proc/" + e2e.ReadFile(t, dir+"/pid"), "http://" + metrics + "/metrics"
}

// startRegistry returns the address of an in-memory registry.
func startRegistry(t *testing.T) string {
	server := httptest.NewServer(registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	t.Cleanup(server.Close)
	return server.Listener.Addr().String()
}

// deploy runs "make deploy" and returns the pod that it has specified.
func deploy(f *e2e.Fixture, variables ...string) corev1.PodSpec {
	f.Helper()
	e2e.Output(f, f.AsAdmin("make", append([]string{"-C", "../../..", "deploy"}, variables...)...))
	return f.InstalledPod("steadwatch")
}

// pull pulls an image by a reference that must have a digest.
func pull(f *e2e.Fixture, reference, architecture string) v1.Image {
	f.Helper()
	digest, err := name.NewDigest(reference)
	f.Must(err)
	pulled, err := remote.Image(digest, remote.WithPlatform(v1.Platform{OS: "linux", Architecture: architecture}))
	f.Must(err)
	return pulled
}

// configureBundle applies the pod's arguments, security context (except for seccomp) and service account to an OCI
// runtime bundle. It keeps the image's entrypoint and user.
func configureBundle(f *e2e.Fixture, bundle, namespace string, pod corev1.PodSpec, flags ...string) {
	f.Helper()
	config, err := f.ControlPlane.ServiceAccountConfig(f.Context(), namespace, pod.ServiceAccountName)
	f.Must(err)
	secrets := bundle + "/rootfs/var/run/secrets/kubernetes.io/serviceaccount/"
	f.Must(os.MkdirAll(secrets, 0o755))
	f.Must(os.WriteFile(secrets+"token", []byte(config.BearerToken), 0o644))
	f.Must(os.WriteFile(secrets+"ca.crt", config.CAData, 0o644))
	f.Must(os.WriteFile(secrets+"namespace", []byte(namespace), 0o644))
	server, err := url.Parse(config.Host)
	f.Must(err)

	var spec specs.Spec
	f.Must(json.Unmarshal([]byte(e2e.ReadFile(f.T, bundle+"/config.json")), &spec))
	container := pod.Containers[0]
	spec.Root.Readonly = *container.SecurityContext.ReadOnlyRootFilesystem
	if spec.Process.User.UID == 0 {
		f.Fatal("the image runs as root, so the kubelet would not start it")
	}
	spec.Process = &specs.Process{
		User:            spec.Process.User,
		Cwd:             "/",
		Args:            append(append(spec.Process.Args, container.Args...), flags...),
		NoNewPrivileges: !*container.SecurityContext.AllowPrivilegeEscalation,
		Capabilities:    &specs.LinuxCapabilities{},
		Env: []string{
			"KUBERNETES_SERVICE_HOST=" + server.Hostname(),
			"KUBERNETES_SERVICE_PORT=" + server.Port(),
			fmt.Sprint("MEMORY_LIMIT=", container.Resources.Limits.Memory().Value()),
		},
	}
	spec.Mounts = []specs.Mount{
		{Destination: "/proc", Type: "proc", Source: "proc"},
		{Destination: "/dev", Type: "tmpfs", Source: "tmpfs"},
	}
	spec.Linux = &specs.Linux{Namespaces: []specs.LinuxNamespace{{Type: "pid"}, {Type: "mount"}, {Type: "uts"}}}
	data, err := json.Marshal(spec)
	f.Must(err)
	f.Must(os.WriteFile(bundle+"/config.json", data, 0o600))
}
