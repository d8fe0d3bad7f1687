package sweep_test

// These tests cover what surrounds the controller: its proxy, the actor and the control plane.

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// runSDK creates a database with Go's default client, in a process of its own. It returns the exit
// code.
func runSDK(url string) int {
	request, _ := http.NewRequest(http.MethodPost, url, strings.NewReader(`{"tag": "shop"}`)) // the URL is valid
	request.Header.Set("Authorization", "Bearer "+apiToken)
	response, err := http.DefaultClient.Do(request)
	if err != nil || response.Body.Close() != nil || response.StatusCode >= 300 || !strings.Contains(os.Getenv("NO_PROXY"), "127.0.0.1") {
		return 1
	}
	return 0
}

func TestFixedHTTPSHost(t *testing.T) {
	t.Parallel()
	scenario := func(host string, starts *atomic.Int32) sweep.Scenario {
		s := operator{api: api{newID: restAPI.newID, redirects: true}}.scenario("shop")
		s.Steps, s.External.Hosts = s.Steps[:1], []string{"login.invalid", "*.cloud.invalid"}
		s.Controller = newToy(func(c *toy) reconcileFunc {
			starts.Add(1)
			return func(*corev1.ConfigMap) error {
				if _, err := c.secrets.Get(c.ctx, "done", metav1.GetOptions{}); !apierrors.IsNotFound(err) {
					return err
				}
				sdk := sweep.Program{Command: os.Args[:1], Env: map[string]string{"SDK_URL": "https://" + host + "/databases/"}}
				if err := sdk.Run(c.ctx, &rest.Config{}); err != nil {
					return err
				}
				return c.ensureSecret(named("done"))
			}
		})
		s.Steps[0].Want = "{apiVersion: v1, kind: Secret}"
		return s
	}
	t.Run("listed", func(t *testing.T) {
		t.Parallel()
		report, err := sweepRuns(t, scenario("api.cloud.invalid", new(atomic.Int32)), "lost-after-create-external")
		expect(t, report, err, "external.databases/shop: is duplicated")
	})
	t.Run("not listed", func(t *testing.T) {
		t.Parallel()
		var starts atomic.Int32
		report, err := sweepQuickly(t, scenario("other.invalid", &starts), "")
		expect(t, report, err, "error: external: the controller sent no call through HTTPS_PROXY", "not in external.hosts", "other.invalid")
		if starts.Load() != 1 {
			t.Errorf("got %d runs, want only the first", starts.Load())
		}
	})
}

func TestFakeWithItsOwnCertificate(t *testing.T) {
	t.Parallel()
	s := operator{api: restAPI, key: "name"}.scenario("shop")
	s.External.URL = "https://" + fakeAddress
	s.Actor = func(ctx context.Context, _ *rest.Config) error {
		listener, err := new(net.ListenConfig).Listen(ctx, "tcp", sweep.Expand(ctx, fakeAddress))
		if err != nil {
			return err
		}
		server := &httptest.Server{Listener: listener, Config: &http.Server{Handler: &cloud{api: restAPI}}}
		server.StartTLS()
		defer server.Close()
		<-ctx.Done()
		return nil
	}
	report, err := sweepRuns(t, s, "step1-failed-create-external")
	expect(t, report, err, "0 of 1 runs have findings. Passed: 1")
}

func TestActorThatStartsSlowly(t *testing.T) {
	t.Parallel()
	for slowStarts, want := range map[int32]string{1: "Passed: 1", 2: "the actor was not ready within 3s: raise timeout"} {
		t.Run(fmt.Sprint(slowStarts), func(t *testing.T) {
			t.Parallel()
			s := operator{api: restAPI, key: "name"}.scenario("shop")
			var starts atomic.Int32
			actor := s.Actor
			s.Parallel = 1
			s.Actor = func(ctx context.Context, config *rest.Config) error {
				if starts.Add(1) <= slowStarts {
					<-ctx.Done()
				}
				return actor(ctx, config)
			}
			report, err := sweepQuickly(t, s, "step2-restart")
			expect(t, report, err, want)
		})
	}
}

func TestOnlyTheActorGetsSIGTERM(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	program := func(name string) sweep.RunFunc {
		return sweep.Program{Command: []string{"sh", "-c", "trap 'echo >" + name + "; exit' TERM; sleep 600 & wait"}, Dir: dir}.Run
	}
	s := sweep.Scenario{Controller: program("controller"), Actor: program("actor"), Steps: []sweep.Step{{Apply: spec("")}}}

	report, err := sweepQuickly(t, s, "")

	expect(t, report, err, "did not list or watch anything")
	if files, _ := os.ReadDir(dir); len(files) != 1 || files[0].Name() != "actor" {
		t.Errorf("got SIGTERM in %v, want it only in the actor", files)
	}
}

