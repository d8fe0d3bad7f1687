package sweep_test

// Each controller in this file has two variants. One variant has a bug that was seen in a real
// controller. The other variant, called the twin, is correct.

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	batchv1 "k8s.io/api/batch/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

type bug struct {
	controller func(c *toy, isBuggy bool) reconcileFunc
	steps      []sweep.Step
	run, want  string // A run that shows the bug, and a line of its report.
}

var bugs = map[string]bug{
	"restart-only-after-update": {
		restartAfterUpdate, []sweep.Step{
			{Apply: deployment + "\n---\n" + spec("v: '1'"), NoFaults: true},
			{Patch: spec("v: '2'")},
			{Delete: spec(""), NoFaults: true}, // a fault during this step must not make the rollout look late
		},
		"step2-crash-after-update-ConfigMap-copy", "Deployment/web (rollouts): got no rollout in this step",
	},
	"edge-triggered": {
		copyOnEdge, []sweep.Step{{Apply: spec("v: '1'")}, {Patch: spec("v: '2'")}},
		"step2-down", `ConfigMap/copy .data.v: got "1", expected "2"`,
	},
	"delete-handler": {
		cleanUpInHandler, []sweep.Step{{Apply: spec("")}, {Delete: spec("")}},
		"step2-down", "Secret/copy: exists, but is not expected",
	},
	"generate-name": {
		createThenNote,
		[]sweep.Step{{Apply: spec(""), Want: "{apiVersion: v1, kind: ConfigMap, metadata: {annotations: {issued: 'true'}}}"}},
		"step1-crash-after-create-Secret-token", "Secret/token-* (creations): got 2, expected 1",
	},
	"count-in-cache": {
		oneJobAtATime, []sweep.Step{{Apply: spec("a: run")}, {Patch: spec("b: run")}},
		"step1-late-jobs-batch", "Job/b (creations): got 1, expected 0",
	},
	"requeue-with-stale-cache": {
		createOnEachTick, []sweep.Step{{Apply: spec(""), Want: "{apiVersion: v1, kind: Secret}"}},
		"step1-late-after-create-Secret-token", "Secret/token-* (creations): got ",
	},
	"create-or-update": {
		finalizeByCreateOrUpdate, []sweep.Step{{Apply: spec("v: '1'")}, {Delete: spec(""), Gone: spec("")}},
		"step2-catch-up-after-update-ConfigMap-spec", "ConfigMap/spec (creations): got 1, expected 0",
	},
	"sticky-condition": {
		degradeAfterError, []sweep.Step{{Apply: spec("")}},
		"step1-lost-after-create-Secret-copy", `ConfigMap/spec .metadata.annotations.degraded: got "true", expected none`,
	},
	"delete-by-spec": {
		stopPods, []sweep.Step{
			{Apply: spec("pods: '2'"), NoFaults: true},
			{Patch: spec("pods: '1'")},
			{Patch: spec("stopped: 'true'")},
		},
		"step2-down-for-two-steps", "Pod/pod-1: exists, but is not expected",
	},
	"roll-at-first-sight": {
		rollAtFirstSight, []sweep.Step{{Apply: deployment + "\n---\n" + spec("v: '1'")}},
		"step1-restart", "Deployment/web (rollouts): got 2, expected 1",
	},
	"remember-before-write": {
		rememberBeforeWrite, []sweep.Step{{Apply: spec("v: '1'"), NoFaults: true}, {Patch: spec("v: '2'")}},
		"step2-failed-update-ConfigMap-copy", `ConfigMap/copy .data.v: got "1", expected "2"`,
	},
	"failed-read-is-empty": {
		pruneByList, []sweep.Step{{Apply: spec("v: '1'"), NoFaults: true}, {Patch: spec("v: '2'")}},
		"step2-failed-list-configmaps-metadata-name-spec", "Secret/copy (deletions): got 1, expected 0",
	},
}

const deployment = `{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {selector: {matchLabels: {app: web}},
  template: {metadata: {labels: {app: web}}, spec: {containers: [{name: web, image: web}]}}}}`

var podSpec = corev1.PodSpec{
	RestartPolicy: corev1.RestartPolicyNever,
	Containers:    []corev1.Container{{Name: "main", Image: "main"}},
}

