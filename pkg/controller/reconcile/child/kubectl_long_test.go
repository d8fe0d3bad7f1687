//go:build long

package child_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

// These tests compare Apply with the request of kubectl apply --server-side. Their control planes
// have no controllers, so that nobody else writes to the objects.

// password is a part of most values in the Secrets of these tests. It is also a valid number.
const password, encodedPassword = "73915", "NzM5MTU="

var validManifests = []string{
	`{apiVersion: v1, kind: Secret, metadata: {name: x}, type: Opaque, immutable: false, data: {a: NzM5MTU=}, stringData: {b: p73915}}`,
	`{apiVersion: v1, kind: ConfigMap, data: {a: one}, binaryData: {b: YQ==},
 metadata: {name: x, namespace: "", labels: {a: b}, annotations: {a: b}, finalizers: [example.com/a],
  ownerReferences: [{apiVersion: v1, kind: Pod, name: p, uid: u, controller: false, blockOwnerDeletion: true}]}}`,
	`{apiVersion: v1, kind: Service, metadata: {name: x},
 spec: {type: ClusterIP, selector: {a: b}, ports: [{name: http, port: 80, protocol: TCP, targetPort: http}]}}`,
	`{apiVersion: apps/v1, kind: Deployment, metadata: {name: x}, spec: {replicas: 1, selector: {matchLabels: {a: b}},
 strategy: {type: RollingUpdate, rollingUpdate: {maxSurge: 1}}, template: {metadata: {labels: {a: b}}, spec: {
  nodeSelector: {a: b}, volumes: [{name: v, secret: {secretName: s, defaultMode: 256}}],
  containers: [{name: a, image: a, args: [a], ports: [{name: http, containerPort: 80, protocol: TCP}], env: [{name: A, value: a}],
   resources: {limits: {cpu: 1}}, readinessProbe: {httpGet: {port: 80}}, volumeMounts: [{name: v, mountPath: /v}]}]}}}}`,
	`{apiVersion: batch/v1, kind: Job, metadata: {name: x},
 spec: {suspend: true, backoffLimit: 1, template: {spec: {restartPolicy: Never, containers: [{name: a, image: a}]}}}}`,
	`{apiVersion: rbac.authorization.k8s.io/v1, kind: Role, metadata: {name: x},
 rules: [{apiGroups: [""], resources: [pods], resourceNames: [a], verbs: [get]}]}`,
	`{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: x},
 spec: {podSelector: {}, ingress: [{from: [{podSelector: {matchLabels: {a: b}}}], ports: [{port: 80, protocol: TCP}]}]}}`,
	`{apiVersion: test.example.com/v1, kind: Widget, metadata: {name: x, labels: {a: b}},
 spec: {rules: [{path: /}], ref: {path: /, weight: 2}, tags: [a], values: {a: b, ports: [{protocol: a}]}}}`,
}

// mistakesFor returns what a template might render instead of value, by description.
func mistakesFor(value any) map[string]any {
	mistakes := map[string]any{"in a list": []any{value}}
	for _, text := range []string{`null`, `""`, `{}`, `[]`, `yes`, `0`, `0123`, `73915`, `73915.10`, `73915678901234567890`,
		`text`, `"73915"`, `"key:73915"`, `{a: 73915}`, `[null]`, `"<a>\u00e9\n"`} {
		mistakes[text] = parseYAML("value: " + text)["value"]
	}
	switch value := value.(type) {
	case map[string]any:
		for _, field := range []string{`unknown: a`, `unknown: {}`, `stringData: {c: p73915}`} {
			more := maps.Clone(value)
			maps.Copy(more, parseYAML(field))
			mistakes["with "+field] = more
		}
	case []any:
		mistakes["without the dash"] = value[0]
		mistakes["twice"] = slices.Concat(value, value)
	case bool, int64:
		mistakes["in quotes"] = fmt.Sprint(value)
	}
	return mistakes
}

