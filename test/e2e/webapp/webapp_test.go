package webapp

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
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func patchService(f *e2e.Fixture, patchType types.PatchType, patch string) {
	f.Helper()
	_, err := f.Services().Patch(f.Context(), "web", patchType, []byte(patch), metav1.PatchOptions{})
	f.Must(err)
}

func TestConfigMap(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	maps := f.ConfigMaps()
	settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings"}, Data: map[string]string{"a": "1"}}
	create := func() {
		t.Helper()
		_, err := maps.Create(t.Context(), settings, metav1.CreateOptions{})
		f.Must(err)
		f.WaitForCondition("DependenciesReady", "True DependenciesFound")
	}
	f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "settings" })
	f.WaitForCondition("DependenciesReady", "False ConfigMapMissing")
	f.WaitForCondition("Ready", "False ConfigMapMissing")
	f.Settle()
	for _, e := range f.Controllers.Apps.Queue.Entries() {
		if e.State == controller.StateDelayed || e.Last.ConsecutiveFailures > 0 {
			t.Errorf("got the queue entry %+v, want neither an error nor a requeue for a missing ConfigMap", e)
		}
	}
	create()
	first := f.WaitForDeployment("there", e2e.Exists)
	if from := first.Spec.Template.Spec.Containers[0].EnvFrom; len(from) != 1 || from[0].ConfigMapRef.Name != "settings" {
		t.Errorf("got envFrom %+v, want only the ConfigMap settings", from)
	}
	f.Settle()

	settings.Labels = map[string]string{"same": "content"}
	_, err := maps.Update(t.Context(), settings, metav1.UpdateOptions{})
	f.Must(err)
	f.ExpectWrites()
	f.Must(maps.Delete(t.Context(), "settings", metav1.DeleteOptions{}))
	f.WaitForCondition("DependenciesReady", "False ConfigMapMissing")
	samePods := func(d *appsv1.Deployment) bool { return e2e.ToJSON(d.Spec.Template) == e2e.ToJSON(first.Spec.Template) }
	f.PatchApp(`{"replicas": 0, "image": "web:2"}`)
	f.WaitForCondition("Ready", "False ConfigMapMissing")
	f.WaitForDeployment("only scaled", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 0 && samePods(d) })
	f.PatchApp(`{"replicas": 4, "image": "web:1"}`)
	create()
	f.WaitForDeployment("scaled, with the same pods", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 4 && samePods(d) })

	settings.Data["a"] = "2"
	_, err = maps.Update(t.Context(), settings, metav1.UpdateOptions{})
	f.Must(err)
	f.WaitForDeployment("other pods", func(d *appsv1.Deployment) bool { return !samePods(d) })
}

func TestDriftIsReverted(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	f.PatchDeployment(types.StrategicMergePatchType, `{
		"metadata": {"labels": {"team": "shop"}},
		"spec": {"template": {"spec": {"containers": [
			{"name": "app", "image": "evil:1", "imagePullPolicy": "Never"},
			{"name": "sidecar", "image": "proxy"}]}}}}`)
	d := f.WaitForDeployment("our image with the other writer's pull policy", func(d *appsv1.Deployment) bool {
		return slices.ContainsFunc(d.Spec.Template.Spec.Containers, func(c corev1.Container) bool {
			return c.Image == "web:1" && c.ImagePullPolicy == "Never"
		})
	})
	f.Check("the other writer's label", e2e.Equal(d.Labels["team"], "shop"))
	f.Check("containers, with the other writer's", e2e.Equal(len(d.Spec.Template.Spec.Containers), 2))
	f.Settle()
	f.PatchDeployment(types.StrategicMergePatchType, `{"metadata":{"labels":{"team":"other"}}}`)
	f.ExpectWrites()

	services := f.Services()
	patchService(f, types.MergePatchType, `{"spec":{"selector":{"x":"y"}}}`)
	poll.Eventually(t, "our selector and no other", func() error {
		s, err := services.Get(t.Context(), "web", metav1.GetOptions{})
		f.Must(err)
		return e2e.Equal(e2e.ToJSON(s.Spec.Selector), `{"platform.tejo.dev/webapp":"web"}`)
	})
	f.Must(f.Deployments().Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground)}))
	f.Must(services.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForDeployment("a new one", func(next *appsv1.Deployment) bool { return next.UID != d.UID })
	poll.Eventually(t, "a new Service", func() error {
		_, err := services.Get(t.Context(), "web", metav1.GetOptions{})
		return err
	})
}

