package child_test

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/tools/record"
)

// deploymentWith returns a manifest whose only container has the given fields.
func deploymentWith(fields string) string {
	return `{apiVersion: apps/v1, kind: Deployment, metadata: {name: x}, spec: {paused: true, selector: {matchLabels: {a: b}},
 template: {metadata: {labels: {a: b}}, spec: {containers: [{name: app, ` + fields + `}]}}}}`
}

func templateOf(o object) string {
	template, _, _ := unstructured.NestedFieldNoCopy(o.Object, "spec", "template")
	return toJSON(template)
}

// undo sends the patch of kubectl rollout undo, as a field manager of its own.
func (f *fixture) undo(earlier object) {
	patch := fmt.Appendf(nil, `[{"op": "replace", "path": "/spec/template", "value": %s},
 {"op": "replace", "path": "/metadata/annotations", "value": %s}]`, templateOf(earlier), toJSON(earlier.GetAnnotations()))
	_, err := f.other.Patch(f.t.Context(), "x", types.JSONPatchType, patch, metav1.PatchOptions{FieldManager: "any-dashboard"})
	mustSucceed(f.t, err)
	f.waitForDeploymentController()
	f.syncCache()
}

// release applies manifest, checks that a second apply sends nothing, and returns the child.
func (f *fixture) release(manifest string) object {
	f.t.Helper()
	f.mustApply(manifest)
	f.syncCache()
	f.mustApply(manifest)
	f.expectRequests()
	return f.live()
}

func TestUndoLeavesNothingBehind(t *testing.T) {
	t.Parallel()
	for name, earlier := range map[string]string{
		"a variable":         `image: one, env: [{name: OLD, value: a}]`,
		"only an addition":   `image: two, command: [sleep]`,
		"a port":             `image: one, ports: [{name: http, containerPort: 80}]`,
		"another handler":    `image: one, readinessProbe: {tcpSocket: {port: 80}}`,
		"a probe":            `image: one, livenessProbe: {httpGet: {port: 80}}`,
		"a struct":           `image: one, securityContext: {runAsUser: 1}`,
		"a second container": `image: one}, {name: debug, image: debug`,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f, current := newFixture(t, deployments), deploymentWith(`image: two, readinessProbe: {httpGet: {port: 80}}`)
			f.release(deploymentWith(earlier))
			first := f.edit(setField(podSpec+"/hostname", "theirs")) // which both revisions have
			f.syncCache()
			want := templateOf(f.release(current))

			f.undo(first)

			if got := templateOf(f.release(current)); got != want {
				t.Errorf("got the template %s, want %s", got, want)
			}
		})
	}
}

func TestUndoCostsAnInjectedContainerNoField(t *testing.T) {
	t.Parallel()
	f := newFixture(t, deployments)
	f.release(deploymentWith(`image: one, command: [old]`))
	first := f.edit(setField(podSpec+"/containers/-", "{name: mesh, image: mesh-1}"))
	f.syncCache()
	want := templateOf(f.release(deploymentWith(`image: two`)))
	f.edit(setField(podSpec+"/containers/1/image", "mesh-2"))

	f.undo(first)

	if got := templateOf(f.release(deploymentWith(`image: two`))); got != want {
		t.Errorf("got the template %s, want %s", got, want)
	}
}

func TestUndoOfAnEditStaysAfterANewConfigurationWithTheSameTemplate(t *testing.T) {
	t.Parallel()
	f, manifest := newFixture(t, deployments), deploymentWith(`image: one`)
	scaled := strings.Replace(manifest, "paused: true", "paused: true, replicas: 2", 1)
	f.release(manifest)
	first := f.edit(setField(podSpec+"/hostname", "first"))
	f.edit(setField(podSpec+"/hostname", "second"))
	f.syncCache()
	f.release(scaled)

	f.undo(first)

	if got, want := templateOf(f.release(scaled)), templateOf(first); got != want {
		t.Errorf("got the template %s, want %s", got, want)
	}
}