// variantsOf returns copies of value that each have one mistake, by description.
func variantsOf(value any) map[string]any {
	variants := map[string]any{}
	for name, mistake := range mistakesFor(value) {
		variants[" = "+name] = mistake
	}
	switch value := value.(type) {
	case map[string]any:
		for key, field := range value {
			for name, variant := range variantsOf(field) {
				changed := maps.Clone(value)
				changed[key] = variant
				variants["."+key+name] = changed
			}
		}
	case []any:
		for name, variant := range variantsOf(value[0]) {
			variants["[0]"+name] = append([]any{variant}, value[1:]...)
		}
	}
	return variants
}

// withoutUnset returns a copy of document without what Apply treats as absent on purpose.
func withoutUnset(document map[string]any) map[string]any {
	var drop func(name string, value any)
	drop = func(name string, value any) {
		items, _ := value.([]any)
		for _, item := range items {
			drop(name, item)
		}
		fields, _ := value.(map[string]any)
		isData := document["apiVersion"] == "v1" && slices.Contains([]string{"data", "binaryData", "stringData"}, name)
		for key, field := range fields {
			switch {
			case field == nil && isData:
				fields[key] = ""
			case field == nil, key == "protocol" && field == "" && document["kind"] != "Widget":
				delete(fields, key)
			}
			drop(key, field)
		}
	}
	result := runtime.DeepCopyJSON(document)
	drop("", result)
	metadata, _ := result["metadata"].(map[string]any)
	maps.DeleteFunc(metadata, func(_ string, value any) bool {
		return value == "" || cmp.Equal(value, []any{}) || cmp.Equal(value, map[string]any{})
	})
	return result
}

func (f *fixture) applyLikeKubectl(document map[string]any) (object, error) {
	name, _, _ := unstructured.NestedString(document, "metadata", "name")
	data, _ := json.Marshal(document) // cannot fail: it was decoded from JSON
	return f.other.Patch(f.t.Context(), name, types.ApplyPatchType, data,
		metav1.PatchOptions{FieldManager: "kubectl", Force: new(true), FieldValidation: metav1.FieldValidationStrict})
}

// applyAndCache applies document, and puts the result into the cache.
func (f *fixture) applyAndCache(document map[string]any) (object, error) {
	f.requests = nil
	applied, err := f.set.Apply(f.t.Context(), f.owner, child.Unstructured(document))
	if err == nil {
		trimmed := applied.DeepCopy()
		child.NewTrimmer()(trimmed)
		mustSucceed(f.t, f.cached.GetIndexer().Add(trimmed))
	}
	return applied, err
}

// remove deletes o at once. It does nothing if o is nil.
func (f *fixture) remove(o object) {
	if o == nil {
		return
	}
	if len(o.GetFinalizers()) > 0 {
		patch := []byte(`{"metadata": {"finalizers": null}}`)
		_, err := f.other.Patch(f.t.Context(), o.GetName(), types.MergePatchType, patch, metav1.PatchOptions{})
		mustSucceed(f.t, err)
	}
	options := metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationBackground), GracePeriodSeconds: new(int64)}
	mustSucceed(f.t, f.other.Delete(f.t.Context(), o.GetName(), options))
	mustSucceed(f.t, f.cached.GetIndexer().Delete(o))
}

var allocated = regexp.MustCompile(`"clusterIPs?":\[?"[\d.]+"\]?|"(nodePort|healthCheckNodePort)":\d+|kube-api-access-\w+`)

// stored returns the JSON of o, without what Apply adds and what the API server allocates.
func (f *fixture) stored(original object) string {
	o := original.DeepCopy()
	refs := slices.DeleteFunc(o.GetOwnerReferences(), func(ref metav1.OwnerReference) bool { return ref.UID == f.owner.UID })
	o.SetOwnerReferences(append([]metav1.OwnerReference{}, refs...))
	annotations := map[string]string{}
	maps.Copy(annotations, o.GetAnnotations())
	maps.DeleteFunc(annotations, func(key, _ string) bool { return strings.HasPrefix(key, "steadwatch.tejo.dev/") })
	o.SetAnnotations(annotations)
	for _, field := range []string{"namespace", "resourceVersion", "generation", "creationTimestamp", "managedFields"} {
		unstructured.RemoveNestedField(o.Object, "metadata", field)
	}
	data, _ := json.Marshal(o.Object) // cannot fail: it was decoded from JSON
	return allocated.ReplaceAllString(strings.ReplaceAll(string(data), string(o.GetUID()), "UID"), "ALLOCATED")
}