func TestReplicasBelongToWhoeverSetsThem(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.Replicas = new(int32(5)) })
	expectDeployment := func(n int32, image string) {
		t.Helper()
		f.WaitForCondition("Ready", "False RollingOut")
		f.Settle()
		f.WaitForDeployment(fmt.Sprint(n, " of ", image), func(d *appsv1.Deployment) bool {
			return *d.Spec.Replicas == n && d.Spec.Template.Spec.Containers[0].Image == image
		})
	}
	expectDeployment(5, "web:1")
	f.PatchApp(`{"replicas": null}`)
	expectDeployment(5, "web:1")
	f.PatchApp(`{"image": "web:2"}`)
	expectDeployment(5, "web:2")
	scale, err := f.Deployments().GetScale(t.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	scale.Spec.Replicas = 7
	_, err = f.Deployments().UpdateScale(t.Context(), "web", scale, metav1.UpdateOptions{FieldManager: "autoscaler"})
	f.Must(err)
	expectDeployment(7, "web:2")
	f.PatchApp(`{"image": "web:3"}`)
	expectDeployment(7, "web:3")
	f.PatchApp(`{"replicas": 2}`)
	expectDeployment(2, "web:3")

	// Duplicate list keys, which a Deployment allows, must not hide who owns the replicas.
	f.PatchApp(`{"replicas": null}`)
	twice := `[{"op": "add", "path": "/spec/template/spec/containers/0/env", "value": [{"name": "A"}, {"name": "A"}]}]`
	f.PatchDeployment(types.JSONPatchType, twice)
	f.PatchApp(`{"image": "web:4"}`)
	expectDeployment(2, "web:4")
}

func TestForeignChildIsNotAdopted(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	deployments := f.Deployments()
	owner := metav1.OwnerReference{APIVersion: "x/v1", Kind: "Shop", Name: "old", UID: "1-2", Controller: new(true)}
	legacy := e2e.NewDeployment("web")
	legacy.OwnerReferences = []metav1.OwnerReference{owner}
	legacy, err := deployments.Create(t.Context(), legacy, metav1.CreateOptions{})
	f.Must(err)
	untouched := func(d *appsv1.Deployment) bool { return d.ResourceVersion == legacy.ResourceVersion }
	f.CreateApp()
	f.Check("the message", e2e.Contains(f.WaitForCondition("Degraded", "True AlreadyExists"), "controlled by Shop old"))
	f.Settle()
	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitUntilAppIsGone()
	f.WaitForDeployment("untouched", untouched)
	f.CreateApp()
	f.WaitForCondition("Ready", "False AlreadyExists")
	f.WaitForDeployment("untouched", untouched)
	f.Must(deployments.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForCondition("Degraded", "False AsExpected")
	f.WaitForDeployment("ours", e2e.HasImage("web:1"))
}

// startDrain rolls out the WebApp, deletes it and waits until it is scaled down, with its pods still there.
func startDrain(f *e2e.Fixture) {
	f.Helper()
	f.WaitForCondition("Ready", "False RollingOut")
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	f.Settle()
	f.Must(f.WebApps.Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForCondition("Progressing", "True Draining")
	f.ExpectWrites("PATCH deployments/web 200", "PUT webapps/web/status 200")
}

func TestFinalizerFollowsTheDrainTimeout(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	const drain = `["platform.tejo.dev/drain"]`
	for _, step := range []settingsStep{
		{`{}`, "null"},
		{`{"drainTimeout": "1m"}`, drain},
		{`{"drainTimeout": "0s"}`, "null"},
		{`{"drainTimeout": "1h"}`, drain},
		{`{"drainTimeout": null, "image": "web:2"}`, "null"},
	} {
		f.PatchApp(step.patch)
		f.WaitForCondition("Ready", "False RollingOut") // for the new generation
		f.Check("the finalizers after "+step.patch, e2e.Equal(e2e.ToJSON(f.GetApp().Finalizers), step.want))
	}
	f.WaitForDeployment("the image from the last step", e2e.HasImage("web:2"))
}

// Earlier versions of the CRD had a default, which the API server has stored in each WebApp.
func TestStoredDefaultOfTheDrainTimeoutIsKept(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
	current := e2e.ReadFile(t, "../../../manifests/crd/platform.tejo.dev_webapps.yaml")
	const field = "\n              drainTimeout:\n"
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(strings.Replace(current, field, field+"                default: 30s\n", 1))))
	f.ApplyWebApp("web", "", "")
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(current)))
	poll.Eventually(t, "the API server to drop the default", func() error {
		probe := &v1alpha1.WebApp{
			ObjectMeta: metav1.ObjectMeta{Name: "probe"},
			Spec:       v1alpha1.WebAppSpec{Image: "web:1"},
		}
		probe, err := f.WebApps.Create(t.Context(), probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return errors.Join(err, e2e.Equal(probe.Spec.DrainTimeout, nil))
	})

	f.ApplyWebApp("web", "", "replicas: 2")

	f.Check("the drainTimeout", e2e.Equal(e2e.ToJSON(f.GetApp().Spec.DrainTimeout), `"30s"`))
}

