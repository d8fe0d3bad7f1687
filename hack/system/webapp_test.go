package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

func TestConvergesAndThenWritesNothing(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	f.expectWrites("PATCH webapps/web 200", "PATCH deployments/web 201", "PATCH services/web 201", "PUT webapps/web/status 200")
	f.rollOut()
	f.waitForCondition("Ready", "True Available")
	f.waitForCondition("Progressing", "False Available")
	f.waitForCondition("Degraded", "False AsExpected")
	f.waitForCondition("DependenciesReady", "True DependenciesFound")
	f.expectWrites("PUT webapps/web/status 200")
	before := f.getApp()
	f.check("status.replicas", equal(before.Status.Replicas, 2))
	f.check("status.selector", equal(before.Status.Selector, "platform.tejo.dev/webapp=web"))

	f.expectWrites() // which reconciles the WebApp again
	f.restartControllers()
	f.expectWrites()
	f.check("the resourceVersion after a restart", equal(f.getApp().ResourceVersion, before.ResourceVersion))
	f.check("reads after a restart", equal(f.requests.takeReads(), 0))
	f.createService("db", 80) // of no WebApp
	f.expectWrites()
	for _, o := range f.controllers.apps.Queue.Recent() {
		f.check("the reconciled name", equal(o.Key.Name, "web"))
	}
}

func TestConfigMap(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	maps := f.configMaps()
	settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings"}, Data: map[string]string{"a": "1"}}
	create := func() {
		t.Helper()
		_, err := maps.Create(t.Context(), settings, metav1.CreateOptions{})
		f.must(err)
		f.waitForCondition("DependenciesReady", "True DependenciesFound")
	}
	f.createApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "settings" })
	f.waitForCondition("DependenciesReady", "False ConfigMapMissing")
	f.waitForCondition("Ready", "False ConfigMapMissing")
	f.settle()
	for _, e := range f.controllers.apps.Queue.Entries() {
		if e.State == controller.Delayed || e.Last.ConsecutiveFailures > 0 {
			t.Errorf("got the queue entry %+v, want neither an error nor a requeue for a missing ConfigMap", e)
		}
	}
	create()
	first := f.waitForDeployment("there", exists)
	if from := first.Spec.Template.Spec.Containers[0].EnvFrom; len(from) != 1 || from[0].ConfigMapRef.Name != "settings" {
		t.Errorf("got envFrom %+v, want only the ConfigMap settings", from)
	}
	f.settle()

	settings.Labels = map[string]string{"same": "content"}
	_, err := maps.Update(t.Context(), settings, metav1.UpdateOptions{})
	f.must(err)
	f.expectWrites()
	f.must(maps.Delete(t.Context(), "settings", metav1.DeleteOptions{}))
	f.waitForCondition("DependenciesReady", "False ConfigMapMissing")
	samePods := func(d *appsv1.Deployment) bool { return toJSON(d.Spec.Template) == toJSON(first.Spec.Template) }
	f.patchApp(`{"replicas": 0, "image": "web:2"}`)
	f.waitForCondition("Ready", "False ConfigMapMissing")
	f.waitForDeployment("only scaled", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 0 && samePods(d) })
	f.patchApp(`{"replicas": 4, "image": "web:1"}`)
	create()
	f.waitForDeployment("scaled, with the same pods", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 4 && samePods(d) })

	settings.Data["a"] = "2"
	_, err = maps.Update(t.Context(), settings, metav1.UpdateOptions{})
	f.must(err)
	f.waitForDeployment("other pods", func(d *appsv1.Deployment) bool { return !samePods(d) })
}

