package system

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
)

func TestConvergesAndThenWritesNothing(t *testing.T) {
	w := newWorld(t)
	w.create()
	w.condition("Ready", "False RollingOut")
	w.expectWrites("PATCH webapps/web 200, PATCH deployments/web 201, PATCH services/web 201, PUT webapps/web/status 200")
	w.rollOut()
	w.condition("Ready", "True Available")
	w.condition("Progressing", "False Available")
	w.condition("Degraded", "False AsExpected")
	w.condition("DependenciesReady", "True DependenciesFound")
	w.expectWrites("PUT webapps/web/status 200")
	before := w.app()
	if s := before.Status; s.Replicas != 2 || s.Selector != "platform.tejo.dev/webapp=web" {
		t.Errorf("%+v", s)
	}

	w.queue.Add(cache.NewObjectName(w.ns, "web"))
	w.expectWrites("")
	w.stop()
	w.reads = 0
	w.start()
	w.expectWrites("")
	if after := w.app(); after.ResourceVersion != before.ResourceVersion || w.reads > 0 {
		t.Errorf("resourceVersion %s, then %s; %d reads", before.ResourceVersion, after.ResourceVersion, w.reads)
	}
	w.createService("db", 80) // of no WebApp
	w.expectWrites("")
	for _, o := range w.queue.Recent() {
		if o.Key.Name != "web" {
			t.Errorf("%s was reconciled and is no WebApp", o.Key)
		}
	}
}

func TestConfigMap(t *testing.T) {
	w := newWorld(t)
	maps := w.kube.CoreV1().ConfigMaps(w.ns)
	settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings"}, Data: map[string]string{"a": "1"}}
	create := func() {
		t.Helper()
		_, err := maps.Create(t.Context(), settings, metav1.CreateOptions{})
		w.must(err)
		w.condition("DependenciesReady", "True DependenciesFound")
	}
	w.create(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "settings" })
	w.condition("DependenciesReady", "False ConfigMapMissing")
	w.condition("Ready", "False ConfigMapMissing")
	w.written() // or the key may still be running
	if entries := w.queue.Entries(); len(entries) > 0 {
		t.Errorf("a missing ConfigMap is an error: %+v", entries)
	}
	create()
	first := w.deployment("there", func(*appsv1.Deployment) bool { return true })
	if from := first.Spec.Template.Spec.Containers[0].EnvFrom; len(from) != 1 || from[0].ConfigMapRef.Name != "settings" {
		t.Errorf("%+v", from)
	}
	w.written()

	settings.Labels = map[string]string{"same": "content"}
	_, err := maps.Update(t.Context(), settings, metav1.UpdateOptions{})
	w.must(err)
	w.expectWrites("")
	w.must(maps.Delete(t.Context(), "settings", metav1.DeleteOptions{}))
	w.condition("DependenciesReady", "False ConfigMapMissing")
	template := func(d *appsv1.Deployment) string { s, _ := json.Marshal(d.Spec.Template); return string(s) }
	w.patch(`{"replicas": 0, "image": "web:2"}`)
	w.condition("Ready", "False ConfigMapMissing")
	w.deployment("only scaled", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 0 && template(d) == template(first) })
	w.patch(`{"replicas": 4, "image": "web:1"}`)
	create()
	w.deployment("scaled, with the same pods", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 4 && template(d) == template(first) })

	settings.Data["a"] = "2"
	_, err = maps.Update(t.Context(), settings, metav1.UpdateOptions{})
	w.must(err)
	w.deployment("other pods", func(d *appsv1.Deployment) bool { return template(d) != template(first) })
}