// rewrittenField matches the API server's error for a namespace or an owner reference that does not fit the schema.
// This is the only known difference: Apply can accept such a document. It reads and rewrites both fields with the
// accessors of Unstructured, which drop a value of the wrong type, so the API server never sees the mistake.
var rewrittenField = regexp.MustCompile(
	`^failed to create typed patch object \(.*?\): (errors:\s+)?\.metadata\.(namespace|ownerReferences)\b`)

// expectSame applies document, and compares the outcome with kubectl's outcome. It also
// checks that neither this Set nor a new one sends the document again.
func (f *fixture) expectSame(name string, document map[string]any, want object, wantErr error) object {
	f.t.Helper()
	got, err := f.applyAndCache(document)
	switch {
	case err != nil && wantErr == nil:
		f.t.Errorf("%s: got error %v, want none", name, err)
	case err == nil && wantErr != nil && rewrittenField.MatchString(wantErr.Error()):
	case err == nil && wantErr != nil:
		f.t.Errorf("%s: got %s, want an error like %v", name, f.stored(got), wantErr)
	case err == nil && f.stored(got) != f.stored(want):
		f.t.Errorf("%s: got %s, want %s", name, f.stored(got), f.stored(want))
	case err == nil:
		restarted := child.NewSetOn(ownerKind, noOwners(), f.cached, child.Dynamic(f.client, meta.RESTScopeNamespace), fieldManager)
		for _, f.set = range []*child.Set[object]{f.set, restarted} {
			if _, err := f.applyAndCache(document); err != nil || len(f.requests) > 0 {
				f.t.Errorf("%s: a second Apply: got error %v and the requests %q, want none", name, err, f.requests)
			}
		}
	case f.resource == secrets && quotesSecretValue(name, fmt.Sprint(err, status.FromError(err))):
		f.t.Errorf("%s: got error %v, want one without the value", name, err)
	}
	return got
}

// quotesSecretValue reports whether message contains a value of the Secret that has the described mistake.
// A mistake in another field can contain the number too, and an error may quote that field.
func quotesSecretValue(mistake, message string) bool {
	isInValues := strings.HasPrefix(mistake, ".data") || strings.HasPrefix(mistake, ".stringData")
	return (isInValues && strings.Contains(message, password)) ||
		strings.Contains(message, "p"+password) || strings.Contains(message, encodedPassword)
}

// nullLabel matches the description of a mistake that Apply refuses on purpose: a selector has a null label.
var nullLabel = regexp.MustCompile(`\.(matchLabels|nodeSelector|selector)\.a = null$`)

