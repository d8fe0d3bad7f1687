package sweep_test

// These tests check that a report shows all real bugs, shows no false ones, and lists what was not
// compared.

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// The controller misses an edit while it is down, because it only reacts to changes that it sees.
func TestMissedEditsAndWhatIsNotCompared(t *testing.T) {
	t.Parallel()
	controller := newToy(func(c *toy) reconcileFunc {
		previous := ""
		return func(spec *corev1.ConfigMap) error {
			_, err := c.secrets.Get(c.ctx, "copy", metav1.GetOptions{})
			isEdit := previous != "" && previous != spec.Data["bytes"]
			if previous = spec.Data["bytes"]; err == nil && !isEdit {
				return nil
			}
			url := spec.Data["bytes"] + "@db." + c.namespace
			secret := corev1ac.Secret("copy", c.namespace).WithStringData(map[string]string{"url": url}).WithAnnotations(map[string]string{
				"hash":    fmt.Sprintf("%x", sha256.Sum256([]byte(url))),
				"attempt": rand.Text(),
				"bytes":   spec.Data["bytes"],
			})
			_, err = c.secrets.Apply(c.ctx, secret, metav1.ApplyOptions{FieldManager: "toy"})
			return err
		}
	})
	s := sweep.Scenario{
		Controller: controller,
		Steps:      []sweep.Step{{Apply: spec("bytes: '1073741824'")}, {Patch: spec("bytes: '2147483648'")}},
		Ignore:     []string{".metadata.annotations.attempt", "Secret/typo"},
	}

	report, err := sweepRuns(t, s, "^step2-down$")

	got := expect(t, report, err, "Secret/copy .data.url: differs from the expected value",
		"Secret/copy .metadata.annotations.bytes: differs from the expected value")
	const end = `Not compared (-v lists everything):
  fields that vary between the baseline runs: Secret/copy .metadata.annotations.hash
  ignore entries, and how many fields they matched: ".metadata.annotations.attempt" (1), "Secret/typo" (0)

1 of 1 runs have findings. Passed: 0, known failures: 0, not tested: 0.
`
	if !strings.HasSuffix(got, end) {
		t.Errorf("want the report to end with\n%s", end)
	}
}

// After an error, the controller marks its owner, and also leaves an object behind. Which object
// that is depends on the write that has failed.
func TestTwoBugsThatShareAField(t *testing.T) {
	t.Parallel()
	controller := toyOf(func(c *toy, spec *corev1.ConfigMap) error {
		for _, name := range []string{"first", "second"} {
			if err := c.ensureSecret(named(name)); err != nil {
				return errors.Join(c.ensureSecret(named("after-"+name)), c.annotate(spec, "degraded", "true"))
			}
		}
		return nil
	})
	s := sweep.Scenario{Controller: controller, Steps: []sweep.Step{{Apply: spec("")}}}

	report, err := sweepRuns(t, s, "(lost-after|failed)-create")

	expect(t, report, err, "4 of 4 runs have findings", "Cause 2 of 2",
		"Secret/after-first: exists", "In the run step1-lost-after-create-Secret-first:",
		"Secret/after-second: exists", "In the run step1-lost-after-create-Secret-second:")
}

// The controller picks one of two names. The two baseline runs happen to agree, and the next two
// runs, which have a fault in the first and in the second step, pick the other name.
func TestDifferenceBeforeTheFaultIsNondeterminism(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	var namespaces []string
	controller := toyOf(func(c *toy, spec *corev1.ConfigMap) error {
		mu.Lock()
		defer mu.Unlock()
		if !slices.Contains(namespaces, c.namespace) {
			namespaces = append(namespaces, c.namespace)
		}
		name := "worker-a"
		if run := slices.Index(namespaces, c.namespace) + 1; run == 3 || run == 4 {
			name = "worker-b"
		}
		_, err := c.ensureCopy(spec)
		return errors.Join(err, c.ensureSecret(named(name)))
	})
	s := sweep.Scenario{
		Controller: controller,
		Steps:      []sweep.Step{{Apply: spec("v: '1'")}, {Patch: spec("v: '2'")}},
		Parallel:   1,
	}

	report, err := sweepRuns(t, s, "^step(1-down|2-restart)$")

	got := expect(t, report, err, "0 of 2 runs have findings", "Nondeterminism: ", "Secret/worker-b: exists, but is not expected",
		"runs that ended early because of nondeterminism: step1-down\n")
	if strings.Contains(got, "error: ") {
		t.Error("got an error, want none, because the second attempt of step2-restart has tested its fault")
	}
}

// The controller works in the two baseline runs, and never again.
func TestUnmetWantBeforeTheFaultIsAFinding(t *testing.T) {
	t.Parallel()
	var starts atomic.Int32
	controller := newToy(func(c *toy) reconcileFunc {
		if starts.Add(1) > 2 {
			return func(*corev1.ConfigMap) error { return nil }
		}
		return func(*corev1.ConfigMap) error { return c.ensureSecret(named("copy")) }
	})
	steps := []sweep.Step{{Apply: spec(""), Want: "{apiVersion: v1, kind: Secret}"}, {Patch: spec("v: '2'")}}

	report, err := sweepRuns(t, sweep.Scenario{Controller: controller, Steps: steps}, "^step2-down$")

	expect(t, report, err, "1 of 1 runs have findings", "Secret/*: does not match the want field of step 1: the object does not exist")
}

