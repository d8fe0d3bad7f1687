package sweep_test

import (
	"context"
	"errors"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

var plane controlplane.Shared

func TestMain(m *testing.M) {
	if url := os.Getenv("SDK_URL"); url != "" {
		os.Exit(runSDK(url))
	}
	os.Exit(plane.Main(m))
}

// shortTimeout is the Timeout for sweeps that are expected to have findings. A false finding caused
// by the short timeout cannot fail such a test.
const shortTimeout = 6 * time.Second

func TestBugAndTwin(t *testing.T) {
	t.Parallel()
	testPair(t, bugs["generate-name"])
}

func testPair(t *testing.T, b bug) {
	scenario := func(t *testing.T, isBuggy bool) sweep.Scenario {
		controller := newToy(func(c *toy) reconcileFunc { return b.controller(c, isBuggy) })
		return sweep.Scenario{ControlPlane: plane.ForTest(t), Controller: controller, Steps: b.steps}
	}
	t.Run("bug", func(t *testing.T) {
		t.Parallel()
		s := scenario(t, true)
		s.Timeout = shortTimeout
		report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("^" + b.run + "$")})
		expect(t, report, err, "1 of 1 runs have findings", b.want, "FAULT: ")
	})
	t.Run("twin", func(t *testing.T) {
		t.Parallel()
		sweep.Test(t, scenario(t, false))
	})
}

// expect checks that the text of the report, followed by the text of err, contains each string in
// want.
func expect(t *testing.T, report *sweep.Report, err error, want ...string) (got string) {
	t.Helper()
	if report != nil {
		got = report.String() + "\n"
	}
	if err != nil {
		got += "error: " + err.Error()
	}
	t.Log(got)
	for _, text := range want {
		if !strings.Contains(got, text) {
			t.Errorf("want %q in that", text)
		}
	}
	return got
}

// works is a correct controller that creates one Secret.
var works = toyOf(func(c *toy, _ *corev1.ConfigMap) error { return c.ensureSecret(named("copy")) })

// toyOf returns a controller that has no state of its own.
func toyOf(reconcile func(*toy, *corev1.ConfigMap) error) sweep.RunFunc {
	return newToy(func(c *toy) reconcileFunc { return func(spec *corev1.ConfigMap) error { return reconcile(c, spec) } })
}

// sweepRuns sweeps a scenario on the shared control plane. It executes only the runs whose names
// match the regular expression runs.
func sweepRuns(t *testing.T, s sweep.Scenario, runs string) (*sweep.Report, error) {
	t.Helper()
	s.ControlPlane = plane.ForTest(t)
	s.Timeout = shortTimeout
	s.Baselines = 2
	return sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile(runs)})
}

func TestOneEntryForEachCause(t *testing.T) {
	t.Parallel()
	b := bugs["generate-name"]
	controller := newToy(func(c *toy) reconcileFunc { return b.controller(c, true) })
	s := sweep.Scenario{ControlPlane: plane.ForTest(t), Controller: controller, Steps: b.steps, Timeout: shortTimeout}
	options := sweep.Options{
		Only:   regexp.MustCompile("Secret"),
		Repeat: func(run string) string { return "repeat " + run },
	}
	report, err := sweep.Run(t.Context(), s, options)
	expect(t, report, err, "Cause 1 of 1", ": repeat "+b.run+"\n", "Also in: step1-lost-after-create-Secret-token", `
  step 1: apply ConfigMap/spec
    create Secret/token-*
  FAULT: the controller crashes before it receives the response
  FAULT: the controller starts again
    create Secret/token-*
    update ConfigMap/spec: .metadata.annotations.issued
`)
}

