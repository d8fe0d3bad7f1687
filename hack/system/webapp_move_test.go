package system

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

const (
	plainManifests = `
apiVersion: apps/v1
kind: Deployment
metadata: {name: web}
spec:
  replicas: 2
  selector: {matchLabels: {app: web}}
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:1", ports: [{containerPort: 3000}]}]}
---
apiVersion: v1
kind: Service
metadata: {name: web}
spec: {selector: {app: web}, ports: [{port: 80, targetPort: 3000}]}`

	convertedManifest = `
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: web}
spec:
  replicas: 2
  ports: [{port: 80, targetPort: 3000}]
  template:
    metadata: {labels: {app: web}}
    spec: {containers: [{name: web, image: "web:1", ports: [{containerPort: 3000}]}]}`
)

// It runs the commands of docs/webapp.md, with Kubernetes' own controllers and simulated pods.
func TestDeploymentMovesInAndOutWithoutLosingItsEndpoints(t *testing.T) {
	t.Parallel()
	f := newFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	f.useNamespace("default")
	f.install("manifests", "")
	f.runInstalled("steadwatch")
	dir := t.TempDir()
	f.must(os.WriteFile(filepath.Join(dir, "deployment.yaml"), []byte(plainManifests), 0o600))
	f.must(os.WriteFile(filepath.Join(dir, "webapp.yaml"), []byte(convertedManifest), 0o600))
	run := func(script string) {
		t.Helper()
		shell := f.asAdmin("sh", "-ec", script)
		shell.Dir = dir
		if out, err := shell.CombinedOutput(); err != nil {
			t.Fatalf("got %v, want success from:\n%s\n%s", err, script, out)
		}
	}
	recipe := func(heading string) string {
		_, section, _ := strings.Cut(read(t, "../../docs/webapp.md"), "## "+heading)
		_, rest, found := strings.Cut(section, "```sh")
		if !found {
			t.Fatalf("got no commands under %q in docs/webapp.md, want a block of sh", heading)
		}
		commands, _, _ := strings.Cut(rest, "```")
		return commands
	}
	run("kubectl apply -f deployment.yaml && kubectl rollout status deployment/web")
	version := f.waitForEndpoints("at first", "")
	before, err := f.services().Get(t.Context(), "web", metav1.GetOptions{})
	f.must(err)
	fromNowOn := metav1.ListOptions{LabelSelector: ofService, ResourceVersion: version}
	changes, err := f.kube.DiscoveryV1().EndpointSlices(f.ns).Watch(t.Context(), fromNowOn)
	f.must(err)
	history := make(chan []int, 1) // the number of ready endpoints after each change
	go func() {
		var counts []int
		for event := range changes.ResultChan() {
			if slice, ok := event.Object.(*discoveryv1.EndpointSlice); ok {
				counts = append(counts, len(readyPods(slice)))
			}
		}
		history <- counts
	}()

	run(recipe("Move a running Deployment in"))
	f.waitForEndpoints("as a WebApp", "web")
	run(recipe("Move it out again"))
	f.waitForEndpoints("as a Deployment again", "")

	changes.Stop()
	if counts := <-history; len(counts) == 0 || slices.Contains(counts, 0) {
		t.Errorf("got changes to %v ready endpoints, want some changes, and none to 0", counts)
	}
	after, err := f.services().Get(t.Context(), "web", metav1.GetOptions{})
	f.must(err)
	f.check("the Service's address", equal(after.Spec.ClusterIP, before.Spec.ClusterIP))
}

const ofService = discoveryv1.LabelServiceName + "=web"

// waitForEndpoints waits until there are two pods, which are those of a WebApp or of none, and are the Service's ready endpoints.
// It returns the resourceVersion of the EndpointSlices.
func (f *fixture) waitForEndpoints(when, webApp string) (version string) {
	f.Helper()
	poll.Eventually(f, "the endpoints "+when, func() error {
		pods, err := f.kube.CoreV1().Pods(f.ns).List(f.Context(), metav1.ListOptions{})
		f.must(err)
		var want []string
		for _, pod := range pods.Items {
			if pod.Labels["platform.tejo.dev/webapp"] != webApp {
				return fmt.Errorf("got the pod %s, want it gone", pod.Name)
			}
			want = append(want, pod.Name)
		}
		list, err := f.kube.DiscoveryV1().EndpointSlices(f.ns).List(f.Context(), metav1.ListOptions{LabelSelector: ofService})
		f.must(err)
		version = list.ResourceVersion
		if len(list.Items) != 1 || len(want) != 2 || !slices.Equal(readyPods(&list.Items[0]), want) {
			return fmt.Errorf("got %s, want one EndpointSlice with the two pods %q", toJSON(list.Items), want)
		}
		return nil
	})
	return version
}

func readyPods(slice *discoveryv1.EndpointSlice) (names []string) {
	for _, e := range slice.Endpoints {
		if ptr.Deref(e.Conditions.Ready, false) {
			names = append(names, e.TargetRef.Name)
		}
	}
	slices.Sort(names)
	return names
}