func TestDriftIsReverted(t *testing.T) {
	w := newWorld(t)
	w.create()
	w.condition("Ready", "False RollingOut")
	deployments, services := w.kube.AppsV1().Deployments(w.ns), w.kube.CoreV1().Services(w.ns)
	change := func(body string) {
		t.Helper()
		_, err := deployments.Patch(t.Context(), "web", types.StrategicMergePatchType, []byte(body), metav1.PatchOptions{FieldManager: "other"})
		w.must(err)
	}
	change(`{"metadata":{"labels":{"team":"shop"}},"spec":{"template":{"spec":{"containers":[{"name":"app","image":"evil:1","imagePullPolicy":"Never"},{"name":"sidecar","image":"proxy"}]}}}}`)
	d := w.deployment("our image", func(d *appsv1.Deployment) bool {
		return slices.ContainsFunc(d.Spec.Template.Spec.Containers, func(c corev1.Container) bool { return c.Image == "web:1" && c.ImagePullPolicy == "Never" })
	})
	if d.Labels["team"] != "shop" || len(d.Spec.Template.Spec.Containers) != 2 {
		t.Errorf("what another writer has added is gone: %+v", d)
	}
	w.written()
	change(`{"metadata":{"labels":{"team":"other"}}}`)
	w.expectWrites("")

	_, err := services.Patch(t.Context(), "web", types.MergePatchType, []byte(`{"spec":{"selector":{"x":"y"}}}`), metav1.PatchOptions{})
	w.must(err)
	w.eventually("our selector and no other", func() string {
		s, err := services.Get(t.Context(), "web", metav1.GetOptions{})
		if got := fmt.Sprint(s.Spec.Selector, err); got != "map[platform.tejo.dev/webapp:web] <nil>" {
			return got
		}
		return ""
	})
	w.must(deployments.Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: ptr.To(metav1.DeletePropagationBackground)}))
	w.must(services.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.deployment("a new one", func(new *appsv1.Deployment) bool { return new.UID != d.UID })
	w.eventually("a new Service", func() string {
		if _, err := services.Get(t.Context(), "web", metav1.GetOptions{}); err != nil {
			return err.Error()
		}
		return ""
	})
}

func TestReplicasBelongToWhoeverSetsThem(t *testing.T) {
	w := newWorld(t)
	w.create(func(s *v1alpha1.WebAppSpec) { s.Replicas = ptr.To[int32](5) })
	replicas := func(n int32, image string) {
		t.Helper()
		w.condition("Ready", "False RollingOut")
		w.written()
		w.deployment(fmt.Sprint(n, " of ", image), func(d *appsv1.Deployment) bool {
			return *d.Spec.Replicas == n && d.Spec.Template.Spec.Containers[0].Image == image
		})
	}
	replicas(5, "web:1")
	w.patch(`{"replicas": null}`)
	replicas(5, "web:1")
	w.patch(`{"image": "web:2"}`)
	replicas(5, "web:2")
	scale, err := w.kube.AppsV1().Deployments(w.ns).GetScale(t.Context(), "web", metav1.GetOptions{})
	w.must(err)
	scale.Spec.Replicas = 7
	_, err = w.kube.AppsV1().Deployments(w.ns).UpdateScale(t.Context(), "web", scale, metav1.UpdateOptions{FieldManager: "autoscaler"})
	w.must(err)
	replicas(7, "web:2")
	w.patch(`{"image": "web:3"}`)
	replicas(7, "web:3")
	w.patch(`{"replicas": 2}`)
	replicas(2, "web:3")

	// Duplicate list keys, which a Deployment allows, must not hide who owns the replicas.
	w.patch(`{"replicas": null}`)
	twice := `[{"op": "add", "path": "/spec/template/spec/containers/0/env", "value": [{"name": "A"}, {"name": "A"}]}]`
	_, err = w.kube.AppsV1().Deployments(w.ns).Patch(t.Context(), "web", types.JSONPatchType, []byte(twice), metav1.PatchOptions{})
	w.must(err)
	w.patch(`{"image": "web:4"}`)
	replicas(2, "web:4")
}