func TestDroppedFieldIsRemovedAlthoughAnEditHadSetItFirst(t *testing.T) {
	t.Parallel()
	const theirs, both = `{name: THEIRS, value: a}`, `{name: BOTH, value: a}`
	f := newFixture(t, deployments)
	f.release(deploymentWith(`image: one`))
	want := templateOf(f.edit(setField(container+"/env", "["+theirs+"]"), setField(container+"/resources", "{limits: {cpu: 1}}")))
	f.edit(setField(container+"/env/-", both))
	f.syncCache()
	f.release(deploymentWith(`image: one, resources: {}, env: [` + both + `]`))

	if got := templateOf(f.release(deploymentWith(`image: one`))); got != want {
		t.Errorf("got the template %s, want %s", got, want)
	}
}

// The edit also manages the struct, which would be invalid without its only field.
func TestStructOfAnEditGoesWithItsLastField(t *testing.T) {
	t.Parallel()
	const profile = `{seccompProfile: {type: RuntimeDefault}}`
	f := newFixture(t, deployments)
	f.release(deploymentWith(`image: one`))
	f.edit(setField(container+"/securityContext", profile))
	f.syncCache()
	f.release(deploymentWith(`image: one, securityContext: ` + profile))

	if got := templateOf(f.release(deploymentWith(`image: one`))); strings.Contains(got, "seccompProfile") {
		t.Errorf("got the template %s, want no seccompProfile", got)
	}
}

// setBy sets the fields of manifest as another writer, before the Set configures them.
var setBy = map[string]func(f *fixture, manifest string){
	"an edit":  func(f *fixture, manifest string) { f.patch(types.StrategicMergePatchType, manifest) },
	"an apply": func(f *fixture, manifest string) { f.patch(types.ApplyPatchType, manifest) },
}

func (f *fixture) patch(patchType types.PatchType, manifest string) {
	f.t.Helper()
	options := metav1.PatchOptions{FieldManager: "other"}
	if patchType == types.ApplyPatchType {
		options.Force = new(true)
	}
	_, err := f.other.Patch(f.t.Context(), "x", patchType, []byte(toJSON(parseYAML(manifest))), options)
	mustSucceed(f.t, err)
	f.waitForDeploymentController()
	f.syncCache()
}

func TestDroppedFieldStaysOnlyIfAnotherWriterHasAppliedIt(t *testing.T) {
	t.Parallel()
	for writer, set := range setBy {
		for name, fields := range map[string]string{
			"a probe and a variable": `livenessProbe: {httpGet: {port: 80}}, env: [{name: A, value: a}]`,
			"a hook":                 `lifecycle: {preStop: {httpGet: {port: 80}}}`,
			"a struct":               `securityContext: {runAsUser: 1}`,
			"a container":            `workingDir: /a}, {name: debug, image: debug`,
		} {
			t.Run(writer+"/"+name, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, deployments)
				want := templateOf(f.release(deploymentWith(`image: one`)))
				set(f, deploymentWith(`image: one, `+fields))
				if shared := templateOf(f.release(deploymentWith(`image: one, ` + fields))); writer == "an apply" {
					want = shared
				}

				if got := templateOf(f.release(deploymentWith(`image: one`))); got != want {
					t.Errorf("got the template %s, want %s", got, want)
				}
			})
		}
	}
}

// A plain apply would leave an empty variable and a probe for "/", and reject the container.
func TestChangedItemIsRemovedAsAWhole(t *testing.T) {
	t.Parallel()
	for writer, set := range setBy {
		for name, fields := range map[string]string{
			"a variable":  `image: one, env: [{name: A, value: %s}]`,
			"a probe":     `image: one, livenessProbe: {httpGet: {port: 80, path: /%s}}`,
			"a container": `image: one}, {name: debug, args: [a], image: %s`,
		} {
			t.Run(writer+"/"+name, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, deployments)
				want := templateOf(f.release(deploymentWith(`image: one`)))
				set(f, deploymentWith(fmt.Sprintf(fields, "first")))
				f.release(deploymentWith(fmt.Sprintf(fields, "second")))

				if got := templateOf(f.release(deploymentWith(`image: one`))); got != want {
					t.Errorf("got the template %s, want %s", got, want)
				}
			})
		}
	}
}