// Each document differs from a valid manifest in one place. Apply must accept the same documents as kubectl,
// except for a null label in a selector, and store the same objects.
func TestApplyTreatsMistakesInAManifestLikeKubectl(t *testing.T) {
	control := controlplane.ForTest(t, controlplane.Config{})
	mustSucceed(t, control.Apply(t.Context(), []byte(widgetCRD)))
	for _, manifest := range validManifests {
		valid := &unstructured.Unstructured{Object: parseYAML(manifest)}
		resource, _ := meta.UnsafeGuessKindToResource(valid.GroupVersionKind())
		for _, mode := range []string{"create", "update"} {
			t.Run(valid.GetKind()+"/"+mode, func(t *testing.T) {
				t.Parallel()
				f, twin := newFixtureOn(t, control, resource), newFixtureOn(t, control, resource)
				variants, compared, accepted := variantsOf(valid.Object), 0, 0
				needsReset := true
				for _, name := range slices.Sorted(maps.Keys(variants)) {
					document, isMap := variants[name].(map[string]any)
					// A second controller is valid only without the Set's owner reference.
					if !isMap || cmp.Equal(document, valid.Object) || strings.HasSuffix(name, ".controller = yes") {
						continue
					}
					if mode == "update" && needsReset {
						_, err := twin.applyLikeKubectl(valid.Object)
						mustSucceed(t, err)
						_, err = f.applyAndCache(valid.Object)
						mustSucceed(t, err)
					}
					if nullLabel.MatchString(name) {
						if _, err := f.applyAndCache(document); !controller.IsTerminal(err) || len(f.requests) > 0 {
							t.Errorf("%s: got error %v and the requests %q, want a terminal error and no request", name, err, f.requests)
						}
						continue
					}
					want, wantErr := twin.applyLikeKubectl(withoutUnset(document))
					_, hasText, _ := unstructured.NestedFieldNoCopy(document, "stringData", "b")
					if resource == secrets && wantErr == nil && !hasText { // only Apply removes a key that has left stringData
						unstructured.RemoveNestedField(want.Object, "data", "b")
					}
					got := f.expectSame(name, document, want, wantErr)
					twin.remove(want)
					f.remove(got)
					needsReset = got != nil || want != nil
					compared++
					if wantErr == nil {
						accepted++
					}
				}
				t.Logf("compared %d documents, of which %d are valid", compared, accepted)
			})
		}
	}
}

func TestApplyTreatsExportedMetadataLikeKubectl(t *testing.T) {
	f := newFixtureOn(t, controlplane.ForTest(t, controlplane.Config{}), configMaps)
	for _, field := range []string{`resourceVersion: "5"`, `selfLink: /a`, `generation: 5`, `creationTimestamp: "2020-01-01T00:00:00Z"`} {
		document := parse(t, `{apiVersion: v1, kind: ConfigMap, metadata: {`+field+`}}`)
		want, wantErr := f.applyLikeKubectl(document)
		f.remove(want)
		f.remove(f.expectSame(field, document, want, wantErr))
	}
}