// markPods sets an annotation in the Deployment's pod template, which causes a rollout if the value
// is new.
func (c *toy) markPods(mark string) error {
	patch := fmt.Appendf(nil, `{"spec": {"template": {"metadata": {"annotations": {"mark": %q}}}}}`, mark)
	_, err := c.kube.AppsV1().Deployments(c.namespace).Patch(c.ctx, "web", types.MergePatchType, patch, metav1.PatchOptions{})
	return err
}

func now() string { return time.Now().Format(time.RFC3339Nano) }

func restartAfterUpdate(c *toy, isBuggy bool) reconcileFunc {
	return func(spec *corev1.ConfigMap) error {
		hasChanged, err := c.ensureCopy(spec)
		switch {
		case err != nil:
			return err
		case !isBuggy:
			return c.markPods(spec.Data["v"])
		case hasChanged:
			return c.markPods(now())
		}
		return nil
	}
}

func copyOnEdge(c *toy, isBuggy bool) reconcileFunc {
	var previous *corev1.ConfigMap
	return func(spec *corev1.ConfigMap) error {
		_, err := c.configMaps.Get(c.ctx, "copy", metav1.GetOptions{})
		isEdit := previous != nil && !maps.Equal(previous.Data, spec.Data)
		if !isBuggy || isEdit || err != nil {
			if _, err := c.ensureCopy(spec); err != nil {
				return err
			}
		}
		previous = spec
		return nil
	}
}

const finalizer = "example.com/clean-up"

func (c *toy) deleteCopy() error {
	return unless(apierrors.IsNotFound, c.secrets.Delete(c.ctx, "copy", metav1.DeleteOptions{}))
}

// withFinalizer creates the Secret "copy", and deletes it before it calls release.
func (c *toy) withFinalizer(release reconcileFunc) reconcileFunc {
	return func(spec *corev1.ConfigMap) error {
		switch {
		case spec.DeletionTimestamp != nil:
			if err := c.deleteCopy(); err != nil {
				return err
			}
			spec.Finalizers = nil
			return release(spec)
		case len(spec.Finalizers) == 0:
			spec.Finalizers = []string{finalizer}
			return c.update(spec)
		}
		return c.ensureSecret(named("copy"))
	}
}

func cleanUpInHandler(c *toy, isBuggy bool) reconcileFunc {
	if !isBuggy {
		return c.withFinalizer(c.update)
	}
	handler := cache.ResourceEventHandlerFuncs{DeleteFunc: func(any) { _ = c.deleteCopy() }} // a handler cannot retry
	_, _ = c.informers.Core().V1().ConfigMaps().Informer().AddEventHandler(handler)          // cannot fail before the informer starts
	return func(*corev1.ConfigMap) error { return c.ensureSecret(named("copy")) }
}

func createThenNote(c *toy, isBuggy bool) reconcileFunc {
	return func(spec *corev1.ConfigMap) error {
		if spec.Annotations["issued"] != "" {
			return nil
		}
		meta := named("token")
		if isBuggy {
			meta = metav1.ObjectMeta{GenerateName: "token-"}
		}
		if err := c.ensureSecret(meta); err != nil {
			return err
		}
		return c.annotate(spec, "issued", "true")
	}
}

// oneJobAtATime runs a Job for each key of the owner. No Job ever finishes here.
func oneJobAtATime(c *toy, isBuggy bool) reconcileFunc {
	cached, client := c.informers.Batch().V1().Jobs(), c.kube.BatchV1().Jobs(c.namespace)
	c.watch(cached.Informer())
	countRunning := func() (int, error) {
		if isBuggy {
			jobs, err := cached.Lister().List(labels.Everything())
			return len(jobs), err
		}
		jobs, err := client.List(c.ctx, metav1.ListOptions{})
		return len(jobs.Items), err
	}
	return func(spec *corev1.ConfigMap) error {
		if running, err := countRunning(); err != nil || running > 0 {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(spec.Data)) {
			job := &batchv1.Job{
				ObjectMeta: named(name),
				Spec:       batchv1.JobSpec{Template: corev1.PodTemplateSpec{Spec: podSpec}},
			}
			if _, err := client.Create(c.ctx, job, metav1.CreateOptions{}); !apierrors.IsAlreadyExists(err) {
				return err
			}
		}
		return nil
	}
}

