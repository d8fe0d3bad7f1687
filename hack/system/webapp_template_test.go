package system

import (
	"encoding/json"
	"flag"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/equality"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/diff"
	"k8s.io/apimachinery/pkg/util/intstr"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

// randomPodSpec returns a valid pod spec in YAML, rich in values that the API server defaults or normalizes.
func randomPodSpec(r *rand.Rand) string {
	one := func(choices ...string) string { return choices[r.IntN(len(choices))] }
	some := func(choices ...string) string {
		r.Shuffle(len(choices), func(i, j int) { choices[i], choices[j] = choices[j], choices[i] })
		return strings.Join(choices[:r.IntN(len(choices)+1)], ", ")
	}
	probe := func() string {
		return "{" + one("httpGet: {port: 80}", "httpGet: {port: web, path: /up}", "grpc: {port: 81}", "tcpSocket: {port: 80}",
			"exec: {command: [a]}") + ", " + some("periodSeconds: 3", "initialDelaySeconds: 0", "timeoutSeconds: 2") + "}"
	}
	container := func(head string) string {
		return "{" + head + ", image: 'web:1', " + some(
			"args: ["+some("a", "b", `""`)+"]",
			"ports: ["+some("{containerPort: 53}", "{containerPort: 53, protocol: UDP}", "{name: web, containerPort: 80}")+"]",
			"resources: {"+some("limits: {"+some("cpu: "+one("0.5", "1000m", "2"), "memory: "+one("0.5Gi", "1e9"))+"}",
				"requests: {cpu: "+one("0.0001", "0", `"0.10"`)+"}")+"}",
			"env: ["+some("{name: EMPTY}", "{name: A, "+one(`value: ""`, "value: a", "valueFrom: {fieldRef: {fieldPath: spec.nodeName}}",
				"valueFrom: {resourceFieldRef: {resource: limits.cpu}}", "valueFrom: {secretKeyRef: {name: s, key: k}}")+"}")+"]",
			"envFrom: ["+some("{secretRef: {name: s}}", "{configMapRef: {name: c, optional: true}}")+"]",
			"securityContext: {"+some("runAsUser: 0", "privileged: false", "capabilities: {"+some("drop: [ALL]")+"}")+"}",
			"volumeMounts: [{name: v, mountPath: "+one("/a", "/b")+", "+some("readOnly: false", "subPath: x")+"}]",
			"lifecycle: {"+some("preStop: {"+one("httpGet: {port: 80}", "sleep: {seconds: 1}")+"}")+"}",
			"readinessProbe: "+probe(), "livenessProbe: "+probe(), "imagePullPolicy: Always") + "}"
	}
	const downward = "downwardAPI: {items: [{path: p, fieldRef: {fieldPath: metadata.labels}}]}"
	volume := one("emptyDir: {}", "emptyDir: {sizeLimit: 1024Mi}", "secret: {secretName: s}", "hostPath: {path: /}", downward,
		"configMap: {name: c, optional: true}", "projected: {sources: [{serviceAccountToken: {path: t}}, {"+downward+"}]}",
		"ephemeral: {volumeClaimTemplate: {spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1.5Gi}}}}}", "")
	return "{containers: [" + container(one("name: a", "name: b")) + ", " + some(container("name: proxy")) + "], " +
		"volumes: [{name: v, " + volume + "}], " + some(
		"initContainers: ["+container("name: sidecar, restartPolicy: Always")+"]",
		one("serviceAccountName: a", "serviceAccount: b"),
		"securityContext: {"+some("fsGroup: 1", "seccompProfile: {type: RuntimeDefault}")+"}",
		"nodeSelector: {"+some("a: b", "c: d")+"}",
		"affinity: {"+some("podAntiAffinity: {}")+"}",
		"topologySpreadConstraints: [{maxSkew: 1, topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, labelSelector: {}}]",
		"tolerations: [{operator: Exists}]", "imagePullSecrets: [{name: s}]", "hostAliases: [{ip: 10.0.0.1, hostnames: [a]}]",
		"terminationGracePeriodSeconds: 45", "automountServiceAccountToken: false", "dnsPolicy: Default") + "}"
}

// withoutEmptyStructs serializes a spec. Server-side apply drops a struct together with its last field, even if the
// configuration still has it as {}. For these structs, that means the same.
func withoutEmptyStructs(spec appsv1.DeploymentSpec) string {
	text := strings.ReplaceAll(toJSON(spec), ",", "")
	for _, name := range []string{"capabilities", "securityContext", "lifecycle", "affinity"} {
		text = strings.ReplaceAll(text, `"`+name+`":{}`, "")
	}
	return text
}

// addPreStopHook gives the default hook to the container of a randomPodSpec that serves port 80.
func addPreStopHook(pod *corev1.PodSpec) {
	declares := func(c corev1.Container) bool {
		return slices.ContainsFunc(c.Ports, func(p corev1.ContainerPort) bool { return p.ContainerPort == 80 })
	}
	target := &pod.Containers[0]
	if n := slices.IndexFunc(pod.Containers, declares); n >= 0 {
		target = &pod.Containers[n]
	} else if slices.ContainsFunc(pod.InitContainers, declares) {
		target = &pod.InitContainers[0]
	}
	if target.Lifecycle == nil || target.Lifecycle.PreStop == nil {
		target.Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 5}}}
	}
}