// The removal of an excluded field must not change what happens to the rest of the configuration.
// The twin gets the same edits, but has no excluded field.
func TestApplyEditsKeyedListsLikeKubectl(t *testing.T) {
	control := controlplane.ForTest(t, controlplane.Config{})
	manifest := func(container, pod string) string {
		return `{apiVersion: apps/v1, kind: Deployment, metadata: {name: x}, spec: {selector: {matchLabels: {a: b}}, template: {
 metadata: {labels: {a: b}}, spec: {containers: [{name: c, image: c, readinessProbe: {httpGet: {port: 80}}, ` + container + `}], ` +
			pod + `}}}}`
	}
	const (
		volumeA = `{name: a, persistentVolumeClaim: {claimName: a}}`
		volumes = `volumes: [` + volumeA + `, {name: b, persistentVolumeClaim: {claimName: b}}]`
		claimA  = `{name: a, resourceClaimName: a}`
		claims  = `resourceClaims: [` + claimA + `, {name: b, resourceClaimName: b}]`
		hard    = `{topologyKey: zone, whenUnsatisfiable: DoNotSchedule, maxSkew: 3, minDomains: 2}`
		soft    = `{topologyKey: zone, whenUnsatisfiable: ScheduleAnyway, maxSkew: 1}`
	)
	devices := manifest(`volumeDevices: [{name: a, devicePath: /a}, {name: b, devicePath: /b}]`, volumes)
	spread := func(items string) string { return manifest("", "topologySpreadConstraints: ["+items+"]") }
	ownedBy := func(refs string) string {
		return strings.Replace(manifest("", ""), "name: x", "name: x, ownerReferences: ["+refs+"]", 1)
	}
	type edit struct{ before, theirs, after string }
	tests := map[string]edit{
		"dropped device": {before: devices, after: manifest(`volumeDevices: [{name: a, devicePath: /a}]`, `volumes: [`+volumeA+`]`)},
		"moved device":   {before: devices, after: strings.Replace(devices, "/b", "/c", 1)},
		"their device loses its volume": {
			before: manifest(`volumeDevices: [{name: a, devicePath: /a}]`, volumes),
			theirs: setField(container+"/volumeDevices/-", "{name: b, devicePath: /b}"),
			after:  manifest(`volumeDevices: [{name: a, devicePath: /a}]`, `volumes: [`+volumeA+`]`),
		},
		"dropped mount": {
			before: manifest(`volumeMounts: [{name: a, mountPath: /a}, {name: b, mountPath: /b}]`, volumes),
			after:  manifest(`volumeMounts: [{name: a, mountPath: /a}]`, `volumes: [`+volumeA+`]`),
		},
		"dropped claim": {
			before: manifest(`resources: {claims: [{name: a}, {name: b}]}`, claims),
			after:  manifest(`resources: {claims: [{name: a}]}`, `resourceClaims: [`+claimA+`]`),
		},
		"their claim loses its source": {
			before: manifest(`resources: {claims: [{name: a}]}`, claims),
			theirs: setField(container+"/resources/claims/-", "{name: b}"),
			after:  manifest(`resources: {claims: [{name: a}]}`, `resourceClaims: [`+claimA+`]`),
		},
		"unchanged constraints on one key": {before: spread(hard + "," + soft), after: spread(hard + "," + soft)},
		"dropped constraint":               {before: spread(hard + "," + soft), after: spread(soft)},
		"relaxed constraint":               {before: spread(hard), after: spread(soft)},
		"their constraint": {
			before: spread(soft), theirs: setField(podSpec+"/topologySpreadConstraints/0", hard), after: spread(soft),
		},
		"replaced owner reference": {
			before: ownedBy(`{apiVersion: v1, kind: Pod, name: a, uid: a}`), after: ownedBy(`{apiVersion: v1, kind: Pod, name: b, uid: b}`),
		},
		"dropped variable and port": {
			before: manifest(`env: [{name: A}, {name: B}], ports: [{containerPort: 1}, {containerPort: 1, protocol: UDP}]`, ""),
			after:  manifest(`env: [{name: A}], ports: [{containerPort: 1, protocol: UDP}]`, ""),
		},
	}
	for list, item := range map[string]string{
		"hostAliases": `{ip: 10.0.0.%d, hostnames: [a]}`, "imagePullSecrets": `{name: a%d}`, "schedulingGates": `{name: a%d}`,
		"initContainers": `{name: a%d, image: a}`, "tolerations": `{key: a%d}`,
	} {
		two := manifest("", list+": ["+item+", "+item+"]")
		tests["replaced item of "+list] = edit{before: fmt.Sprintf(two, 1, 2), after: fmt.Sprintf(two, 1, 3)}
	}
	for name, test := range tests {
		t.Run(name, func(t *testing.T) {
			f, twin := newFixtureOn(t, control, deployments), newFixtureOn(t, control, deployments)
			f.resource, twin.resource = schema.GroupVersionResource{}, schema.GroupVersionResource{} // no controller to wait for
			f.mustApply(test.before)
			_, err := twin.applyLikeKubectl(parseYAML(test.before))
			mustSucceed(t, err)
			twin.edit(test.theirs)
			f.edit(test.theirs)
			before := f.edit(setField(container+"/readinessProbe", "{tcpSocket: {port: 1}}"))
			f.syncCache()

			want, wantErr := twin.applyLikeKubectl(parseYAML(test.after))
			if wantErr != nil && !apierrors.IsInvalid(wantErr) {
				t.Fatal(wantErr)
			}
			if f.expectSame(name, parseYAML(test.after), want, wantErr) == nil && !cmp.Equal(before, f.live()) {
				t.Errorf("got a write among the requests %q, want none from a failed Apply", f.requests)
			}
		})
	}
}
