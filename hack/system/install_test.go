package system

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
)

// TestInstall runs the binary with the flags and the rights that it has after `kubectl apply -k`. The first time that is
// for single namespaces and with the right to list Secrets, the second time for the whole cluster.
func TestInstall(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, plane.Config) // the manifests have another CRD than the other tests
	installCRDs(t, control)
	for _, x := range []struct{ namespace, resource, component string }{
		{"team-a", "manifests/namespaced", "manifests/components/tls-secrets"},
		{"anywhere", "manifests", ""},
	} {
		t.Run(x.namespace, func(t *testing.T) {
			w := &world{T: t, control: control, ns: x.namespace, kube: kubernetes.NewForConfigOrDie(control.Config()),
				apps: versioned.NewForConfigOrDie(control.Config()).PlatformV1alpha1().WebApps(x.namespace)}
			w.install(x.resource, x.component)
			p := w.runInstalled("steadwatch")
			w.tryEverything(p, x.component != "")

			metrics := get("http://" + p.metrics + "/metrics")
			for _, name := range metricsInAlerts(t) {
				if !strings.Contains(metrics, "\n"+name+"{") && !strings.Contains(metrics, "\n"+name+" ") {
					t.Errorf("an alert asks for %s, which there is not", name)
				}
			}
			w.must(p.Process.Signal(syscall.SIGTERM))
			w.must(p.Wait())
			if strings.Contains(metrics, `code="403"`) || strings.Contains(p.logged(), "forbidden") {
				t.Error("a right is missing")
			}
		})
	}
}

func TestFlagsAreDocumented(t *testing.T) {
	file, err := binary()
	if err != nil {
		t.Fatal(err)
	}
	help, err := exec.Command(file, "--help").Output()
	if err != nil {
		t.Fatal(err)
	}
	for _, flag := range regexp.MustCompile(`(?m)^  -(\S+)`).FindAllStringSubmatch(string(help), -1) {
		if !strings.Contains(read(t, "../../docs/operate.md"), "-"+flag[1]) {
			t.Errorf("docs/operate.md does not name --%s", flag[1])
		}
	}
}

// install applies a folder with a kustomization, changed by a component unless that is "".
func (w *world) install(resource, component string) {
	w.Helper()
	for _, name := range []string{"team-a", "team-b", w.ns} {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
		_, err := w.kube.CoreV1().Namespaces().Create(w.Context(), namespace, metav1.CreateOptions{})
		if !apierrors.IsAlreadyExists(err) {
			w.must(err)
		}
	}
	w.must(w.control.Apply(w.Context(), kustomize(w.T, fmt.Sprintf("{resources: [%s], components: [%s]}", resource, component))))
}

// runInstalled runs the binary as the named Deployment would.
func (w *world) runInstalled(name string) *process {
	w.Helper()
	const namespace = "steadwatch-system"
	deployment, err := w.kube.AppsV1().Deployments(namespace).Get(w.Context(), name, metav1.GetOptions{})
	w.must(err)
	pod := deployment.Spec.Template.Spec
	credentials, err := w.control.ServiceAccountConfig(w.Context(), namespace, pod.ServiceAccountName)
	w.must(err)
	kubeconfig := filepath.Join(w.TempDir(), "kubeconfig")
	w.must(w.control.WriteKubeconfig(kubeconfig, credentials))
	flags := []string{"--namespaces=", "--leader-election-namespace=" + namespace, "--watch-canary-interval=1s"}
	return w.run(kubeconfig, append(flags, pod.Containers[0].Args...)...)
}

// tryEverything has the process make every kind of request.
func (w *world) tryEverything(p *process, listsSecrets bool) {
	w.Helper()
	w.create(func(s *v1alpha1.WebAppSpec) { s.Port = 80 })
	w.condition("Progressing", "True RollingOut")
	w.explainsPod(p)
	w.rollOut()
	w.condition("Ready", "True Available")

	w.createRoute("web", "tls", "web")
	if listsSecrets {
		w.routeCondition("DependenciesReady", "False SecretMissing")
		secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "tls"}}
		_, err := w.kube.CoreV1().Secrets(w.ns).Create(w.Context(), secret, metav1.CreateOptions{})
		w.must(err)
	}
	w.gatewaySays(accepted, accepted, accepted)
	w.routeCondition("Ready", "True Accepted")
	w.patchRoute(`{"tlsSecret": null}`)
	w.eventually("the ListenerSet to be gone", func() string {
		_, err := w.gatewayAPI().ListenerSets(w.ns).Get(w.Context(), "web", metav1.GetOptions{})
		if apierrors.IsNotFound(err) {
			return ""
		}
		return fmt.Sprint(err)
	})

	w.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`)
	w.event("Available")
	w.event("Undecodable")
	w.must(w.apps.Delete(w.Context(), "web", metav1.DeleteOptions{}))
	w.deployment("drained", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 0 })
	w.rollOut()
	w.gone()
	w.eventually("the canary to come back", func() string {
		if strings.Contains(get("http://"+p.metrics+"/metrics"), "\nsteadwatch_canary_last_observed_timestamp_seconds 0\n") {
			return "not yet"
		}
		return ""
	})
}

// explainsPod asks why a pod does not start.
func (w *world) explainsPod(p *process) {
	w.Helper()
	pods := w.kube.CoreV1().Pods(w.ns)
	pod, err := pods.Create(w.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "web-1", Labels: map[string]string{"platform.tejo.dev/webapp": "web"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "web:1"}}},
	}, metav1.CreateOptions{})
	w.must(err)
	pod.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "no node is free"},
	}
	_, err = pods.UpdateStatus(w.Context(), pod, metav1.UpdateOptions{})
	w.must(err)
	w.eventually("an explanation", func() string {
		got := get("http://" + p.debug + "/debug/explain?kind=webapp&key=" + w.ns + "/web")
		if strings.Contains(got, "no node is free") {
			return ""
		}
		return got
	})
}

func (w *world) event(reason string) {
	w.Helper()
	w.eventually("the Event "+reason, func() string {
		ours := metav1.ListOptions{FieldSelector: "source=steadwatch,reason=" + reason}
		events, err := w.kube.CoreV1().Events(w.ns).List(w.Context(), ours)
		w.must(err)
		if len(events.Items) == 0 {
			return "there is none"
		}
		return ""
	})
}