// createOnEachTick checks every two seconds whether its cache holds a Secret, and creates one if not.
func createOnEachTick(c *toy, isBuggy bool) reconcileFunc {
	cached := c.informers.Core().V1().Secrets().Lister()
	return func(*corev1.ConfigMap) error {
		defer c.queue.AddAfter("spec", 2*time.Second)
		if secrets, err := cached.List(labels.Everything()); err != nil || len(secrets) > 0 {
			return err
		}
		if isBuggy {
			return c.ensureSecret(metav1.ObjectMeta{GenerateName: "token-"})
		}
		return c.ensureSecret(named("token"))
	}
}

func finalizeByCreateOrUpdate(c *toy, isBuggy bool) reconcileFunc {
	return c.withFinalizer(func(spec *corev1.ConfigMap) error {
		defer c.queue.AddAfter("spec", 500*time.Millisecond) // simulates the event for the deleted child
		if isBuggy && c.cachedSpec() == nil {
			_, err := c.configMaps.Create(c.ctx, &corev1.ConfigMap{ObjectMeta: named("spec")}, metav1.CreateOptions{})
			return err
		}
		return unless(apierrors.IsNotFound, c.update(spec))
	})
}

func degradeAfterError(c *toy, isBuggy bool) reconcileFunc {
	return func(spec *corev1.ConfigMap) error {
		if err := c.ensureSecret(named("copy")); err != nil {
			return c.annotate(spec, "degraded", "true") // the update event triggers the retry
		}
		if isBuggy || spec.Annotations["degraded"] == "" {
			return nil
		}
		spec.Annotations = nil
		return c.update(spec)
	}
}

// stopPods keeps as many pods as the owner specifies, and deletes all pods once the owner is marked
// as stopped.
func stopPods(c *toy, isBuggy bool) reconcileFunc {
	pods := c.kube.CoreV1().Pods(c.namespace)
	return func(spec *corev1.ConfigMap) error {
		const most = 3
		count, _ := strconv.Atoi(spec.Data["pods"]) // the steps always set a number
		for i := range most {
			name, isStopped := fmt.Sprint("pod-", i), spec.Data["stopped"] != ""
			var err error
			switch {
			case !isStopped && i < count:
				_, err = pods.Create(c.ctx, &corev1.Pod{ObjectMeta: named(name), Spec: podSpec}, metav1.CreateOptions{})
			case !isStopped || i < count || !isBuggy:
				err = pods.Delete(c.ctx, name, metav1.DeleteOptions{})
			}
			if err != nil && !apierrors.IsAlreadyExists(err) && !apierrors.IsNotFound(err) {
				return err
			}
		}
		return nil
	}
}

func rollAtFirstSight(c *toy, isBuggy bool) reconcileFunc {
	seen := ""
	return func(spec *corev1.ConfigMap) error {
		if !isBuggy {
			return c.markPods(spec.Data["v"])
		}
		if seen == spec.Data["v"] {
			return nil
		}
		seen = spec.Data["v"]
		return c.markPods(now())
	}
}

// rememberBeforeWrite skips a version that it has handled already. A write whose response is lost
// does not show the bug, because that write has been stored.
func rememberBeforeWrite(c *toy, isBuggy bool) reconcileFunc {
	handled := ""
	return func(spec *corev1.ConfigMap) error {
		if handled == spec.Data["v"] {
			return nil
		}
		_, err := c.ensureCopy(spec)
		if err == nil || isBuggy {
			handled = spec.Data["v"]
		}
		return err
	}
}

// pruneByList deletes the Secret "copy" if a live list shows that its owner is gone.
func pruneByList(c *toy, isBuggy bool) reconcileFunc {
	return func(*corev1.ConfigMap) error {
		owners, err := c.configMaps.List(c.ctx, metav1.ListOptions{FieldSelector: "metadata.name=spec"})
		if err != nil && !isBuggy {
			return err
		}
		if len(owners.Items) == 0 {
			return errors.Join(err, c.deleteCopy())
		}
		return c.ensureSecret(named("copy"))
	}
}