func TestDrainEndsWhenThePodsAreGone(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp(e2e.DrainForAnHour)
	startDrain(f)
	f.RollOut()
	f.WaitUntilAppIsGone()
	f.WaitForDeployment("no replicas", e2e.HasReplicas(0))

	// No garbage collector runs here, so a new WebApp with the same name finds the children of the
	// deleted WebApp.
	f.CreateApp()
	f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False ReconcileError"), "belongs to an earlier WebApp"))
	f.Must(f.Deployments().Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.Must(f.Services().Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForCondition("Ready", "False RollingOut")
}

func TestDrainEndsAfterTheTimeout(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp(e2e.DrainForAnHour)
	startDrain(f)

	// The timeout is shortened only now, so that the steps above may take any time.
	deleted := f.GetApp().DeletionTimestamp.Time
	timeout := time.Since(deleted).Truncate(time.Second) + 3*time.Second
	f.PatchApp(fmt.Sprintf(`{"drainTimeout": %q}`, timeout))
	f.WaitUntilAppIsGone()
	if took := time.Since(deleted); took < timeout {
		t.Errorf("the WebApp is gone after %s, want at least %s because pods are left", took, timeout)
	}
	f.WaitForDeployment("no replicas", e2e.HasReplicas(0))
}

func TestOrphansAreNotDrained(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp(e2e.DrainForAnHour)
	f.WaitForCondition("Ready", "False RollingOut")
	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}))
	poll.Eventually(t, "our finalizer to be gone", func() error { return e2e.Equal(e2e.ToJSON(f.GetApp().Finalizers), `["orphan"]`) })
	f.WaitForDeployment("untouched", e2e.HasReplicas(2))
}

// A WebApp does not adopt its own former child, because the WebApp may be about to be deleted. A
// new WebApp with the same name adopts the child.
func TestOrphansAreAdopted(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	left := f.PatchDeployment(types.MergePatchType, e2e.RemoveOwners) // as the garbage collector does
	patchService(f, types.MergePatchType, e2e.RemoveOwners)
	f.WaitForCondition("Degraded", "True AlreadyExists")
	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitUntilAppIsGone()

	f.CreateApp(func(s *v1alpha1.WebAppSpec) { s.Replicas = nil })
	f.WaitForCondition("Ready", "False RollingOut")
	f.WaitForDeployment("adopted", func(d *appsv1.Deployment) bool {
		return d.UID == left.UID && *d.Spec.Replicas == 2 && metav1.IsControlledBy(d, f.GetApp())
	})
}