func TestDriftIsReverted(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	f.patchDeployment(types.StrategicMergePatchType, `{
		"metadata": {"labels": {"team": "shop"}},
		"spec": {"template": {"spec": {"containers": [
			{"name": "app", "image": "evil:1", "imagePullPolicy": "Never"},
			{"name": "sidecar", "image": "proxy"}]}}}}`)
	d := f.waitForDeployment("our image with the other writer's pull policy", func(d *appsv1.Deployment) bool {
		return slices.ContainsFunc(d.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
			return c.Image == "web:1" && c.ImagePullPolicy == "Never"
		})
	})
	f.check("the other writer's label", equal(d.Labels["team"], "shop"))
	f.check("containers, with the other writer's", equal(len(d.Spec.Template.Spec.Containers), 2))
	f.settle()
	f.patchDeployment(types.StrategicMergePatchType, `{"metadata":{"labels":{"team":"other"}}}`)
	f.expectWrites()

	services := f.services()
	f.patchService(types.MergePatchType, `{"spec":{"selector":{"x":"y"}}}`)
	poll.Eventually(t, "our selector and no other", func() error {
		s, err := services.Get(t.Context(), "web", metav1.GetOptions{})
		f.must(err)
		return equal(toJSON(s.Spec.Selector), `{"platform.tejo.dev/webapp":"web"}`)
	})
	f.must(f.deployments().Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}))
	f.must(services.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitForDeployment("a new one", func(next *appsv1.Deployment) bool { return next.UID != d.UID })
	poll.Eventually(t, "a new Service", func() error {
		_, err := services.Get(t.Context(), "web", metav1.GetOptions{})
		return err
	})
}

func TestReplicasBelongToWhoeverSetsThem(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp(func(s *v1alpha1.WebAppSpec) { s.Replicas = new(int32(5)) })
	expectDeployment := func(n int32, image string) {
		t.Helper()
		f.waitForCondition("Ready", "False RollingOut")
		f.settle()
		f.waitForDeployment(fmt.Sprint(n, " of ", image), func(d *appsv1.Deployment) bool {
			return *d.Spec.Replicas == n && d.Spec.Template.Spec.Containers[0].Image == image
		})
	}
	expectDeployment(5, "web:1")
	f.patchApp(`{"replicas": null}`)
	expectDeployment(5, "web:1")
	f.patchApp(`{"image": "web:2"}`)
	expectDeployment(5, "web:2")
	scale, err := f.deployments().GetScale(t.Context(), "web", metav1.GetOptions{})
	f.must(err)
	scale.Spec.Replicas = 7
	_, err = f.deployments().UpdateScale(t.Context(), "web", scale, metav1.UpdateOptions{FieldManager: "autoscaler"})
	f.must(err)
	expectDeployment(7, "web:2")
	f.patchApp(`{"image": "web:3"}`)
	expectDeployment(7, "web:3")
	f.patchApp(`{"replicas": 2}`)
	expectDeployment(2, "web:3")

	// Duplicate list keys, which a Deployment allows, must not hide who owns the replicas.
	f.patchApp(`{"replicas": null}`)
	twice := `[{"op": "add", "path": "/spec/template/spec/containers/0/env", "value": [{"name": "A"}, {"name": "A"}]}]`
	f.patchDeployment(types.JSONPatchType, twice)
	f.patchApp(`{"image": "web:4"}`)
	expectDeployment(2, "web:4")
}

// newDeployment returns a Deployment that has nothing to do with a WebApp.
func newDeployment(name string) *appsv1.Deployment {
	labels := map[string]string{"app": "legacy"}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "legacy:1"}}},
			},
		},
	}
}