func TestContainerStaysIfItsImageWasNeverConfigured(t *testing.T) {
	t.Parallel()
	for writer, set := range setBy {
		t.Run(writer, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, deployments)
			f.release(deploymentWith(`image: one`))
			set(f, deploymentWith(`image: one}, {name: mesh, image: mesh`))
			want := templateOf(f.live())
			f.release(deploymentWith(`image: one}, {name: mesh, resources: {limits: {cpu: 1}}`))

			if got := templateOf(f.release(deploymentWith(`image: one`))); got != want {
				t.Errorf("got the template %s, want %s", got, want)
			}
		})
	}
}

func TestApplierKeepsOnlyItsOwnFieldsOfAContainer(t *testing.T) {
	t.Parallel()
	const probe, variable = `, livenessProbe: {httpGet: {port: 80}}`, `, env: [{name: A, value: a}]`
	f, events := newFixture(t, deployments), record.NewFakeRecorder(10)
	f.set.SetEvents(events)
	want := templateOf(f.release(deploymentWith(`image: one` + probe)))
	f.patch(types.ApplyPatchType, deploymentWith(`image: one`+probe))
	f.edit(setField(container+"/env", "[{name: A, value: a}]"))
	f.syncCache()
	f.release(deploymentWith(`image: one` + probe + variable))

	if got := templateOf(f.release(deploymentWith(`image: one`))); got != want {
		t.Errorf("got the template %s, want %s", got, want)
	}
	if len(events.Events) != 2 {
		t.Fatalf("got %d Events, want 2", len(events.Events))
	}
	if got, want := <-events.Events, `.env[name="A"] (set by field manager "intruder")`; !strings.Contains(got, want) {
		t.Errorf("got the Event %q, want it to contain %q", got, want)
	}
	expectEvent(t, events, `FieldKept`, `.livenessProbe.httpGet.port (set by field manager "other")`)
}

// expectEvent checks that events holds exactly one Event, which contains all the parts.
func expectEvent(t *testing.T, events *record.FakeRecorder, parts ...string) {
	t.Helper()
	if len(events.Events) != 1 {
		t.Fatalf("got %d Events, want 1", len(events.Events))
	}
	got := <-events.Events
	for _, part := range parts {
		if !strings.Contains(got, part) {
			t.Errorf("got the Event %q, want it to contain %q", got, part)
		}
	}
}

func TestRefusedRemovalDoesNotBlockARelease(t *testing.T) {
	t.Parallel()
	f, events := newFixture(t, deployments), record.NewFakeRecorder(10)
	f.set.SetEvents(events)
	f.release(deploymentWith(`image: one`))
	f.edit(setField(container+"/image", "hotfix"))
	f.syncCache()
	f.release(deploymentWith(`image: hotfix`))

	if got := templateOf(f.release(deploymentWith(`workingDir: /new`))); !strings.Contains(got, "/new") {
		t.Errorf("got the template %s, want the new directory", got)
	}
	expectEvent(t, events, `FieldKept`, `.image (set by field manager "intruder")`)
}

