//go:build long && linux

package webapp

import (
	"flag"
	"fmt"
	"math/bits"
	"slices"
	"strconv"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var largeWebApps = flag.Int("large-webapps", 20, "how many WebApps TestLargestWebAppsFitTheMemoryLimit stores")

// repeat returns a JSON list of count copies of item. In each copy, # is replaced with the index in
// base 36.
func repeat(count int, item string) string {
	items := make([]string, count)
	for n := range items {
		items[n] = strings.ReplaceAll(item, "#", strconv.FormatInt(int64(n), 36))
	}
	return strings.Join(items, ",")
}

// container returns the spec of a WebApp whose only container has the given fields.
func container(fields string) string {
	return `"template": {"spec": {"containers": [{"name": "a", ` + fields + `}]}}`
}

// emptySources returns the spec of a WebApp with the given number of volumes. An empty source of a
// projected volume needs more memory for each byte of JSON than anything else that we have found.
func emptySources(volumes int) string {
	volume := `{"name":"#","projected":{"sources":[` + repeat(256, `{}`) + `]}}`
	return `"template": {"spec": {"containers": [{"name": "a"}], "schedulingGates": [{"name": "example.com/never"}],
		"volumes": [` + repeat(volumes, volume) + `]}}`
}

// Each WebApp is almost as large as either the API server or the controller allows. SECURITY.md
// gives the limits.
func TestLargestWebAppsFitTheMemoryLimit(t *testing.T) {
	const small = `"replicas": 1`
	labels := func(count int) string { return `"labels": {` + repeat(count, `"#":""`) + `},` }
	for name, test := range map[string]struct{ metadata, spec, want string }{
		"too many arguments":          {"", container(`"args": [` + repeat(490_000, `""`) + `]`), "TooLarge"},
		"too many sources":            {"", emptySources(1000), "TooLarge"},
		"too many labels":             {labels(140_000), small, "TooLarge"},
		"too many finalizers":         {`"finalizers": [` + repeat(240_000, `"a/b"`) + `],`, small, "TooLarge"},
		"accepted arguments":          {"", container(`"args": [` + repeat(21_750, `""`) + `]`), "RollingOut"},
		"accepted variables":          {"", container(`"env": [` + repeat(4_400, `{"name":"#"}`) + `]`), "RollingOut"},
		"accepted sources and labels": {labels(990), emptySources(80), "RollingOut"},
	} {
		t.Run(name, func(t *testing.T) {
			f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
			f.Must(f.ControlPlane.ApplyFile(t.Context(), "../../../manifests/crd"))
			for n := range *largeWebApps { // directly in etcd, because the API server takes long to validate each
				key := fmt.Sprintf("/registry/platform.tejo.dev/webapps/%s/web-%d", f.Namespace, n)
				_, err := f.ControlPlane.EtcdPut(t.Context(), key, fmt.Appendf(nil,
					`{"apiVersion": "platform.tejo.dev/v1alpha1", "kind": "WebApp",
					"metadata": {%s "namespace": %q, "name": "web-%d", "uid": "%[3]d", "generation": 1},
					"spec": {"image": "a", %s}}`, test.metadata, f.Namespace, n, test.spec))
				f.Must(err)
			}
			f.CreateApp()

			checkPeakRSS(f, 256, func(p *e2e.Process, image string) {
				for n := range *largeWebApps {
					awaitCondition(f, fmt.Sprint("web-", n), "False "+test.want)
				}
				f.PatchApp(`{"image": "` + image + `"}`)
				f.WaitForDeployment("the new image", e2e.HasImage(image))
				f.RollOut()
				f.WaitForCondition("Ready", "True Available")
				f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/web-0", "not Ready for")
				f.WaitForResponse("http://"+p.MetricsAddress+"/metrics", `workqueue_depth{name="webapp"} 0`)
			})
		})
	}
}

// The tenant sends one request. The pods are never scheduled, so they need no node.
func TestLargestPodsFitTheMemoryLimit(t *testing.T) {
	const replicas = 250
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	f.Must(f.ControlPlane.ApplyFile(t.Context(), "../../../manifests/crd"))
	f.ApplyWebApp("large", "", fmt.Sprintf(`replicas: %d, template: {spec: {schedulingGates: [{name: example.com/never}],
  containers: [{name: a, args: [%s]}]}}`, replicas, repeat(21_750, `""`)))
	f.CreateApp()

	checkPeakRSS(f, 200, func(p *e2e.Process, image string) {
		e2e.Await(t, "the pods", func() error {
			app, err := f.WebApps.Get(t.Context(), "large", metav1.GetOptions{})
			f.Must(err)
			return e2e.Equal(app.Status.Replicas, replicas)
		})
		// A new generation of the Deployment makes the controller list the pods again.
		edit := fmt.Appendf(nil, `{"spec": {"progressDeadlineSeconds": %d}}`, 600+p.Pid)
		_, err := f.WebApps.Patch(t.Context(), "large", types.MergePatchType, edit, metav1.PatchOptions{})
		f.Must(err)
		awaitCondition(f, "large", "False PodNotReady")
		f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/large", "is not ready")
		f.PatchApp(`{"image": "` + image + `"}`)
		awaitCondition(f, "web", "True Available")
	})
}

// A tenant can create a Deployment that looks like the child of a small WebApp. The test raises
// --workers-per-namespace, because a tenant with two namespaces can occupy all five workers.
func TestForgedDeploymentsFitTheMemoryLimit(t *testing.T) {
	for name, inflate := range map[string]func(*appsv1.Deployment){
		"volume sources": func(d *appsv1.Deployment) {
			sources := slices.Repeat([]corev1.VolumeProjection{{DownwardAPI: &corev1.DownwardAPIProjection{}}}, 380_000)
			volume := corev1.Volume{Name: "v"}
			volume.Projected = &corev1.ProjectedVolumeSource{Sources: sources}
			d.Spec.Template.Spec.Volumes = []corev1.Volume{volume}
		},
		"managed fields": func(d *appsv1.Deployment) {
			forgeControllerEntry(d, nestedFields(2000))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{CRDs: []string{"../../../manifests/crd"}}))
			names := []string{"a", "b", "c", "d", "e"}
			for _, name := range names {
				f.ApplyWebApp(name, "", "")
				forgeDeployment(f, name, inflate)
			}

			checkPeakRSS(f, 480, func(p *e2e.Process, _ string) {
				for _, name := range names {
					awaitCondition(f, name, "False Invalid")
					f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/"+name, "failing for")
				}
			}, "--workers-per-namespace=5")
		})
	}
}