func TestForeignChildIsNotAdopted(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	deployments := f.deployments()
	owner := metav1.OwnerReference{APIVersion: "x/v1", Kind: "Shop", Name: "old", UID: "1-2", Controller: new(true)}
	legacy := newDeployment("web")
	legacy.OwnerReferences = []metav1.OwnerReference{owner}
	legacy, err := deployments.Create(t.Context(), legacy, metav1.CreateOptions{})
	f.must(err)
	untouched := func(d *appsv1.Deployment) bool { return d.ResourceVersion == legacy.ResourceVersion }
	f.createApp()
	f.check("the message", contains(f.waitForCondition("Degraded", "True AlreadyExists"), "controlled by Shop old"))
	f.settle()
	f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitUntilAppIsGone()
	f.waitForDeployment("untouched", untouched)
	f.createApp()
	f.waitForCondition("Ready", "False AlreadyExists")
	f.waitForDeployment("untouched", untouched)
	f.must(deployments.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitForCondition("Degraded", "False AsExpected")
	f.waitForDeployment("ours", hasImage("web:1"))
}

// startDrain rolls out the WebApp, deletes it and waits until it is scaled down, with its pods still there.
func (f *fixture) startDrain() {
	f.Helper()
	f.waitForCondition("Ready", "False RollingOut")
	f.rollOut()
	f.waitForCondition("Ready", "True Available")
	f.settle()
	f.must(f.apps.Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.waitForCondition("Progressing", "True Draining")
	f.expectWrites("PATCH deployments/web 200", "PUT webapps/web/status 200")
}

func drainForAnHour(s *v1alpha1.WebAppSpec) { s.DrainTimeout = &metav1.Duration{Duration: time.Hour} }

func TestDrainEndsWhenThePodsAreGone(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp(drainForAnHour)
	f.startDrain()
	f.rollOut()
	f.waitUntilAppIsGone()
	f.waitForDeployment("no replicas", hasReplicas(0))

	// No garbage collector runs here, so the next WebApp of that name finds the children of this one.
	f.createApp()
	f.check("the message", contains(f.waitForCondition("Ready", "False ReconcileError"), "belongs to an earlier WebApp"))
	f.must(f.deployments().Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.must(f.services().Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitForCondition("Ready", "False RollingOut")
}

func TestDrainEndsAfterTheTimeout(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp(drainForAnHour)
	f.startDrain()

	// The timeout is shortened only now, so that the steps above may take any time.
	deleted := f.getApp().DeletionTimestamp.Time
	timeout := time.Since(deleted).Truncate(time.Second) + 3*time.Second
	f.patchApp(fmt.Sprintf(`{"drainTimeout": %q}`, timeout))
	f.waitUntilAppIsGone()
	if took := time.Since(deleted); took < timeout {
		t.Errorf("the WebApp is gone after %s, want at least %s because pods are left", took, timeout)
	}
	f.waitForDeployment("no replicas", hasReplicas(0))
}

func TestOrphansAreNotDrained(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}))
	poll.Eventually(t, "our finalizer to be gone", func() error { return equal(toJSON(f.getApp().Finalizers), `["orphan"]`) })
	f.waitForDeployment("untouched", hasReplicas(2))
}

const removeOwners = `{"metadata": {"ownerReferences": null}}`

// A WebApp does not adopt a child that it has lost, since it may be about to be deleted. The next one of that name does.
func TestOrphansAreAdopted(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	left := f.patchDeployment(types.MergePatchType, removeOwners) // as the garbage collector does
	f.patchService(types.MergePatchType, removeOwners)
	f.waitForCondition("Degraded", "True AlreadyExists")
	f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitUntilAppIsGone()

	f.createApp(func(s *v1alpha1.WebAppSpec) { s.Replicas = nil })
	f.waitForCondition("Ready", "False RollingOut")
	f.waitForDeployment("adopted", func(d *appsv1.Deployment) bool {
		return d.UID == left.UID && *d.Spec.Replicas == 2 && metav1.IsControlledBy(d, f.getApp())
	})
}

// A user may release the Deployment from the WebApp before the cache knows.
func TestReleasedDeploymentIsNotDrained(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	f.settle()
	release := sync.OnceFunc(func() {
		_, err := f.deployments().Patch(t.Context(), "web", types.MergePatchType, []byte(removeOwners), metav1.PatchOptions{})
		f.check("release the Deployment", err)
	})
	f.setFault(func(r *http.Request) error {
		if isPatchOf(r, "deployments/web") {
			release()
		}
		return nil
	})
	f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitUntilAppIsGone()
	f.waitForDeployment("untouched", hasReplicas(2))
}

func TestDrainFails(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	f.setFault(func(r *http.Request) error {
		if isPatchOf(r, "deployments/web") {
			return errors.New("at least one replica is required")
		}
		return nil
	})
	f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.check("the message", contains(f.waitForCondition("Ready", "False ReconcileError"), "at least one replica is required"))
	f.setFault(nil)
	f.waitForCondition("Ready", "False Draining")
}

// Each attempt fails with another message, which is written to the status. That must not enqueue the WebApp, which has
// to back off.
func TestErrorsBackOff(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	f.restartControllers() // so that no event from the creation causes an attempt
	f.settle()

	const enough = 6
	attempts := make(chan time.Time, enough)
	var count atomic.Int32
	f.setFault(func(r *http.Request) error {
		if !isPatchOf(r, "services/web") {
			return nil
		}
		n := count.Add(1)
		if n <= enough {
			attempts <- time.Now()
		}
		return fmt.Errorf("request %d has failed", n)
	})
	f.must(f.services().Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitForCondition("Ready", "False ReconcileError")
	poll.Eventually(t, "the attempts", func() error { return equal(len(attempts), enough) })
	f.setFault(nil)
	f.waitForCondition("Ready", "False RollingOut")

	first := <-attempts
	var took time.Duration
	for range enough - 1 {
		took = (<-attempts).Sub(first)
	}
	// The five delays double from 100 ms, and jitter shortens each by up to half.
	if want := 1500 * time.Millisecond; took < want {
		t.Errorf("%d attempts took %s, want at least %s", enough, took, want)
	}
}

func TestUndecodableWebApp(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	client := f.untypedApps()
	waitForReport := func() (message string) {
		t.Helper()
		var status v1alpha1.WebAppStatus
		poll.Eventually(t, "the WebApp's condition Ready", func() error {
			app, err := client.Get(t.Context(), "web", metav1.GetOptions{})
			f.must(err)
			status = v1alpha1.WebAppStatus{}
			f.must(json.Unmarshal([]byte(toJSON(app.Object["status"])), &status))
			message, err = matchCondition(status.Conditions, "Ready", "False Undecodable", status.ObservedGeneration, app.GetGeneration())
			return err
		})
		if !meta.IsStatusConditionTrue(status.Conditions, "Stalled") || len(status.Conditions) != 5 {
			t.Errorf("got the conditions %+v, want 5 of them and Stalled True", status.Conditions)
		}
		return message
	}

	// One that has never been decoded.
	f.createApp()
	f.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`)
	f.startControllers()
	message := waitForReport()
	t.Log(message)
	f.expectOneStatusPatch("webapps/web")
	f.restartControllers()
	f.expectWrites()

	_, command, _ := strings.Cut(message, "To fix it: ")
	_, patch, _ := strings.Cut(command, "-p '")
	patch = strings.Replace(strings.TrimSuffix(patch, "'"), "<value>", "20s", 1)
	_, err := f.apps.Patch(t.Context(), "web", types.JSONPatchType, []byte(patch), metav1.PatchOptions{})
	f.must(err)
	f.rollOut()
	f.waitForCondition("Ready", "True Available")

	// One that turns bad: with a new image, which is not rolled out.
	f.settle()
	f.stopControllers()
	f.patchApp(`{"image": "web:2"}`)
	f.corrupt(`"drainTimeout":"20s"`, `"drainTimeout":"2"`)
	f.startControllers()
	waitForReport()
	f.expectOneStatusPatch("webapps/web")
	f.must(f.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.waitForDeployment("no replicas, and the old image", func(d *appsv1.Deployment) bool {
		return *d.Spec.Replicas == 0 && d.Spec.Template.Spec.Containers[0].Image == "web:1"
	})
	f.rollOut()
	poll.Eventually(t, "the WebApp to be gone", func() error { return notFound(client.Get(t.Context(), "web", metav1.GetOptions{})) })
}