func TestRefusedRemovalDoesNotLeaveAServicePublicSilently(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: v1, kind: Service, metadata: {name: x}, spec: {selector: {a: b}, %s}}`
	public := fmt.Sprintf(manifest, `type: LoadBalancer, ports: [{name: b, port: 81}]`)
	f := newFixture(t, services)
	f.release(fmt.Sprintf(manifest, `ports: [{name: a, port: 80}]`))
	f.patch(types.StrategicMergePatchType, public)
	f.release(public)

	if _, err := f.apply(fmt.Sprintf(manifest, ``)); err == nil {
		t.Fatal("got no error, want Invalid for a Service without ports")
	}
	repaired := f.release(fmt.Sprintf(manifest, `ports: [{name: b, port: 81}]`))
	if spec := toJSON(repaired.Object["spec"]); !strings.Contains(spec, `"type":"ClusterIP"`) {
		t.Errorf("got the spec %s, want the type ClusterIP", spec)
	}
}

func TestRejectedConfigurationTakesNoField(t *testing.T) {
	t.Parallel()
	f := newFixture(t, deployments)
	f.release(deploymentWith(`image: one`))
	f.edit(setField(container+"/workingDir", "/a"))
	f.syncCache()
	before := f.release(deploymentWith(`image: one, workingDir: /a`))

	if _, err := f.apply(deploymentWith(`image: one, imagePullPolicy: Unknown`)); err == nil {
		t.Fatal("got no error, want Invalid")
	}
	if f.live().GetResourceVersion() != before.GetResourceVersion() {
		t.Errorf("got a write among the requests %q, want none", f.requests)
	}
}

func TestSharedFieldOfAnotherKindStays(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: v1, kind: ConfigMap, metadata: {name: x}, data: {a: a, %s}}`
	f := newFixture(t, configMaps)
	f.release(fmt.Sprintf(manifest, ""))
	f.patch(types.MergePatchType, `{data: {b: b}}`)
	f.release(fmt.Sprintf(manifest, "b: b"))

	if got, want := toJSON(f.release(fmt.Sprintf(manifest, "")).Object["data"]), `{"a":"a","b":"b"}`; got != want {
		t.Errorf("got the data %s, want %s", got, want)
	}
}

func TestSharedSourceRangesGoOnlyWithTheLoadBalancer(t *testing.T) {
	t.Parallel()
	const manifest = `{apiVersion: v1, kind: Service, metadata: {name: x, %s}, spec: {ports: [{port: 80}], %s}}`
	const annotation = `annotations: {service.beta.kubernetes.io/load-balancer-source-ranges: 10.0.0.0/8}`
	for name, restricted := range map[string]string{
		"the field":      fmt.Sprintf(manifest, ``, `type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]`),
		"the annotation": fmt.Sprintf(manifest, annotation, `type: LoadBalancer`),
	} {
		for next, wantRanges := range map[string]bool{`type: LoadBalancer`: true, ``: false} {
			t.Run(name+"/"+next, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, services)
				f.release(fmt.Sprintf(manifest, ``, ``))
				f.patch(types.StrategicMergePatchType, restricted)
				f.release(restricted)

				if got := toJSON(f.release(fmt.Sprintf(manifest, ``, next))); strings.Contains(got, "10.0.0.0/8") != wantRanges {
					t.Errorf("got %s, want source ranges: %t", got, wantRanges)
				}
			})
		}
	}
}

func TestServiceStopsBeingPublic(t *testing.T) {
	t.Parallel()
	service := func(fields string) string {
		return `{apiVersion: v1, kind: Service, metadata: {name: x}, spec: {ports: [{port: 80}], ` + fields + `}}`
	}
	for writer, set := range setBy {
		for _, private := range []string{``, `type: ClusterIP`} {
			t.Run(writer+"/"+private, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, services)
				f.release(service(``))
				set(f, service(`type: LoadBalancer, loadBalancerSourceRanges: [10.0.0.0/8]`))
				if spec := toJSON(f.release(service(`type: LoadBalancer`)).Object["spec"]); !strings.Contains(spec, "10.0.0.0/8") {
					t.Fatalf("got the spec %s, want the source ranges of the other writer", spec)
				}

				if spec := toJSON(f.release(service(private)).Object["spec"]); !strings.Contains(spec, `"type":"ClusterIP"`) {
					t.Errorf("got the spec %s, want the type ClusterIP", spec)
				}
			})
		}
	}
}

// Kubernetes documents this as the way to hand the replicas to an autoscaler.
func TestDroppedReplicasStayIfAnotherWriterHasAppliedThem(t *testing.T) {
	t.Parallel()
	f, manifest := newFixture(t, deployments), deploymentWith(`image: one`)
	f.release(strings.Replace(manifest, "paused: true", "paused: true, replicas: 3", 1))
	f.patch(types.ApplyPatchType, `{apiVersion: apps/v1, kind: Deployment, metadata: {name: x}, spec: {replicas: 3}}`)

	if got, _, _ := unstructured.NestedInt64(f.release(manifest).Object, "spec", "replicas"); got != 3 {
		t.Errorf("got %d replicas, want 3", got)
	}
}

