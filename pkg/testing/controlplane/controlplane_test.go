package controlplane_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"golang.org/x/text/encoding/unicode"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	typedcorev1 "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/clientcmd"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

var plane controlplane.Shared

func TestMain(m *testing.M) {
	if dir := os.Getenv(childDirVariable); dir != "" {
		startAndDie(dir)
	}
	os.Exit(plane.Main(m))
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func configMaps(config *rest.Config, namespace string) typedcorev1.ConfigMapInterface {
	return kubernetes.NewForConfigOrDie(config).CoreV1().ConfigMaps(namespace)
}

const widgets = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.example.com}
spec:
  group: example.com
  scope: Namespaced
  names: {plural: widgets, kind: Widget}
  versions: [{name: v1, served: true, storage: true, schema: {
    openAPIV3Schema: {type: object, properties: {size: {type: integer}}}}}]
---
{apiVersion: example.com/v1, kind: Widget, metadata: {name: w, namespace: %s}, size: 3}
`

func TestWritePastTheAPIServer(t *testing.T) {
	cp := plane.ForTest(t)
	namespace := cp.Namespace(t)
	must(t, cp.Apply(t.Context(), fmt.Appendf(nil, widgets, namespace)))
	key := "/registry/example.com/widgets/" + namespace + "/w"
	value, err := cp.EtcdGet(t.Context(), key)
	must(t, err)
	_, err = cp.EtcdPut(t.Context(), key, bytes.Replace(value, []byte(`"size":3`), []byte(`"size":"three"`), 1))
	must(t, err)
	client := kubernetes.NewForConfigOrDie(cp.Config()).RESTClient()
	got, err := client.Get().AbsPath("/apis/example.com/v1/namespaces", namespace, "widgets/w").DoRaw(t.Context())
	if err != nil || !strings.Contains(string(got), `"size":"three"`) {
		t.Errorf("got %s, %v, want what is in etcd", got, err)
	}
}

// write creates an object, and retries until the API server accepts the request.
func write(t *testing.T, objects typedcorev1.ConfigMapInterface, name string) {
	t.Helper()
	object := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
	poll.Eventually(t, "a successful write", func() error {
		_, err := objects.Create(t.Context(), object, metav1.CreateOptions{})
		if apierrors.IsAlreadyExists(err) { // an earlier attempt lost only its response
			return nil
		}
		return err
	})
}

// TestRestore restarts the shared control plane, so it must not run in parallel with other tests.
func TestApplyReadsWhatKubectlReads(t *testing.T) {
	t.Parallel()
	cp := plane.ForTest(t)
	namespace := cp.Namespace(t)
	object := func(name string) string {
		return fmt.Sprintf(`{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": %q, "namespace": %q}}`, name, namespace)
	}
	inUTF16, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(object("a") + "\r\n---\r\n" + object("b"))
	must(t, err)

	must(t, cp.Apply(t.Context(), []byte(inUTF16)))
	must(t, cp.Apply(t.Context(), []byte("\ufeff"+object("c")+object("d"))))
	must(t, cp.Apply(t.Context(), []byte("{apiVersion: v1, kind: List, items: ["+object("e")+","+object("f")+"]}")))

	list, err := configMaps(cp.Config(), namespace).List(t.Context(), metav1.ListOptions{})
	must(t, err)
	if len(list.Items) != 6 {
		t.Errorf("got %d ConfigMaps, want 6", len(list.Items))
	}
}

func TestRestore(t *testing.T) {
	cp := plane.ForTest(t)
	objects := configMaps(cp.Config(), cp.Namespace(t))
	write(t, objects, "kept")
	snapshot, err := cp.Snapshot(t.Context())
	must(t, err)
	write(t, objects, "lost")
	must(t, cp.Restore(t.Context(), snapshot))
	left, err := objects.List(t.Context(), metav1.ListOptions{})
	if err != nil || len(left.Items) != 1 || left.Items[0].Name != "kept" {
		t.Errorf("got %v, %v, want what there was at the snapshot", left, err)
	}
}

func TestPeer(t *testing.T) {
	t.Parallel()
	cp := controlplane.ForTest(t, controlplane.Config{})
	peer, restart, err := cp.AddPeer(t.Context(), func(etcd string) string { return strings.Replace(etcd, "127.0.0.1", "localhost", 1) })
	must(t, err)
	first, second := configMaps(cp.Config(), "default"), configMaps(peer, "default")
	write(t, second, "before")

	must(t, restart())
	write(t, first, "meanwhile")
	poll.Eventually(t, "the peer to serve the write", func() error {
		_, err := second.Get(t.Context(), "meanwhile", metav1.GetOptions{})
		return err
	})
}

func TestStartTellsWhyAProcessEnded(t *testing.T) {
	controlplane.Binary(t, "kube-apiserver") // This skips the test if there are no binaries.
	_, err := controlplane.Start(t.Context(), controlplane.Config{ExtraAPIServerArgs: []string{"--no-such-flag"}})
	if err == nil || !strings.Contains(err.Error(), "unknown flag: --no-such-flag") {
		t.Errorf("got %v, want the API server's own words", err)
	}
}

