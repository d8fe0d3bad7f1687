package system

import (
	"crypto/rand"
	"errors"
	"fmt"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	authorizationv1 "k8s.io/api/authorization/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

// TestInstall runs the binary with the flags and the permissions that it has after `kubectl apply -k`. The first time that is
// for single namespaces and with the permission to list Secrets, the second time for the whole cluster.
func TestInstall(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, plane.Config) // the manifests have another CRD than the other tests
	installCRDs(t, control)
	for _, x := range []struct{ namespace, resource, component string }{
		{"team-a", "manifests/namespaced", "manifests/components/tls-secrets"},
		{"anywhere", "manifests", ""},
	} {
		t.Run(x.namespace, func(t *testing.T) {
			f := newFixture(t, control)
			f.useNamespace(x.namespace)
			f.install(x.resource, x.component)
			p := f.runInstalled("steadwatch")
			f.tryEverything(p, x.component != "")
			f.orphanAndAdopt()

			metrics := get("http://" + p.metrics + "/metrics")
			for _, name := range metricsInAlerts(t) {
				if !strings.Contains(metrics, "\n"+name+"{") && !strings.Contains(metrics, "\n"+name+" ") {
					t.Errorf("got no metric %s, want it because an alert uses it", name)
				}
			}
			f.must(p.terminate())
			f.expectNothingForbidden(p, metrics)
		})
	}
}

func TestFlagsAreDocumented(t *testing.T) {
	t.Parallel()
	help := stdout(t, exec.Command(built(t, controllerProgram), "--help"))
	flags := regexp.MustCompile(`(?m)^  -(\S+)`).FindAllStringSubmatch(string(help), -1)
	if len(flags) == 0 {
		t.Fatalf("got no flag in the output of --help, want all:\n%s", help)
	}
	for _, flag := range flags {
		if !strings.Contains(read(t, "../../docs/operate.md"), "-"+flag[1]) {
			t.Errorf("docs/operate.md does not name --%s", flag[1])
		}
	}
}

// expectNothingForbidden checks the metrics and the log of a process for a missing permission.
func (f *fixture) expectNothingForbidden(p *process, metrics string) {
	f.Helper()
	for line := range strings.Lines(metrics + p.logged()) {
		if strings.Contains(line, `code="403"`) || strings.Contains(line, "forbidden") {
			f.Errorf("got %q, want no forbidden request", line)
		}
	}
}