func TestStateCommandThatDoesNotWork(t *testing.T) {
	t.Parallel()
	for script, want := range map[string]string{
		"echo " + apiToken + " >&2; exit 3": "exit status 3",
		"echo " + apiToken:                  "not a JSON object",
		"yes " + apiToken:                   "larger than the limit of 1 MiB",
		"sleep 600":                         "must not wait for a lock",
	} {
		t.Run(want, func(t *testing.T) {
			t.Parallel()
			s := operator{}.scenario("shop")
			s.External = &sweep.External{StateCommand: []string{"sh", "-c", script, "$NAMESPACE"}}
			report, err := sweepQuickly(t, s, "")
			if got := expect(t, report, err, "cannot read the state from stateCommand", want); strings.Contains(got, apiToken) {
				t.Error("got a credential")
			}
		})
	}
}

func TestPatchWithoutAName(t *testing.T) {
	t.Parallel()
	patch := func(labels string) string {
		return "{apiVersion: v1, kind: ConfigMap, metadata: {labels: {" + labels + "}}, data: {size: large}}"
	}
	names := []string{"shop", "blog"}
	s := sweep.Scenario{Controller: works, Steps: []sweep.Step{
		{Apply: spec("size: small") + "\n---\n" + databases("small", names)},
		{Patch: patch("database: ''"), Want: spec("size: small") + "\n---\n" + databases("large", names)},
		{Patch: patch("database: other")},
	}}
	report, err := sweepQuickly(t, s, "")
	expect(t, report, err, "step 2: patch ConfigMap/blog, ConfigMap/shop",
		"error: step 3: the step cannot be executed: no ConfigMap matches")
}

func TestPrivilegedPodIsAccepted(t *testing.T) {
	t.Parallel()
	const daemonSet = `{apiVersion: apps/v1, kind: DaemonSet, metadata: {name: agent}, spec: {selector: {matchLabels: {a: b}},
		template: {metadata: {labels: {a: b}}, spec: {containers: [{name: a, image: a, securityContext: {privileged: true}}]}}}}`
	if err := plane.ForTest(t).Apply(t.Context(), []byte(daemonSet)); err != nil {
		t.Error(err)
	}
}

// The CRD is applied after the garbage collector has started, and the Job's name holds a UID.
func TestJobOfAKindThatIsNewToTheControlPlane(t *testing.T) {
	t.Parallel()
	const (
		crd = `{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: backups.example.com},
			spec: {group: example.com, scope: Namespaced, names: {kind: Backup, plural: backups},
			versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]}}`
		backup = "{apiVersion: example.com/v1, kind: Backup, metadata: {name: a}}"
		job    = "{apiVersion: batch/v1, kind: Job, status: {%s}}"
	)
	file := filepath.Join(t.TempDir(), "crd.yaml")
	if err := os.WriteFile(file, []byte(crd), 0o600); err != nil {
		t.Fatal(err)
	}
	controller := toyOf(func(c *toy, _ *corev1.ConfigMap) error {
		var owner unstructured.Unstructured
		data, err := c.kube.Discovery().RESTClient().Get().AbsPath("/apis/example.com/v1/namespaces", c.namespace, "backups/a").DoRaw(c.ctx)
		if err != nil || owner.UnmarshalJSON(data) != nil {
			return unless(apierrors.IsNotFound, err)
		}
		meta := named("backup-" + string(owner.GetUID()))
		meta.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(&owner, owner.GroupVersionKind())}
		job := &batchv1.Job{ObjectMeta: meta}
		job.Spec.Template.Spec = corev1.PodSpec{RestartPolicy: "Never", Containers: []corev1.Container{{Name: "a", Image: "a"}}}
		_, err = c.kube.BatchV1().Jobs(c.namespace).Create(c.ctx, job, metav1.CreateOptions{})
		return errors.Join(unless(apierrors.IsAlreadyExists, err), c.ensureSecret(meta))
	})
	s := sweep.Scenario{
		ControlPlane: controlplane.ForTest(t, controlplane.Config{Full: true}), CRDs: []string{file},
		Controller: controller, Baselines: 2, Timeout: shortTimeout,
		Steps: []sweep.Step{
			{Apply: backup + "\n---\n" + spec(""), Want: fmt.Sprintf(job, "ready: 1")},
			{Patch: "{apiVersion: v1, kind: Pod, status: {phase: Succeeded}}", Want: fmt.Sprintf(job, "succeeded: 1")},
			{Delete: backup, Gone: "{apiVersion: v1, kind: Secret}"},
		},
	}

	report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("step1-crash-after-create")})

	expect(t, report, err, "0 of 2 runs have findings. Passed: 2")
}