var seed = flag.Uint64("seed", 1, "seed of the tests with random input")

func TestGeneratedTemplates(t *testing.T) {
	t.Parallel()
	checkGeneratedTemplates(t, 15)
}

// checkGeneratedTemplates gives each of count WebApps two random templates in turn. Each time its Deployment must equal
// a new one with that template, and neither a reconcile nor a restart may write anything.
func checkGeneratedTemplates(t *testing.T, count int) {
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	t.Logf("-seed=%d", *seed)
	random, deployments := rand.New(rand.NewPCG(*seed, 2)), f.deployments()
	for round := range 2 {
		for n := range count {
			name, pod := fmt.Sprint("web-", n), randomPodSpec(random)
			if round == 0 {
				_, err := f.apps.Create(f.Context(), &v1alpha1.WebApp{ObjectMeta: metav1.ObjectMeta{Name: name},
					Spec: v1alpha1.WebAppSpec{Image: "web:1"}}, metav1.CreateOptions{})
				f.must(err)
			}
			patch, err := yaml.YAMLToJSON([]byte(`[{op: add, path: /spec, value: {ports: [{port: 80}], template: {spec: ` + pod + `}}}]`))
			f.must(err)
			app, err := f.apps.Patch(f.Context(), name, types.JSONPatchType, patch, metav1.PatchOptions{})
			f.must(err)
			poll.Eventually(t, "the observedGeneration of "+name, func() error {
				app, err = f.apps.Get(f.Context(), name, metav1.GetOptions{})
				f.must(err)
				return equal(app.Status.ObservedGeneration, app.Generation)
			})
			if ready := meta.FindStatusCondition(app.Status.Conditions, "Ready"); ready.Reason != "RollingOut" {
				f.Errorf("%s: got the reason %s (%s), want RollingOut", name, ready.Reason, ready.Message)
				continue
			}
			got, err := deployments.Get(f.Context(), name, metav1.GetOptions{})
			f.must(err)
			want := &appsv1.Deployment{ObjectMeta: metav1.ObjectMeta{Name: "new"}, Spec: got.Spec}
			want.Spec.Template.Spec = app.Spec.Template.Spec
			if !strings.Contains(pod, "readinessProbe") {
				want.Spec.Template.Spec.Containers[0].ReadinessProbe = &corev1.Probe{
					ProbeHandler: corev1.ProbeHandler{TCPSocket: &corev1.TCPSocketAction{Port: intstr.FromInt32(80)}}}
			}
			addPreStopHook(&want.Spec.Template.Spec)
			want, err = deployments.Create(f.Context(), want, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
			f.must(err)
			if withoutEmptyStructs(want.Spec) != withoutEmptyStructs(got.Spec) {
				f.Errorf("%s (-want +got): %s", name, diff.Diff(want.Spec, got.Spec))
			}
		}
		f.discardWrites()
		f.expectWrites() // which reconciles all of them again
		f.restartControllers()
		f.expectWrites()
	}
}

func TestRejectedTemplateLeavesChildrenAlone(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.rollOut()
	f.waitForCondition("Ready", "True Available")
	f.settle()
	f.patchApp(`{"ports": [{"port": 80}],
		"template": {"spec": {"containers": [{"name": "app", "volumeMounts": [{"name": "typo", "mountPath": "/a"}]}]}}}`)
	f.check("the message", contains(f.waitForCondition("Degraded", "True Invalid"), "volumeMounts[0].name"))
	for _, write := range f.settle() {
		if strings.HasPrefix(write, "PATCH") {
			f.check("a patch", equal(write, "PATCH deployments/web 422"))
		}
	}
	f.check("status.readyReplicas", equal(f.getApp().Status.ReadyReplicas, 2))
}

func TestConfigMapOfTemplateRollsPods(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.patchApp(`{"template": {"spec": {"containers": [], "volumes": [{"name": "v", "configMap": {"name": "c", "optional": true}}]}}}`)
	f.waitForCondition("Ready", "False RollingOut")
	hash := func(d *appsv1.Deployment) string { return d.Spec.Template.Annotations["platform.tejo.dev/config-hash"] }
	previous := ""
	for _, value := range []string{"created", "changed"} {
		f.must(f.control.Apply(t.Context(), fmt.Appendf(nil,
			"apiVersion: v1\nkind: ConfigMap\nmetadata: {name: c, namespace: %s}\ndata: {a: %s}", f.ns, value)))
		previous = hash(f.waitForDeployment("another hash", func(d *appsv1.Deployment) bool { return hash(d) != previous }))
	}
}

// The Deployment is spelled out, because a controller that applies another pod template rolls the pods of every WebApp.
func TestUpgradeKeepsThePodTemplate(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	settings := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings"}, Data: map[string]string{"a": "1"}}
	_, err := f.configMaps().Create(t.Context(), settings, metav1.CreateOptions{})
	f.must(err)
	f.createApp(func(s *v1alpha1.WebAppSpec) { s.ConfigRef, s.Replicas = "settings", nil })
	owner, err := json.Marshal(metav1.NewControllerRef(f.getApp(), v1alpha1.SchemeGroupVersion.WithKind("WebApp")))
	f.must(err)
	before, err := f.deployments().Patch(t.Context(), "web", types.ApplyPatchType, fmt.Appendf(nil, `
apiVersion: apps/v1
kind: Deployment
metadata:
  name: web
  labels: &labels {platform.tejo.dev/webapp: web, app.kubernetes.io/name: web, app.kubernetes.io/managed-by: steadwatch}
  ownerReferences: [%s]
spec:
  replicas: 4
  selector: {matchLabels: {platform.tejo.dev/webapp: web}}
  template:
    metadata:
      labels: *labels
      annotations: {platform.tejo.dev/config-hash: settings/20a6247fd92cfd68428d84fed9139384}
    spec:
      containers:
      - name: app
        image: web:1
        ports: [{name: http, containerPort: 8080, protocol: TCP}]
        readinessProbe: {tcpSocket: {port: 8080}}
        lifecycle: {preStop: {sleep: {seconds: 5}}}
        envFrom: [{configMapRef: {name: settings}}]`, owner), metav1.PatchOptions{FieldManager: "steadwatch-webapp"})
	f.must(err)
	f.startControllers()
	f.waitForCondition("Ready", "False RollingOut")
	f.waitForDeployment("the same spec", func(d *appsv1.Deployment) bool { return equality.Semantic.DeepEqual(d.Spec, before.Spec) })
}

func TestEditedPortsAndLabelsAreReverted(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	want := f.waitForDeployment("created", hasImage("web:1"))
	for _, operation := range []string{
		`{"op": "add", "path": "/spec/template/spec/containers/0/ports/0/containerPort", "value": 9090}`,
		`{"op": "add", "path": "/spec/template/spec/containers/0/ports/0/protocol", "value": "UDP"}`,
		`{"op": "remove", "path": "/metadata/labels"}`, // which takes it out of the cache
	} {
		f.patchDeployment(types.JSONPatchType, "["+operation+"]")
		f.waitForDeployment("reverted", func(d *appsv1.Deployment) bool {
			return equality.Semantic.DeepEqual(d.Spec, want.Spec) && len(d.Labels) == len(want.Labels)
		})
	}
	f.patchService(types.JSONPatchType, `[{"op": "add", "path": "/spec/ports/0/port", "value": 9090}]`)
	poll.Eventually(t, "the Service's port to be reverted", func() error {
		s, err := f.services().Get(t.Context(), "web", metav1.GetOptions{})
		f.must(err)
		if ports := s.Spec.Ports; len(ports) != 1 || ports[0].Port != 8080 {
			return fmt.Errorf("got %+v, want only port 8080", ports)
		}
		return nil
	})
}

func TestFightOverAFieldSettles(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp()
	f.waitForCondition("Ready", "False RollingOut")
	scale := func() {
		_, err := f.deployments().Patch(t.Context(), "web", types.MergePatchType,
			[]byte(`{"spec": {"replicas": 7}}`), metav1.PatchOptions{FieldManager: "autoscaler"}, "scale")
		f.must(err)
	}
	poll.Eventually(t, "the status to name the other field manager", func() error {
		scale()
		message := meta.FindStatusCondition(f.getApp().Status.Conditions, "Degraded").Message
		return contains(message, `field manager "autoscaler" keeps changing .spec.replicas`)
	})

	// Other fields, and the other child, are still looked after. How the fight goes on is tested on a fake clock.
	f.patchService(types.MergePatchType, `{"spec":{"selector":{"x":"y"}}}`)
	poll.Eventually(t, "the Service to be reverted", func() error {
		s, err := f.services().Get(t.Context(), "web", metav1.GetOptions{})
		f.must(err)
		return equal(s.Spec.Selector["x"], "")
	})
	f.patchDeployment(types.JSONPatchType, `[{"op": "replace", "path": "/spec/template/spec/containers/0/image", "value": "by-hand"}]`)
	f.waitForDeployment("our image", hasImage("web:1"))
	f.waitForCondition("Degraded", "True FieldManagerConflict")

	scale()
	f.patchApp(`{"image": "web:2"}`)
	f.waitForCondition("Degraded", "False AsExpected")
	f.waitForDeployment("reverted after the fight", hasReplicas(2))
}