// waitForAuthorizer waits until the API server's authorizer, which reads from informers, has seen all changes to RBAC so
// far. It writes one more object of each kind, and waits for those to take effect.
func (f *fixture) waitForAuthorizer() {
	f.Helper()
	user := "barrier-" + strings.ToLower(rand.Text())
	for _, role := range []string{"Role", "ClusterRole"} {
		f.must(f.control.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: rbac.authorization.k8s.io/v1
kind: %[1]s
metadata: {name: %[2]s}
rules: [{apiGroups: [""], resources: [barriers], verbs: [%[1]s]}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: %[1]sBinding
metadata: {name: %[2]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: %[1]s, name: %[2]s}
subjects: [{kind: User, name: %[2]s}]`, role, user)))
		review := &authorizationv1.SubjectAccessReview{Spec: authorizationv1.SubjectAccessReviewSpec{
			User:               user,
			ResourceAttributes: &authorizationv1.ResourceAttributes{Namespace: "default", Resource: "barriers", Verb: role},
		}}
		poll.Eventually(f, "a new "+role+" to allow a request", func() error {
			response, err := f.kube.AuthorizationV1().SubjectAccessReviews().Create(f.Context(), review, metav1.CreateOptions{})
			f.must(err)
			return equal(response.Status.Allowed, true)
		})
	}
}

// install applies a folder with a kustomization, changed by a component unless that is "".
func (f *fixture) install(resource, component string) {
	f.Helper()
	for _, name := range []string{"team-a", "team-b", f.ns} {
		namespace := &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: name}}
		_, err := f.kube.CoreV1().Namespaces().Create(f.Context(), namespace, metav1.CreateOptions{})
		if !apierrors.IsAlreadyExists(err) {
			f.must(err)
		}
	}
	f.must(f.control.Apply(f.Context(), kustomize(f.T, fmt.Sprintf("{resources: [%s], components: [%s]}", resource, component))))
}

// runInstalled runs the binary as the named Deployment would.
func (f *fixture) runInstalled(name string) *process {
	f.Helper()
	f.waitForAuthorizer()
	flags := []string{"--namespaces=", "--leader-election-namespace=steadwatch-system", "--watch-canary-interval=1s"}
	return f.runBinary(f.kubeconfigOf(f.installedCredentials(name)), append(flags, f.installedPod(name).Containers[0].Args...)...)
}

// installedPod returns the pod of a Deployment of the manifests.
func (f *fixture) installedPod(name string) corev1.PodSpec {
	f.Helper()
	deployment, err := f.kube.AppsV1().Deployments("steadwatch-system").Get(f.Context(), name, metav1.GetOptions{})
	f.must(err)
	return deployment.Spec.Template.Spec
}

// installedCredentials returns the config of that pod's service account.
func (f *fixture) installedCredentials(name string) *rest.Config {
	f.Helper()
	config, err := f.control.ServiceAccountConfig(f.Context(), "steadwatch-system", f.installedPod(name).ServiceAccountName)
	f.must(err)
	return config
}

// tryEverything has the process make every kind of request.
func (f *fixture) tryEverything(p *process, listsSecrets bool) {
	f.Helper()
	f.createApp(func(s *v1alpha1.WebAppSpec) { s.Port = 80 })
	f.waitForCondition("Progressing", "True RollingOut")
	f.expectPodExplained(p)
	f.rollOut()
	f.waitForCondition("Ready", "True Available")

	f.createRoute("web", "tls", "web")
	if listsSecrets {
		f.waitForRouteCondition("DependenciesReady", "False SecretMissing")
		f.createSecret("tls")
	}
	f.reportAsGateway(accepted, accepted, accepted)
	f.waitForRouteCondition("Ready", "True Accepted")
	f.patchRoute(`{"tlsSecret": null}`)
	poll.Eventually(f, "the ListenerSet to be gone", func() error {
		return notFound(f.gatewayAPI().ListenerSets(f.ns).Get(f.Context(), "web", metav1.GetOptions{}))
	})

	f.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`)
	f.waitForEvent("Available")
	f.waitForEvent("Undecodable")
	f.must(f.apps.Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.waitForDeployment("drained", hasReplicas(0))
	f.rollOut()
	f.waitUntilAppIsGone()
	f.waitForCanary(p.metrics, "")
}

// waitForCanary waits until the metric with these labels says that a watch has delivered a write of the canary, which only a
// leader makes.
func (f *fixture) waitForCanary(metricsAddress, labels string) {
	f.Helper()
	metric := "\nsteadwatch_canary_last_observed_timestamp_seconds" + labels + " "
	poll.Eventually(f, "the canary", func() error {
		if strings.Contains(f.waitForResponse("http://"+metricsAddress+"/metrics", metric), metric+"0\n") {
			return errors.New("got the timestamp 0, want that of an observed write")
		}
		return nil
	})
}

// expectPodExplained creates a pod that does not start, and waits until explain says why.
func (f *fixture) expectPodExplained(p *process) {
	f.Helper()
	pods := f.kube.CoreV1().Pods(f.ns)
	pod, err := pods.Create(f.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: "web-1", Labels: map[string]string{"platform.tejo.dev/webapp": "web"}},
		Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "web:1"}}},
	}, metav1.CreateOptions{})
	f.must(err)
	pod.Status.Conditions = []corev1.PodCondition{
		{Type: corev1.PodScheduled, Status: corev1.ConditionFalse, Message: "no node is free"},
	}
	_, err = pods.UpdateStatus(f.Context(), pod, metav1.UpdateOptions{})
	f.must(err)
	f.waitForResponse("http://"+p.debug+"/debug/explain?kind=webapp&key="+f.ns+"/web", "no node is free")
}

func (f *fixture) waitForEvent(reason string) {
	f.Helper()
	poll.Eventually(f, "the Event "+reason, func() error {
		ours := metav1.ListOptions{FieldSelector: "source=steadwatch,reason=" + reason}
		events, err := f.kube.CoreV1().Events(f.ns).List(f.Context(), ours)
		f.must(err)
		if len(events.Items) == 0 {
			return errors.New("got none, want at least one")
		}
		return nil
	})
}