// The tenant forges the list keys in the managedFields of one Deployment. Every apply fails, so the
// restarted process reads the same keys. A WebApp in another namespace must become Ready meanwhile.
func TestForgedKeysFitTheMemoryLimit(t *testing.T) {
	variables := container(`"env": [` + repeat(3000, `{"name":"v#"}`) + `]`)
	keyOfContainer := func(key, variables string) string {
		return `"f:containers":{` + strconv.Quote("k:{"+key+"}") + `:{".":{},"f:env":{` + variables + `}}}`
	}
	const oneVariable = `"k:{\"name\":\"x\"}":{}`
	volumes, keyOfVolume := volumesWithDifferentFields()
	for name, test := range map[string]struct{ spec, podFields string }{
		"a long key": {variables, keyOfContainer(`"name":"a","x":"`+strings.Repeat("x", 450_000)+`"`, oneVariable)},
		"many combinations of key fields": {
			`"template": {"spec": {"containers": [{"name": "a"}], "volumes": [` + volumes + `]}}`,
			`"f:volumes":{` + keyOfVolume + `:{},` + numberedValues(36_000) + `}`,
		},
		"a long key and many nested fields": {
			variables, keyOfContainer(`"name":"a","x":"`+strings.Repeat("x", 1100)+`"`, oneVariable) + `,"f:x":` + nestedFields(700),
		},
		"a deep key":     {variables, keyOfContainer(`"name":"a","x":`+strings.Repeat("[", 5000)+strings.Repeat("]", 5000), oneVariable)},
		"a map in a key": {variables, keyOfContainer(`"name":"a","x":{`+repeat(30_000, `"#":1`)+`}`, oneVariable)},
		"one key for all containers": {
			`"template": {"spec": {"containers": [{"name":"a"},` + repeat(63, `{"name":"c#","image":"a","env":[{"name":"v"}]}`) + `]}}`,
			keyOfContainer(`"x":1`, numberedValues(36_000)),
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{CRDs: []string{"../../../manifests/crd"}}))
			tenant := e2e.NewFixture(t, f.ControlPlane)
			tenant.ApplyWebApp("forged", "", test.spec)
			d := forgeDeployment(tenant, "forged", func(d *appsv1.Deployment) {
				forgeControllerEntry(d, `{"f:spec":{"f:template":{"f:spec":{`+test.podFields+`}}}}`)
			})
			if size := d.ManagedFields[0].Size(); size < len(test.podFields) || size > 500<<10 {
				t.Fatalf("got an entry of %d bytes, want the forged entry, within the size that Apply accepts", size)
			}
			f.CreateApp()

			checkPeakRSS(f, 128, func(p *e2e.Process, image string) {
				f.PatchApp(`{"image": "` + image + `"}`)
				f.WaitForDeployment("the new image", e2e.HasImage(image))
				f.RollOut()
				f.WaitForCondition("Ready", "True Available")
				awaitCondition(tenant, "forged", "False Invalid")
				f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+tenant.Namespace+"/forged", "failing for")
			}, "--namespaces=")
		})
	}
}