// The Secret also holds the text "word", which must stay readable in the name of an annotation.
func TestReportHasNoSecretData(t *testing.T) {
	t.Parallel()
	leaksAfterError := newToy(func(c *toy) reconcileFunc {
		return func(spec *corev1.ConfigMap) error {
			if err := c.ensureSecret(named("copy")); err != nil {
				klog.FromContext(c.ctx).Info("Failed", "token", secretData+"@"+c.namespace)
				return c.annotate(spec, "failed-with-word", "with "+secretData+"@"+c.namespace)
			}
			return nil
		}
	})
	s := sweep.Scenario{
		ControlPlane: plane.ForTest(t),
		Controller:   leaksAfterError,
		Steps:        []sweep.Step{{Apply: spec("")}},
	}
	s.Timeout = shortTimeout
	report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("lost-after"), Verbose: true})
	got := expect(t, report, err, `.metadata.annotations.failed-with-word: got "with <hidden>"`, `token="<hidden>"`,
		"update ConfigMap/spec: .metadata.annotations.failed-with-word")
	if strings.Contains(got, secretData) {
		t.Error("got the data of a Secret")
	}
}

// In these scenarios, the sweep stops before the first run with a fault.
func TestScenariosThatDoNotWork(t *testing.T) {
	t.Parallel()
	idle := toyOf(func(*toy, *corev1.ConfigMap) error { return nil })
	create := []sweep.Step{{Apply: spec("")}}
	for name, test := range map[string]struct {
		scenario sweep.Scenario
		want     string
	}{
		"unmet want": {
			sweep.Scenario{
				Controller: works,
				Steps:      []sweep.Step{{Apply: spec(""), Want: "{apiVersion: v1, kind: Secret, type: tls}"}},
			},
			`error: step 1 does not work even without faults: Secret/*: does not match the want field of step 1: .type is "Opaque"`,
		},
		"nothing to delete": {
			sweep.Scenario{Controller: works, Steps: []sweep.Step{{Delete: "{apiVersion: v1, kind: Secret}"}}},
			"error: step 1: the step cannot be executed: no Secret matches",
		},
		"no writes":          {sweep.Scenario{Controller: idle, Steps: create}, "error: the controller did not write anything"},
		"no run is selected": {sweep.Scenario{Controller: works, Steps: create}, "runs matches the selection"},
		"unknown kind": {
			sweep.Scenario{
				Controller: idle,
				Steps:      []sweep.Step{{Apply: "{apiVersion: a.b/v1, kind: Foo, metadata: {name: a}}"}},
			},
			"add its CRD",
		},
		"controller fails": {
			sweep.Scenario{
				Controller: func(context.Context, *rest.Config) error { return errors.New("no license") },
				Steps:      create,
			},
			"error: the controller failed: no license",
		},
		"another namespace": {
			sweep.Scenario{Steps: create, Controller: toyOf(func(c *toy, _ *corev1.ConfigMap) error {
				_, err := c.kube.CoreV1().Secrets("default").Create(c.ctx, &corev1.Secret{ObjectMeta: named("a")}, metav1.CreateOptions{})
				return err
			})},
			"or set clusterWide",
		},
		"hot loop": {
			sweep.Scenario{Steps: create, Controller: toyOf(func(c *toy, spec *corev1.ConfigMap) error {
				time.Sleep(100 * time.Millisecond)
				return c.annotate(spec, "seen", now())
			})},
			"the controller: never becomes idle; last write: update ConfigMap/spec: .metadata.annotations.seen",
		},
		"invariant": {
			sweep.Scenario{Controller: works, Steps: create, Invariant: func(before, after sweep.Objects) error {
				if before.Get("Secret", "copy") == nil && after.Get("Secret", "copy") != nil && before.Get("ConfigMap", "spec") != nil {
					return errors.New("the Secret comes second")
				}
				return nil
			}},
			"the invariant: the Secret comes second",
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			report, err := sweepRuns(t, test.scenario, "misspelled")
			expect(t, report, err, test.want)
		})
	}
}

func TestSweepFailsWithoutPrograms(t *testing.T) {
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "KUBEBUILDER_ASSETS"} {
		t.Setenv(name, t.TempDir())
	}
	s := sweep.Scenario{Controller: sweep.Program{}.Run, Steps: []sweep.Step{{Apply: spec("")}}}
	report, err := sweep.Run(t.Context(), s, sweep.Options{})
	expect(t, report, err, "error: ", "cmd/controlplane build etcd kube-apiserver")
}
