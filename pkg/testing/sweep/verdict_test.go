package sweep_test

// These tests check that a run passes only if it has tested something, and fails only for a reason.

import (
	"context"
	"errors"
	"os"
	"os/exec"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

func TestControllerThatDoesNotStartAgainFails(t *testing.T) {
	t.Parallel()
	var started sync.Map
	controller := func(ctx context.Context, config *rest.Config) error {
		if _, isRestart := started.LoadOrStore(sweep.Namespace(ctx), true); isRestart {
			return sweep.Program{Command: []string{"sh", "-c", "echo waiting for a lock; sleep 300"}}.Run(ctx, config)
		}
		return works(ctx, config)
	}

	report, err := sweepRuns(t, sweep.Scenario{Controller: controller, Steps: []sweep.Step{{Apply: spec("")}}}, "restart")

	expect(t, report, err, "1 of 1 runs have findings", "the restarted controller: did not list", "waiting for a lock")
}

func TestControllerThatStartsOnlyInPartIsNotTested(t *testing.T) {
	t.Parallel()
	var started sync.Map
	controller := newToy(func(c *toy) reconcileFunc {
		if _, isRestart := started.LoadOrStore(c.namespace, true); !isRestart {
			c.watch(c.informers.Core().V1().Secrets().Informer())
		}
		return func(*corev1.ConfigMap) error { return c.ensureSecret(named("copy")) }
	})

	report, err := sweepRuns(t, sweep.Scenario{Controller: controller, Steps: []sweep.Step{{Apply: spec("")}}}, "restart")

	expect(t, report, err, "started only in part: step1-restart", "not tested: 1.", "error: no fault was tested")
}

// The controller watches Secrets, changes no Secret in step 2, and ignores step 3.
func TestRunsWithoutEffectAreNotTested(t *testing.T) {
	t.Parallel()
	controller := newToy(func(c *toy) reconcileFunc {
		c.watch(c.informers.Core().V1().Secrets().Informer())
		return func(spec *corev1.ConfigMap) error {
			return errors.Join(c.ensureSecret(named("copy")), c.annotate(spec, "v", spec.Data["v"]))
		}
	})
	steps := []sweep.Step{{Apply: spec("v: '1'")}, {Patch: spec("v: '2'")}, {Patch: spec("other: '3'")}}

	report, err := sweepRuns(t, sweep.Scenario{Controller: controller, Steps: steps}, "step[12]-late-secrets|step3-down")

	expect(t, report, err, "stayed idle: step3-down\n", "had no events: step2-late-secrets\n",
		"\n\n0 of 3 runs have findings. Passed: 1, known failures: 0, not tested: 2.\n")
}

// The controller reads the Secret only in the two baseline runs.
func TestSweepWithoutAnInjectedFaultFails(t *testing.T) {
	t.Parallel()
	var starts atomic.Int32
	controller := newToy(func(c *toy) reconcileFunc {
		isBaseline := starts.Add(1) <= 2
		return func(*corev1.ConfigMap) error {
			if isBaseline {
				_, _ = c.secrets.Get(c.ctx, "copy", metav1.GetOptions{}) // only the request matters
			}
			return c.ensureSecret(named("copy"))
		}
	})

	report, err := sweepRuns(t, sweep.Scenario{Controller: controller, Steps: []sweep.Step{{Apply: spec("")}}}, "failed-get")

	expect(t, report, err, "never injected: step1-failed-get-secrets-copy", "not tested: 1.", "error: no fault was tested")
}

// The controller records the resourceVersion of a child. Like a Job that is starting, the child
// changes once more after a pause.
func TestChildThatIsStillStartingIsNotBlamedOnTheRestart(t *testing.T) {
	t.Parallel()
	controller := toyOf(func(c *toy, spec *corev1.ConfigMap) error {
		if _, err := c.ensureCopy(spec); err != nil {
			return err
		}
		child, err := c.configMaps.Get(c.ctx, "copy", metav1.GetOptions{})
		if err != nil {
			return err
		}
		return c.annotate(spec, "child", child.ResourceVersion)
	})
	actor := toyOf(func(c *toy, _ *corev1.ConfigMap) error {
		child, err := c.configMaps.Get(c.ctx, "copy", metav1.GetOptions{})
		if err != nil {
			return err
		}
		time.Sleep(time.Second)
		return c.annotate(child, "started", "true")
	})
	s := sweep.Scenario{
		Controller: controller, Actor: actor, Steps: []sweep.Step{{Apply: spec("")}},
		Ignore: []string{"ConfigMap/copy .metadata.annotations"}, Settle: 4 * time.Second,
	}

	report, err := sweepRuns(t, s, "restart")

	expect(t, report, err, "0 of 1 runs have findings. Passed: 1")
}

func TestKnownFailures(t *testing.T) {
	t.Parallel()
	b := bugs["generate-name"]
	for pattern, want := range map[string][]string{
		"*-create-Secret-token": {
			"Known failures: *-create-Secret-token (2 failed): \"bug 7\"\n", "0 of 3 runs have findings. Passed: 1, known failures: 2",
		},
		b.run:     {"In the run step1-lost-after-create-Secret-token", "1 of 3 runs have findings. Passed: 1, known failures: 1"},
		"step2-*": {`error: knownFailures: "step2-*" matches no run`},
	} {
		t.Run(pattern, func(t *testing.T) {
			t.Parallel()
			s := sweep.Scenario{
				Controller: newToy(func(c *toy) reconcileFunc { return b.controller(c, true) }), Steps: b.steps,
				KnownFailures: []sweep.KnownFailure{{Run: pattern, Reason: "bug 7"}},
			}
			report, err := sweepRuns(t, s, "Secret")
			expect(t, report, err, want...)
		})
	}
}

// This test runs itself in another process, where it sweeps a buggy controller.
func TestGoTestCountsAndJudgesTheSelectedRuns(t *testing.T) {
	t.Parallel()
	b, cp := bugs["generate-name"], plane.ForTest(t)
	if os.Getenv("RUN_SWEEP") != "" {
		controller := newToy(func(c *toy) reconcileFunc { return b.controller(c, true) })
		sweep.Test(t, sweep.Scenario{
			ControlPlane: cp,
			Controller:   controller,
			Steps:        b.steps,
			Timeout:      shortTimeout,
			Baselines:    2,
		})
		return
	}
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run="+t.Name()+"/Secret", "-test.skip=/lost")
	command.Env = append(os.Environ(), "RUN_SWEEP=true")
	output, err := command.CombinedOutput()
	for _, want := range []string{"with 2 faults", "FAIL: " + t.Name() + "/" + b.run, "PASS: " + t.Name() + "/step1-failed-create"} {
		if err == nil || !strings.Contains(string(output), want) {
			t.Errorf("got error %v and the output %q, want a failure and %q", err, output, want)
		}
	}
}