// Each finalizer of the volume counts as drift, and its path contains the forged key of the volume.
func TestManyPathsBelowAForgedKeyFitTheMemoryLimit(t *testing.T) {
	spec := `template: {spec: {containers: [{name: a}], volumes: [{name: v, ephemeral: {volumeClaimTemplate:
  {spec: {}, metadata: {finalizers: [` + repeat(21_700, `""`) + `]}}}}]}}`
	key := strconv.Quote(`k:{"name":"v","x":"` + strings.Repeat("x", 1000) + `"}`)
	fields := `{"f:spec":{"f:template":{"f:spec":{"f:volumes":{` + key +
		`:{".":{},"f:ephemeral":{"f:volumeClaimTemplate":{"f:metadata":{"f:finalizers":{"v:1":{}}}}}}}}}}}`
	for count, limitMiB := range map[int]int{1: 200, 20: 512} {
		t.Run(fmt.Sprint(count), func(t *testing.T) {
			f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{CRDs: []string{"../../../manifests/crd"}}))
			names := strings.Split(repeat(count, "web-#"), ",")
			for _, name := range names {
				f.ApplyWebApp(name, "", spec)
				forgeDeployment(f, name, func(d *appsv1.Deployment) {
					d.Labels = map[string]string{"platform.tejo.dev/webapp": name} // so that it is cached
					forgeControllerEntry(d, fields)
				})
			}

			checkPeakRSS(f, limitMiB, func(p *e2e.Process, _ string) {
				for _, name := range names {
					awaitCondition(f, name, "False Invalid") // the finalizers are duplicates
					f.WaitForResponse("http://"+p.DebugAddress+"/debug/explain?kind=webapp&key="+f.Namespace+"/"+name, "failing for")
				}
			})
		})
	}
}

// volumesWithDifferentFields returns the 638 volumes that have up to five of ten sources, and a key
// that names all ten sources.
func volumesWithDifferentFields() (volumes, key string) {
	sources := []string{
		"configMap", "downwardAPI", "emptyDir", "ephemeral", "fc", "flocker", "image", "projected", "secret", "storageos",
	}
	var items []string
	for combination := range uint(1) << len(sources) {
		if bits.OnesCount(combination) > 5 {
			continue
		}
		fields := fmt.Sprintf(`"name":"v%d"`, combination)
		for bit, source := range sources {
			if combination&(1<<bit) != 0 {
				fields += `,"` + source + `":{}`
			}
		}
		items = append(items, "{"+fields+"}")
	}
	return strings.Join(items, ","), strconv.Quote(`k:{"` + strings.Join(sources, `":1,"`) + `":1}`)
}

// nestedFields returns managedFields with count invented fields, each of which is nested 100 deep.
func nestedFields(count int) string {
	return `{` + repeat(count, `"f:#":`+strings.Repeat(`{"f:":`, 100)+`{}`+strings.Repeat(`}`, 100)) + `}`
}

// numberedValues returns count of the shortest list elements that managedFields can hold.
func numberedValues(count int) string {
	elements := make([]string, count)
	for n := range elements {
		elements[n] = fmt.Sprintf(`"v:%d":{}`, n)
	}
	return strings.Join(elements, ",")
}