func TestForeignChildIsNotAdopted(t *testing.T) {
	w := newWorld(t)
	deployments, pods := w.kube.AppsV1().Deployments(w.ns), map[string]string{"app": "legacy"}
	legacy, err := deployments.Create(t.Context(), &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: "web", OwnerReferences: []metav1.OwnerReference{{APIVersion: "x/v1", Kind: "Shop", Name: "old", UID: "1-2", Controller: ptr.To(true)}}},
		Spec: appsv1.DeploymentSpec{Selector: &metav1.LabelSelector{MatchLabels: pods}, Template: corev1.PodTemplateSpec{
			ObjectMeta: metav1.ObjectMeta{Labels: pods}, Spec: corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "legacy:1"}}}}},
	}, metav1.CreateOptions{})
	w.must(err)
	untouched := func(d *appsv1.Deployment) bool { return d.ResourceVersion == legacy.ResourceVersion }
	w.create()
	if message := w.condition("Degraded", "True AlreadyExists"); !strings.Contains(message, "controlled by Shop old") {
		t.Error(message)
	}
	w.written()
	w.must(w.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.gone()
	w.deployment("untouched", untouched)
	w.create()
	w.condition("Ready", "False AlreadyExists")
	w.deployment("untouched", untouched)
	w.must(deployments.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.condition("Degraded", "False AsExpected")
	w.deployment("ours", func(d *appsv1.Deployment) bool { return d.Spec.Template.Spec.Containers[0].Image == "web:1" })
}

func TestDrain(t *testing.T) {
	w := newWorld(t)
	for _, drained := range []bool{true, false} {
		timeout := 8 * time.Second
		if drained {
			timeout = time.Hour
		}
		w.create(func(s *v1alpha1.WebAppSpec) { s.DrainTimeout = &metav1.Duration{Duration: timeout} })
		if !drained { // No garbage collector runs here: the children of the first are still there.
			if message := w.condition("Ready", "False ReconcileError"); !strings.Contains(message, "belongs to an earlier WebApp") {
				t.Error(message)
			}
			w.must(w.kube.AppsV1().Deployments(w.ns).Delete(t.Context(), "web", metav1.DeleteOptions{}))
			w.must(w.kube.CoreV1().Services(w.ns).Delete(t.Context(), "web", metav1.DeleteOptions{}))
		}
		w.condition("Ready", "False RollingOut")
		w.rollOut()
		w.condition("Ready", "True Available")
		w.written()
		began := time.Now()
		w.must(w.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
		w.condition("Progressing", "True Draining")
		w.expectWrites("PATCH deployments/web 200, PUT webapps/web/status 200")
		if drained {
			w.rollOut()
		}
		w.gone()
		if took := time.Since(began); !drained && took < timeout-time.Second {
			t.Errorf("gone after %s, though pods are left", took)
		}
		w.deployment("no replicas", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 0 })
	}
}

func TestOrphansAreNotDrained(t *testing.T) {
	w := newWorld(t)
	w.create()
	w.condition("Ready", "False RollingOut")
	w.must(w.apps.Delete(t.Context(), "web", metav1.DeleteOptions{PropagationPolicy: ptr.To(metav1.DeletePropagationOrphan)}))
	w.eventually("our finalizer to be gone", func() string { return strings.TrimPrefix(fmt.Sprint(w.app().Finalizers), "[orphan]") })
	w.deployment("untouched", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 2 })
}