// A user may release the Deployment from the WebApp before the cache knows.
func TestReleasedDeploymentIsNotDrained(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp(e2e.DrainForAnHour)
	f.WaitForCondition("Ready", "False RollingOut")
	f.Settle()
	release := sync.OnceFunc(func() {
		_, err := f.Deployments().Patch(t.Context(), "web", types.MergePatchType, []byte(e2e.RemoveOwners), metav1.PatchOptions{})
		f.Check("release the Deployment", err)
	})
	f.SetFault(func(r *http.Request) error {
		if e2e.IsPatchOf(r, "deployments/web") {
			release()
		}
		return nil
	})
	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitUntilAppIsGone()
	f.WaitForDeployment("untouched", e2e.HasReplicas(2))
}

func TestDrainFails(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp(e2e.DrainForAnHour)
	f.WaitForCondition("Ready", "False RollingOut")
	f.SetFault(func(r *http.Request) error {
		if e2e.IsPatchOf(r, "deployments/web") {
			return errors.New("at least one replica is required")
		}
		return nil
	})
	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.Check("the message", e2e.Contains(f.WaitForCondition("Ready", "False ReconcileError"), "at least one replica is required"))
	f.SetFault(nil)
	f.WaitForCondition("Ready", "False Draining")
}

// Each attempt fails with another message, which is written to the status. That must not enqueue the WebApp, which has
// to back off.
func TestErrorsBackOff(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.StartControllers()
	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	f.RestartControllers() // so that no event from the creation causes an attempt
	f.Settle()

	const enough = 6
	attempts := make(chan time.Time, enough)
	var count atomic.Int32
	f.SetFault(func(r *http.Request) error {
		if !e2e.IsPatchOf(r, "services/web") {
			return nil
		}
		n := count.Add(1)
		if n <= enough {
			attempts <- time.Now()
		}
		return fmt.Errorf("request %d has failed", n)
	})
	f.Must(f.Services().Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForCondition("Ready", "False ReconcileError")
	poll.Eventually(t, "the attempts", func() error { return e2e.Equal(len(attempts), enough) })
	f.SetFault(nil)
	f.WaitForCondition("Ready", "False RollingOut")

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
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	client := f.UntypedApps()
	waitForReport := func() (message string) {
		t.Helper()
		var status v1alpha1.WebAppStatus
		poll.Eventually(t, "the WebApp's condition Ready", func() error {
			app, err := client.Get(t.Context(), "web", metav1.GetOptions{})
			f.Must(err)
			status = v1alpha1.WebAppStatus{}
			f.Must(json.Unmarshal([]byte(e2e.ToJSON(app.Object["status"])), &status))
			message, err = e2e.MatchCondition(status.Conditions, "Ready", "False Undecodable",
				status.ObservedGeneration, app.GetGeneration())
			return err
		})
		if !meta.IsStatusConditionTrue(status.Conditions, "Stalled") || len(status.Conditions) != 5 {
			t.Errorf("got the conditions %+v, want 5 of them and Stalled True", status.Conditions)
		}
		return message
	}

	// First case: a WebApp that was never decoded successfully.
	f.CreateApp()
	f.CorruptApp("1")
	f.StartControllers()
	message := waitForReport()
	t.Log(message)
	f.ExpectOneStatusPatch("webapps/web")
	f.RestartControllers()
	f.ExpectWrites()

	_, command, _ := strings.Cut(message, "To fix it: ")
	_, patch, _ := strings.Cut(command, "-p '")
	patch = strings.Replace(strings.TrimSuffix(patch, "'"), "<value>", "20s", 1)
	_, err := f.WebApps.Patch(t.Context(), "web", types.JSONPatchType, []byte(patch), metav1.PatchOptions{})
	f.Must(err)
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")

	// Second case: a WebApp that becomes undecodable. It also gets a new image, which must not be
	// rolled out.
	f.Settle()
	f.StopControllers()
	f.PatchApp(`{"image": "web:2"}`)
	f.CorruptApp("2")
	f.StartControllers()
	waitForReport()
	f.ExpectOneStatusPatch("webapps/web")
	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	f.WaitForDeployment("no replicas, and the old image", func(d *appsv1.Deployment) bool {
		return *d.Spec.Replicas == 0 && d.Spec.Template.Spec.Containers[0].Image == "web:1"
	})
	f.RollOut()
	poll.Eventually(t, "the WebApp to be gone", func() error { return e2e.NotFound(client.Get(t.Context(), "web", metav1.GetOptions{})) })
}