// forgeDeployment creates a Deployment that looks like the child of the named WebApp, and updates it
// with change. The Deployment's selector and its port make every apply fail.
func forgeDeployment(f *e2e.Fixture, name string, change func(*appsv1.Deployment)) *appsv1.Deployment {
	app, err := f.WebApps.Get(f.Context(), name, metav1.GetOptions{})
	f.Must(err)
	d := e2e.NewDeployment(name)
	d.OwnerReferences = []metav1.OwnerReference{*metav1.NewControllerRef(app, v1alpha1.SchemeGroupVersion.WithKind("WebApp"))}
	d.Spec.Template.Spec.Containers[0].Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: 1}}
	d, err = f.Deployments().Create(f.Context(), d, metav1.CreateOptions{})
	f.Must(err)
	change(d)
	d, err = f.Deployments().Update(f.Context(), d, metav1.UpdateOptions{})
	f.Must(err)
	return d
}

// forgeControllerEntry makes the managedFields of d claim that the controller has applied fields.
func forgeControllerEntry(d *appsv1.Deployment, fields string) {
	d.ManagedFields[0].Manager = "steadwatch-webapp"
	d.ManagedFields[0].Operation = metav1.ManagedFieldsOperationApply
	d.ManagedFields[0].FieldsV1 = metav1.NewFieldsV1(fields)
}

// awaitCondition is like WaitForConditionOf for the Ready condition, but waits for minutes.
func awaitCondition(f *e2e.Fixture, name, want string) {
	e2e.Await(f, "the status of "+name, func() error {
		app, err := f.WebApps.Get(f.Context(), name, metav1.GetOptions{})
		f.Must(err)
		_, err = e2e.MatchCondition(app.Status.Conditions, "Ready", want, app.Status.ObservedGeneration, app.Generation)
		return err
	})
}

// checkPeakRSS runs the controller until exercise has returned, and checks its peak RSS.
// It repeats that after a restart. Each call of exercise gets a new image to roll out.
func checkPeakRSS(f *e2e.Fixture, limitMiB int, exercise func(p *e2e.Process, image string), flags ...string) {
	f.Env = []string{fmt.Sprint("MEMORY_LIMIT=", 512<<20)} // as in the Deployment
	for _, process := range []string{"first", "restarted"} {
		p := f.RunBinary(f.ControlPlane.KubeconfigFile(), append(flags, "--leader-elect=false", "--watch-canary-interval=0")...)
		exercise(p, "web:"+process)

		peak := f.PeakRSSMiB(p)
		f.Logf("the %s process: peak RSS %d MiB", process, peak)
		if peak > limitMiB {
			f.Errorf("the %s process: got a peak RSS of %d MiB, want at most %d", process, peak, limitMiB)
		}
		p.KillAndWait()
	}
}

// SECURITY.md recommends this quota.
func TestQuotaLimitsTheNumberOfWebApps(t *testing.T) {
	f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{Full: true}))
	f.Must(f.ControlPlane.ApplyFile(t.Context(), "../../../manifests/crd"))
	quota := strings.Replace(e2e.CodeBlock(t, "SECURITY.md", "Memory", "yaml"), "team-a", f.Namespace, 1)
	// A quota counts WebApps only if it is created after kube-controller-manager has discovered the CRD.
	e2e.Await(t, "the quota to count WebApps", func() error {
		quotas := f.Kube.CoreV1().ResourceQuotas(f.Namespace)
		f.Must(f.ControlPlane.Apply(t.Context(), []byte(quota)))
		q, err := quotas.Get(t.Context(), "steadwatch", metav1.GetOptions{})
		f.Must(err)
		if len(q.Status.Used) < len(q.Status.Hard) {
			f.Must(quotas.Delete(t.Context(), q.Name, metav1.DeleteOptions{}))
		}
		return e2e.Equal(len(q.Status.Used), len(q.Spec.Hard))
	})

	e2e.Await(t, "the quota to be exceeded", func() error {
		app := &v1alpha1.WebApp{
			ObjectMeta: metav1.ObjectMeta{GenerateName: "web-"},
			Spec:       v1alpha1.WebAppSpec{Image: "a"},
		}
		_, err := f.WebApps.Create(t.Context(), app, metav1.CreateOptions{})
		return e2e.Contains(fmt.Sprint(err), "exceeded quota", "used: count/webapps.platform.tejo.dev=20,")
	})
}