const deployment = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  selector: {matchLabels: {app: web}}
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: example.com/web}]}}
`

func TestFull(t *testing.T) {
	t.Parallel()
	cp := controlplane.ForTest(t, controlplane.Config{Full: true})
	must(t, cp.Apply(t.Context(), []byte(deployment)))
	deployments := kubernetes.NewForConfigOrDie(cp.Config()).AppsV1().Deployments("default")
	poll.Eventually(t, "the Deployment to be available", func() error {
		d, err := deployments.Get(t.Context(), "web", metav1.GetOptions{})
		if err != nil {
			return err
		}
		if d.Status.AvailableReplicas != 1 {
			return fmt.Errorf("got the status %+v, want 1 available replica", d.Status)
		}
		return nil
	})
}

// The claim of this volume does not exist, so the volume is released at once.
const releasedVolume = `
apiVersion: v1
kind: PersistentVolume
metadata: {name: %s}
spec:
  capacity: {storage: 1Gi}
  accessModes: [ReadWriteOnce]
  persistentVolumeReclaimPolicy: %s
  hostPath: {path: %q}
  claimRef: {namespace: default, name: deleted, uid: "1"}
`

// kube-controller-manager removes the hostPath of a released volume from the machine on which it runs, if the path contains /tmp/.
func TestFullRefusesAVolumeThatWouldDeleteLocalFiles(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "home/me/tmp/data")
	must(t, os.MkdirAll(dir, 0o700))
	cp := controlplane.ForTest(t, controlplane.Config{Full: true})
	apply := func(name, policy, path string) error {
		return cp.Apply(t.Context(), fmt.Appendf(nil, releasedVolume, name, policy, path))
	}
	must(t, apply("retained", "Retain", dir))
	must(t, apply("recycled", "Recycle", dir)) // Recycling runs in a pod, which is simulated.
	must(t, apply("elsewhere", "Delete", "/no-such-directory/data"))

	for _, name := range []string{"new", "retained"} {
		if err := apply(name, "Delete", dir); !apierrors.IsForbidden(err) || !strings.Contains(err.Error(), "from your machine") {
			t.Errorf("the volume %s: got the error %v, want Forbidden with the reason", name, err)
		}
	}
	if _, err := os.Stat(dir); err != nil {
		t.Errorf("got %v, want the directory to stay", err)
	}
}

// The files in Config.CRDs are applied before kube-controller-manager starts.
func TestFullRefusesSuchAVolumeDuringStart(t *testing.T) {
	t.Parallel()
	for _, name := range []string{"kube-controller-manager", "kwok"} {
		controlplane.Binary(t, name) // This skips the test if the binary is missing.
	}
	file := filepath.Join(t.TempDir(), "volume.yaml")
	must(t, os.WriteFile(file, fmt.Appendf(nil, releasedVolume, "data", "Delete", t.TempDir()+"/tmp/data"), 0o600))

	cp, err := controlplane.Start(t.Context(), controlplane.Config{Full: true, CRDs: []string{file}})

	if err == nil {
		cp.Stop()
	}
	if !apierrors.IsForbidden(err) {
		t.Errorf("got the error %v, want Forbidden", err)
	}
}

func TestFullStartsWithoutAdmissionPolicies(t *testing.T) {
	t.Parallel()
	args := []string{"--disable-admission-plugins=ValidatingAdmissionPolicy"}
	controlplane.ForTest(t, controlplane.Config{Full: true, ExtraAPIServerArgs: args})
}

const childDirVariable = "STEADWATCH_TEST_CHILD_DIR"

// startAndDie is the child process of startInKilledProcess.
func startAndDie(dir string) {
	config := controlplane.Config{Dir: dir, Detach: filepath.Base(dir) == "detached"}
	if _, err := controlplane.Start(context.Background(), config); err != nil {
		panic(err)
	}
	if err := syscall.Kill(os.Getpid(), syscall.SIGKILL); err != nil {
		panic(err)
	}
	select {} // the signal is asynchronous
}

// startInKilledProcess returns a client of a control plane whose parent process was killed. The control plane is
// detached if the name of dir is "detached".
func startInKilledProcess(t *testing.T, dir string) typedcorev1.ConfigMapInterface {
	t.Helper()
	controlplane.Binary(t, "kube-apiserver") // This skips the test if there are no binaries.
	t.Cleanup(func() { must(t, controlplane.Down(dir)) })
	child := exec.Command(os.Args[0])
	child.Env = append(os.Environ(), childDirVariable+"="+dir)
	if out, err := child.CombinedOutput(); !strings.Contains(fmt.Sprint(err), "killed") {
		t.Fatalf("the child process ended with %v, want it killed:\n%s", err, out)
	}
	config, err := clientcmd.BuildConfigFromFlags("", filepath.Join(dir, "kubeconfig"))
	must(t, err)
	return configMaps(config, "default")
}

func waitUntilDown(t *testing.T, objects typedcorev1.ConfigMapInterface) {
	t.Helper()
	poll.Eventually(t, "the API server to end", func() error {
		if _, err := objects.List(t.Context(), metav1.ListOptions{}); err == nil {
			return errors.New("got a response, want none")
		}
		return nil
	})
}

func TestEndsWithItsParent(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("needs Linux, for its parent-death signal")
	}
	t.Parallel()
	waitUntilDown(t, startInKilledProcess(t, filepath.Join(t.TempDir(), "attached")))
}

func TestDetachedRunsUntilDown(t *testing.T) {
	t.Parallel()
	// Start and Down reach the directory through different symbolic links.
	parent, links := t.TempDir(), t.TempDir()
	must(t, os.Symlink(parent, links+"/up"))
	must(t, os.Symlink(parent, links+"/down"))
	objects := startInKilledProcess(t, links+"/up/detached")
	write(t, objects, "a")
	must(t, controlplane.Down(links+"/down/detached"))
	waitUntilDown(t, objects)
}