func TestUndoAcrossAReleaseKeepsWhatWasSetByHand(t *testing.T) {
	t.Parallel()
	f := newFixture(t, deployments)
	f.release(deploymentWith(`image: one, command: [old], resources: {limits: {cpu: 1}}`))
	first := f.edit(setField(container+"/resources/limits/memory", "1Gi"))
	f.syncCache()
	want := templateOf(f.release(deploymentWith(`image: two`)))
	f.edit(setField(container+"/resources/limits/memory", "2Gi"))

	f.undo(first)

	if got := templateOf(f.release(deploymentWith(`image: two`))); got != want {
		t.Errorf("got the template %s, want %s", got, want)
	}
}

func TestUndoToARevisionWithoutARecordRemovesNothing(t *testing.T) {
	t.Parallel()
	const fields = `, ports: [{name: http, containerPort: 80}], livenessProbe: {httpGet: {port: 80}}`
	f := newFixture(t, deployments)
	first := f.release(deploymentWith(`image: one` + fields))
	unstructured.RemoveNestedField(first.Object, "metadata", "annotations", "steadwatch.tejo.dev/template-fields")
	f.release(deploymentWith(`image: two`))

	f.undo(first)

	want := strings.Replace(templateOf(first), `"one"`, `"two"`, 1)
	if got := templateOf(f.release(deploymentWith(`image: two`))); got != want {
		t.Errorf("got the template %s, want %s", got, want)
	}
}

func TestDroppedVolumeStaysOnlyWhileAnotherWriterMountsIt(t *testing.T) {
	t.Parallel()
	const mount = `volumeMounts: [{name: logs, mountPath: /logs}]`
	withVolume := func(fields string) string {
		return strings.Replace(deploymentWith(fields), "containers:", "volumes: [{name: logs, emptyDir: {medium: Memory}}], containers:", 1)
	}
	for writer, set := range setBy {
		for name, test := range map[string]struct {
			theirs string
			stays  bool
		}{
			"their sidecar": {`image: one}, {name: shipper, image: shipper, ` + mount, true},
			"our container": {`image: one, ` + mount, writer == "an apply"},
		} {
			t.Run(writer+" mounts it in "+name, func(t *testing.T) {
				t.Parallel()
				f := newFixture(t, deployments)
				f.release(deploymentWith(`image: one`))
				set(f, withVolume(test.theirs))
				f.release(withVolume(`image: one, ` + mount))

				template := templateOf(f.release(deploymentWith(`image: two`)))

				if got := strings.Contains(template, "Memory"); got != test.stays {
					t.Errorf("got the template %s, want the volume to stay: %t", template, test.stays)
				}
			})
		}
	}
}

func TestUndoToATemplateThatIsTooLargeForARecordNamesWhatStays(t *testing.T) {
	t.Parallel()
	var variables string
	for n := range 700 {
		variables += fmt.Sprintf(`{name: V%d, value: a}, `, n)
	}
	f, events := newFixture(t, deployments), record.NewFakeRecorder(10)
	first := f.release(deploymentWith(`image: one, env: [` + variables + `{name: DROPPED, value: a}]`))
	current := deploymentWith(`image: one, env: [` + variables + `]`)
	f.release(current)
	f.set.SetEvents(events)
	f.undo(first)

	f.release(current)

	close(events.Events)
	var kept []string
	for event := range events.Events {
		if strings.Contains(event, "FieldKept") {
			kept = append(kept, event)
		}
	}
	if want := `.env[name="DROPPED"] (set by field manager "any-dashboard").`; len(kept) != 1 || !strings.Contains(kept[0], want) {
		t.Errorf("got the Events %q, want one that contains %q", kept, want)
	}
}