// What a WebApp has lost it does not take back, since it may be about to be deleted. The next one of that name does.
func TestOrphansAreAdopted(t *testing.T) {
	w := newWorld(t)
	w.create()
	w.condition("Ready", "False RollingOut")
	release := []byte(`{"metadata": {"ownerReferences": null}}`) // as the garbage collector does
	left, err := w.kube.AppsV1().Deployments(w.ns).Patch(t.Context(), "web", types.MergePatchType, release, metav1.PatchOptions{})
	w.must(err)
	_, err = w.kube.CoreV1().Services(w.ns).Patch(t.Context(), "web", types.MergePatchType, release, metav1.PatchOptions{})
	w.must(err)
	w.condition("Degraded", "True AlreadyExists")
	w.must(w.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.gone()

	time.Sleep(time.Second) // times in metadata are whole seconds
	w.create(func(s *v1alpha1.WebAppSpec) { s.Replicas = nil })
	w.condition("Ready", "False RollingOut")
	w.deployment("adopted", func(d *appsv1.Deployment) bool {
		return d.UID == left.UID && *d.Spec.Replicas == 2 && metav1.IsControlledBy(d, w.app())
	})
}

// A user may release the Deployment from the WebApp before the cache knows.
func TestReleasedDeploymentIsNotDrained(t *testing.T) {
	w := newWorld(t)
	w.create()
	w.condition("Ready", "False RollingOut")
	w.written()
	release := sync.OnceFunc(func() {
		_, err := w.kube.AppsV1().Deployments(w.ns).Patch(t.Context(), "web", types.MergePatchType,
			[]byte(`{"metadata": {"ownerReferences": null}}`), metav1.PatchOptions{})
		if err != nil {
			t.Error(err)
		}
	})
	w.setFault(func(r *http.Request) error {
		if r.Method == http.MethodPatch && strings.HasSuffix(r.URL.Path, "/deployments/web") {
			release()
		}
		return nil
	})
	w.must(w.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.gone()
	w.deployment("untouched", func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == 2 })
}

func TestDrainFails(t *testing.T) {
	w := newWorld(t)
	w.create()
	w.condition("Ready", "False RollingOut")
	w.setFault(func(r *http.Request) error {
		if r.Method == http.MethodPatch && strings.HasSuffix(r.URL.Path, "/deployments/web") {
			return errors.New("at least one replica is required")
		}
		return nil
	})
	w.must(w.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	if message := w.condition("Ready", "False ReconcileError"); !strings.Contains(message, "at least one replica is required") {
		t.Error(message)
	}
	w.setFault(nil)
	w.condition("Ready", "False Draining")
}

// Each attempt fails in other words, which are reported. That must not wake the WebApp, which has to back off.
func TestErrorsBackOff(t *testing.T) {
	w := newWorld(t)
	var attempts []time.Time
	const enough = 7
	w.mu.Lock()
	w.fault = func(r *http.Request) error {
		w.mu.Lock()
		defer w.mu.Unlock()
		if r.Method != http.MethodPatch || !strings.HasSuffix(r.URL.Path, "/services/web") || len(attempts) == enough {
			return nil
		}
		attempts = append(attempts, time.Now())
		return fmt.Errorf("request %d has failed", len(attempts))
	}
	w.mu.Unlock()
	w.create()
	w.condition("Ready", "False ReconcileError")
	w.condition("Ready", "False RollingOut")
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := attempts[enough-1].Sub(attempts[0]); took < 1500*time.Millisecond {
		t.Errorf("%d attempts within %s", enough, took)
	}
}

func TestUndecodableWebApp(t *testing.T) {
	w := newWorld(t)
	raw := func() string {
		data, err := versioned.NewForConfigOrDie(w.control.Config()).PlatformV1alpha1().RESTClient().Get().Namespace(w.ns).Resource("webapps").Name("web").DoRaw(t.Context())
		if apierrors.IsNotFound(err) {
			return "gone"
		}
		w.must(err)
		return string(data)
	}
	told := func() (message string) {
		t.Helper()
		w.eventually("Ready False Undecodable", func() string {
			var app struct {
				Metadata struct{ Generation int64 }
				Status   struct {
					Conditions         []metav1.Condition
					ObservedGeneration int64
				}
			}
			w.must(json.Unmarshal([]byte(raw()), &app))
			if c := meta.FindStatusCondition(app.Status.Conditions, "Ready"); c != nil && c.Status == "False" && c.Reason == "Undecodable" &&
				meta.IsStatusConditionTrue(app.Status.Conditions, "Stalled") && len(app.Status.Conditions) == 5 && app.Status.ObservedGeneration == app.Metadata.Generation {
				message = c.Message
				return ""
			}
			return fmt.Sprint(app)
		})
		return message
	}
	writtenOnce := func() {
		t.Helper()
		// A second reconcile may come before the watch has shown the write. It is refused, by the resourceVersion.
		if got := strings.ReplaceAll(w.written(), ", PATCH webapps/web/status 409", ""); got != "PATCH webapps/web/status 200" {
			t.Errorf("written: %s", got)
		}
	}
	// One that has never been decoded.
	w.stop()
	w.create()
	w.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`)
	w.start()
	message := told()
	t.Log(message)
	writtenOnce()
	w.stop()
	w.start()
	w.expectWrites("")

	_, command, _ := strings.Cut(message, "To fix it: ")
	_, patch, _ := strings.Cut(command, "-p '")
	patch = strings.Replace(strings.TrimSuffix(patch, "'"), "<value>", "20s", 1)
	_, err := w.apps.Patch(t.Context(), "web", types.JSONPatchType, []byte(patch), metav1.PatchOptions{})
	w.must(err)
	w.rollOut()
	w.condition("Ready", "True Available")

	// One that turns bad: with a new image, which is not rolled out.
	w.written()
	w.stop()
	w.patch(`{"image": "web:2"}`)
	w.corrupt(`"drainTimeout":"20s"`, `"drainTimeout":"2"`)
	w.start()
	told()
	writtenOnce()
	w.must(w.apps.Delete(t.Context(), "web", metav1.DeleteOptions{}))
	w.deployment("no replicas, and the old image", func(d *appsv1.Deployment) bool {
		return *d.Spec.Replicas == 0 && d.Spec.Template.Spec.Containers[0].Image == "web:1"
	})
	w.rollOut()
	w.eventually("to be gone", func() string { return strings.TrimPrefix(raw(), "gone") })
}