func TestDeletionOfACollectionIsCounted(t *testing.T) {
	t.Parallel()
	controller := toyOf(func(c *toy, _ *corev1.ConfigMap) error {
		if err := c.ensureSecret(named("copy")); err != nil {
			return errors.Join(err, c.secrets.DeleteCollection(c.ctx, metav1.DeleteOptions{}, metav1.ListOptions{}))
		}
		return nil
	})

	report, err := sweepRuns(t, sweep.Scenario{Controller: controller, Steps: []sweep.Step{{Apply: spec("")}}}, "lost-after")

	expect(t, report, err, "Secret/copy (deletions): got 1, expected 0", "delete a collection of secrets")
}

func TestInterruptedSweepReportsTheFinishedRuns(t *testing.T) {
	t.Parallel()
	ctx, interrupt := context.WithCancel(t.Context())
	b := bugs["generate-name"]
	buggy := newToy(func(c *toy) reconcileFunc { return b.controller(c, true) })
	var starts atomic.Int32
	controller := func(runCtx context.Context, config *rest.Config) error {
		if starts.Add(1) == 5 { // There were two baseline runs, and the first run with a fault has started twice.
			interrupt()
		}
		return buggy(runCtx, config)
	}
	s := sweep.Scenario{
		ControlPlane: plane.ForTest(t),
		Controller:   controller,
		Steps:        b.steps,
		Timeout:      shortTimeout,
		Baselines:    2,
		Parallel:     1,
	}

	report, err := sweep.Run(ctx, s, sweep.Options{Only: regexp.MustCompile("Secret")})

	expect(t, report, err, "INCOMPLETE: ", "1 of 1 runs have findings", b.want, "error: context canceled")
}

// The controller keeps the name that the API server has generated for its first Secret, and uses it
// again after a step deletes that Secret.
func TestStepDeletesAChildWithAGeneratedName(t *testing.T) {
	t.Parallel()
	controller := toyOf(func(c *toy, spec *corev1.ConfigMap) error {
		meta := metav1.ObjectMeta{Name: spec.Annotations["child"], Labels: map[string]string{"role": "child"}}
		if meta.Name != "" {
			defer c.queue.AddAfter("spec", shortTimeout/20) // The toy does not watch Secrets.
			// Poll with a GET, because a rejected POST would appear at a random place in the trace.
			if _, err := c.secrets.Get(c.ctx, meta.Name, metav1.GetOptions{}); !apierrors.IsNotFound(err) {
				return err
			}
			return c.ensureSecret(meta)
		}
		meta.GenerateName = "web-"
		secret, err := c.secrets.Create(c.ctx, &corev1.Secret{ObjectMeta: meta}, metav1.CreateOptions{})
		if err != nil {
			return err
		}
		return c.annotate(spec, "child", secret.Name)
	})
	const child = "{apiVersion: v1, kind: Secret, metadata: {labels: {role: child}}}"
	s := sweep.Scenario{
		Controller: controller,
		Steps:      []sweep.Step{{Apply: spec(""), Want: child}, {Delete: child, Want: child}},
	}

	report, err := sweepRuns(t, s, "^step2-crash-after-create-Secret-web$")

	got := expect(t, report, err, "0 of 1 runs have findings", "step 2: delete Secret/web-*\n    create Secret/web-*")
	if strings.Contains(got, "Not compared") {
		t.Error("want everything to be compared")
	}
}

// One step edits two objects. A controller whose watch is late may see the first edit alone, and
// rightly replace its child twice. This controller does so after any failed write.
func TestCountsCanBeIgnoredAlone(t *testing.T) {
	t.Parallel()
	controller := toyOf(func(c *toy, spec *corev1.ConfigMap) error {
		err := c.ensureSecret(named("copy"))
		if err != nil && !apierrors.IsAlreadyExists(err) {
			return errors.Join(c.deleteCopy(), c.annotate(spec, "replaced", "true"))
		}
		return err
	})
	s := sweep.Scenario{
		Controller: controller,
		Steps:      []sweep.Step{{Apply: spec("")}},
		Ignore:     []string{"Secret/copy (*)"},
	}

	report, err := sweepRuns(t, s, "lost-after")

	if got := expect(t, report, err, "annotations.replaced: got", `"Secret/copy (*)" (2)`); strings.Contains(got, "(creations):") {
		t.Error("got a finding about the creations, want it ignored")
	}
}

func TestPortsAreTheSameWithinARun(t *testing.T) {
	t.Parallel()
	annotateWithPort := func(key string) sweep.RunFunc {
		return toyOf(func(c *toy, spec *corev1.ConfigMap) error {
			return c.annotate(spec, key, sweep.Expand(c.ctx, "$PORT1"))
		})
	}
	s := sweep.Scenario{
		Controller: annotateWithPort("controller"),
		Actor:      annotateWithPort("actor"),
		Steps: []sweep.Step{{
			Apply: spec("url: 'http://127.0.0.1:$PORT1'"),
			Want:  "{apiVersion: v1, kind: ConfigMap, metadata: {annotations: {controller: '$PORT1', actor: '$PORT1'}}}",
		}},
	}

	report, err := sweepRuns(t, s, "restart")

	got := expect(t, report, err, "0 of 1 runs have findings")
	if strings.Contains(got, "Not compared") {
		t.Error("want everything to be compared")
	}
}
