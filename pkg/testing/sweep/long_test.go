//go:build long

package sweep_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	appsv1ac "k8s.io/client-go/applyconfigurations/apps/v1"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	metav1ac "k8s.io/client-go/applyconfigurations/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// The bugs are tested one at a time, because each sweep already executes many runs in parallel.
func TestAllBugsAndTwins(t *testing.T) {
	for name, b := range bugs {
		if name != "generate-name" { // covered by TestBugAndTwin
			t.Run(name, func(t *testing.T) { testPair(t, b) })
		}
	}
}

// A controller that is down can legitimately skip a version. It then has fewer revisions, and they
// differ from the baseline.
func TestSkippedStepIsNoFinding(t *testing.T) {
	keepsRevisions := newToy(func(c *toy) reconcileFunc {
		return func(spec *corev1.ConfigMap) error {
			version := spec.Data["v"]
			if spec.Annotations["current"] == version {
				return nil
			}
			if err := c.ensureSecret(named("version-" + version)); err != nil {
				return err
			}
			spec.Labels = map[string]string{"previous": spec.Annotations["current"]}
			return c.annotate(spec, "current", version)
		}
	})
	var steps []sweep.Step
	for version := range 4 {
		steps = append(steps, sweep.Step{Apply: spec(fmt.Sprintf("v: '%d'", version))})
	}
	sweep.Test(t, sweep.Scenario{ControlPlane: plane.ForTest(t), Controller: keepsRevisions, Steps: steps})
}

// mutant returns a controller that writes the correct children, until one of its writes has failed.
func mutant(m mutation) sweep.RunFunc {
	return func(ctx context.Context, config *rest.Config) error {
		client := dynamic.NewForConfigOrDie(config)
		random := rand.Text()
		active := mutation{}
		return toyOf(func(c *toy, _ *corev1.ConfigMap) error {
			objects, err := active.render(c.namespace, random)
			for _, o := range objects {
				resource, _ := meta.UnsafeGuessKindToResource(o.GroupVersionKind())
				options := metav1.ApplyOptions{FieldManager: "toy"}
				if _, err := client.Resource(resource).Namespace(c.namespace).Apply(ctx, o.GetName(), o, options); err != nil {
					active = m
					return err
				}
			}
			return err
		})(ctx, config)
	}
}

func TestMutantsOnAControlPlane(t *testing.T) {
	for name, m := range mutations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := sweep.Scenario{
				ControlPlane: plane.ForTest(t), Controller: mutant(m), Steps: []sweep.Step{{Apply: spec("")}},
				Timeout: 4 * time.Second, Baselines: 2,
			}
			options := sweep.Options{Only: regexp.MustCompile("^step1-failed-create-Deployment-web$"), Verbose: true}

			report, err := sweep.Run(t.Context(), s, options)

			if m.isRandom {
				expect(t, report, err, "0 of 1 runs have findings", "\n    "+m.field+"\n")
			} else {
				expect(t, report, err, "1 of 1 runs have findings", "\n  "+m.field)
			}
		})
	}
}

func TestUpgradesThatGoWrong(t *testing.T) {
	previous, remaining := widgetCRD(t, "v1", "size"), sweep.Step{Patch: widget("size: 2")}
	for name, test := range map[string]struct {
		crds []string
		next sweep.RunFunc
		step sweep.Step
		want string
	}{
		"the stored version is removed": {
			crds: widgetCRD(t, "v2", "size"),
			next: version(1, false),
			step: remaining,
			want: `the API server: rejects `,
		},
		"a field is renamed": {
			crds: widgetCRD(t, "v1", "count"),
			next: version(1, false),
			step: remaining,
			want: `the API server: rejects step 2: patch Widget/a: `,
		},
		"the new version exits": {
			crds: previous,
			next: func(context.Context, *rest.Config) error { return errors.New("unknown flag") },
			step: remaining,
			want: "the new version: failed: unknown flag",
		},
		"the new version never connects": {
			crds: previous,
			next: sweep.Program{Command: []string{"sleep", "300"}}.Run,
			step: remaining,
			want: "the new version: did not list or watch anything",
		},
		"every reconcile fails, and only a deletion follows": {
			crds: previous, next: newToy(func(c *toy) reconcileFunc {
				err := c.ensureSecret(named("written-at-startup"))
				return func(*corev1.ConfigMap) error { return errors.Join(err, errors.New("recovered from a panic")) }
			}),
			step: sweep.Step{Delete: spec(""), Gone: spec("")}, want: "add an edit after the upgrade",
		},
		"the new version ignores an edit": {
			crds: previous, next: toyOf(func(*toy, *corev1.ConfigMap) error { return nil }), step: editSpec,
			want: `ConfigMap/copy: does not match the want field of step 2: .data.v is "1"`,
		},
	} {
		t.Run(name, func(t *testing.T) {
			needFullControlPlane(t)
			s := sweep.Scenario{
				Controller: test.next,
				CRDs:       test.crds,
				Steps:      []sweep.Step{createAll, test.step},
				Timeout:    shortTimeout,
				Upgrade:    &sweep.Upgrade{Previous: version(1, false), CRDs: previous, AfterStep: 1},
			}

			report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("upgrade")})

			expect(t, report, err, "1 of 1 runs have findings", test.want)
		})
	}
}

// The new version changes 17 arguments, three images and a label. Both versions write their
// Deployment outside the namespace of the run.
func TestReportOfALargeUpgrade(t *testing.T) {
	needFullControlPlane(t)
	operator := func(version int) sweep.RunFunc {
		return toyOf(func(c *toy, spec *corev1.ConfigMap) error {
			klog.FromContext(c.ctx).Info("Reconciling")
			pod, labels := corev1ac.PodSpec(), map[string]string{"app": "web"}
			for _, name := range []string{"a", "b", "c"} {
				pod.WithContainers(corev1ac.Container().WithName(name).WithImage(fmt.Sprint(name, ":", version)))
			}
			for i := range 17 {
				pod.Containers[0].WithArgs(fmt.Sprint("--flag", (i+version)%17))
			}
			desired := appsv1ac.Deployment("web", "default").WithLabels(map[string]string{"harmless": fmt.Sprint(version)}).
				WithSpec(appsv1ac.DeploymentSpec().WithSelector(metav1ac.LabelSelector().WithMatchLabels(labels)).
					WithTemplate(corev1ac.PodTemplateSpec().WithLabels(labels).WithSpec(pod)))
			_, applyErr := c.kube.AppsV1().Deployments("default").Apply(c.ctx, desired, metav1.ApplyOptions{FieldManager: "toy"})
			_, copyErr := c.ensureCopy(spec)
			return errors.Join(applyErr, copyErr)
		})
	}
	s := sweep.Scenario{
		Controller: operator(2), Steps: []sweep.Step{{Apply: spec("v: '1'")}, editSpec}, Timeout: shortTimeout,
		Upgrade: &sweep.Upgrade{Previous: operator(1), AfterStep: 1},
	}

	report, err := sweep.Run(t.Context(), s, sweep.Options{Only: regexp.MustCompile("upgrade")})

	got := expect(t, report, err, `from "a:1" to "a:2"`, `from "b:1" to "b:2"`, `from "c:1" to "c:2"`, "args[16]")
	if lines := strings.Count(got, "\n"); lines > 40 || strings.Contains(got, "Reconciling") || strings.Contains(got, "harmless") {
		t.Errorf("got %d lines, want at most 40, without the log and the harmless change", lines)
	}
}
