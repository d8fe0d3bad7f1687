package child_test

import (
	"encoding/base64"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"reflect"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

const (
	configMap  = `{apiVersion: v1, kind: ConfigMap, data: {a: one, b: ""}}`
	secret     = `{apiVersion: v1, kind: Secret, stringData: {a: one, b: two}}`
	service    = `{apiVersion: v1, kind: Service, spec: {selector: {a: b}, ports: [{name: http, port: 80}]}}`
	deployment = `{apiVersion: apps/v1, kind: Deployment, spec: {replicas: 3, paused: true, selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}}, spec: {volumes: [{name: v, emptyDir: {}}], containers: [{name: app, image: one,
    ports: [{name: http, containerPort: 80}], resources: {limits: {cpu: 0.5}}, readinessProbe: {httpGet: {port: 80}},
    env: [{name: A, value: a}, {name: B, valueFrom: {fieldRef: {fieldPath: metadata.name}}}]}]}}}}`
	widget = `{apiVersion: test.example.com/v1, kind: Widget,
  spec: {rules: [{path: /}], ref: {path: /}, tags: [a, b], values: {image: {tag: one}}}}`
	widgetCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: widgets.test.example.com}
spec:
  group: test.example.com
  scope: Namespaced
  names: {kind: Widget, plural: widgets}
  versions:
  - name: v1
    served: true
    storage: true
    schema:
      openAPIV3Schema:
        type: object
        properties:
          spec:
            type: object
            properties:
              ref: &rule
                type: object
                x-kubernetes-map-type: atomic
                properties: {path: {type: string}, weight: {type: integer, default: 1}}
              rules: {type: array, items: *rule}
              tags: {type: array, x-kubernetes-list-type: set, items: {type: string}}
              values: {type: object, x-kubernetes-preserve-unknown-fields: true}
`
	container = "/spec/template/spec/containers/0"
)

func set(path, value string) string {
	return fmt.Sprintf("{op: add, path: %s, value: %s}", path, value)
}
func remove(path string) string { return fmt.Sprintf("{op: remove, path: %s}", path) }
func content(o object) string   { return fmt.Sprint(o.Object["spec"], o.Object["data"]) }

func TestApplyRevertsDriftAndIsOtherwiseSilent(t *testing.T) {
	check(plane.ForTest(t).Apply(t.Context(), []byte(widgetCRD)))
	for name, test := range map[string]struct {
		resource      schema.GroupVersionResource
		config, drift string
	}{
		"changed value":          {configMaps, configMap, set("/data/b", "other")},
		"removed map":            {configMaps, configMap, remove("/data")},
		"removed hash":           {configMaps, configMap, remove("/metadata/annotations")},
		"stringData":             {secrets, secret, set("/data/a", "eA==")},
		"atomic map":             {services, service, set("/spec/selector/c", "d")},
		"Service port":           {services, service, set("/spec/ports/0/port", "9090")},
		"container port":         {deployments, deployment, set(container+"/ports/0/containerPort", "9090")},
		"normalized quantity":    {deployments, deployment, set(container+"/resources/limits/cpu", "2")},
		"removed list item":      {deployments, deployment, remove(container + "/env/1")},
		"other kind of probe":    {deployments, deployment, set(container+"/readinessProbe", "{tcpSocket: {port: 1}}")},
		"other kind of volume":   {deployments, deployment, set("/spec/template/spec/volumes", "[{name: v, hostPath: {path: /}}]")},
		"defaulted atomic list":  {widgets, widget, set("/spec/rules/0/weight", "2")},
		"defaulted atomic map":   {widgets, widget, set("/spec/ref/weight", "2")},
		"set":                    {widgets, widget, remove("/spec/tags/1")},
		"changed free-form leaf": {widgets, widget, set("/spec/values/image/tag", "other")},
		"removed free-form leaf": {widgets, widget, remove("/spec/values/image/tag")},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, test.resource)
			want := content(f.mustApply(test.config))
			f.expectRequests("PATCH 201")
			f.edit(set("/metadata/labels", "{team: shop}"))
			f.sync()
			f.mustApply(test.config)
			f.expectRequests("")

			f.edit(test.drift)
			f.sync()
			if got := f.mustApply(test.config); content(got) != want || got.GetLabels()["team"] != "shop" {
				t.Errorf("got %s with labels %v, want %s", content(got), got.GetLabels(), want)
			}
			f.sync()
			f.mustApply(test.config)
			f.expectRequests("")
		})
	}
}

func TestOnlyReplacementsAreEvicted(t *testing.T) {
	f := newFixture(t, deployments)
	f.mustApply(deployment)
	before := f.edit(set(container+"/workingDir", "/theirs") + "," + set(container+"/ports/0/containerPort", "9090"))

	_, err := f.apply(strings.Replace(deployment, "image: one", "image: two, imagePullPolicy: Sometimes", 1))
	if !apierrors.IsInvalid(err) || content(f.live()) != content(before) {
		t.Fatalf("an invalid configuration gave %v and %s", err, content(f.live()))
	}
	got := content(f.mustApply(strings.Replace(deployment, "image: one", "image: two", 1)))
	if strings.Contains(got, "9090") || !strings.Contains(got, "image:two") || !strings.Contains(got, "/theirs") {
		t.Errorf("want the new image, the configured port and their workingDir: %s", got)
	}
}

func TestKeyRemovedFromStringDataLeavesTheSecret(t *testing.T) {
	f := newFixture(t, secrets)
	f.mustApply(secret)
	got := f.mustApply(strings.Replace(secret, ", b: two", "", 1)).Object["data"]
	if want := map[string]any{"a": "b25l"}; !reflect.DeepEqual(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestMutatingWebhookCausesNoWrites(t *testing.T) {
	f := newFixture(t, configMaps)
	webhook := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review admissionv1.AdmissionReview
		check(json.NewDecoder(r.Body).Decode(&review))
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Allowed: true,
			PatchType: new(admissionv1.PatchTypeJSONPatch),
			Patch:     fmt.Appendf(nil, `[{"op": "add", "path": "/data", "value": {"a": "mutated", "c": %q}}]`, review.Request.UID)}
		check(json.NewEncoder(w).Encode(review))
	}))
	defer webhook.Close()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: webhook.Certificate().Raw})
	check(plane.ForTest(t).Apply(t.Context(), fmt.Appendf(nil, `
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: %[1]s}
webhooks:
- name: mutate.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
  matchConditions: [{name: child, expression: "request.name == 'x'"}]
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [configmaps], operations: [CREATE, UPDATE]}]
  clientConfig: {url: %[2]q, caBundle: %[3]s}`, f.owner.Namespace, webhook.URL, base64.StdEncoding.EncodeToString(ca))))
	eventually(t, "the webhook is active", func() bool {
		_ = f.other.Delete(t.Context(), "x", metav1.DeleteOptions{})
		return strings.Contains(content(f.mustApply(configMap)), "mutated")
	})
	f.sync()
	f.mustApply(configMap)
	f.expectRequests("")
}

func TestForeignObjectIsNeverModified(t *testing.T) {
	createForeign := func(f *fixture) {
		must(f.other.Create(f.Context(), &unstructured.Unstructured{Object: parse(configMap)}, metav1.CreateOptions{}))
	}
	for name, prepare := range map[string]func(*fixture){
		"not cached": createForeign,
		"cached": func(f *fixture) {
			createForeign(f)
			f.sync()
		},
		"has replaced the cached child": func(f *fixture) {
			f.mustApply(configMap)
			f.sync()
			check(f.other.Delete(f.Context(), "x", metav1.DeleteOptions{}))
			createForeign(f)
		},
		"released since it was cached": func(f *fixture) {
			f.mustApply(configMap)
			f.sync()
			f.edit(remove("/metadata/ownerReferences"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, configMaps)
			prepare(f)
			before := f.live()
			_, err := f.apply(strings.Replace(configMap, "one", "two", 1))
			if after := f.live(); !apierrors.IsAlreadyExists(err) || !reflect.DeepEqual(after, before) {
				t.Errorf("got %v and %v", err, after)
			}
		})
	}
}

func TestFightIsRateLimited(t *testing.T) {
	f := newFixture(t, configMaps)
	_, err := f.apply(configMap)
	for round := 0; round < 100 && err == nil; round++ {
		f.edit(set("/data/a", "theirs"))
		f.sync()
		_, err = f.apply(configMap)
	}
	if !apierrors.IsInvalid(err) || !strings.Contains(err.Error(), `field manager "intruder" keeps changing .data.a`) {
		t.Fatalf("got %v", err)
	}
	f.expectRequests("")
	f.mustApply(strings.Replace(configMap, "one", "two", 1)) // a new configuration is not held up
	f.expectRequests("PATCH 200")
}

// The cache stays empty, like that of the shard that an owner has just moved to.
func TestChildFollowsItsOwnersShard(t *testing.T) {
	f := newFixture(t, deployments)
	f.set.Retain = [][]string{{"spec", "replicas"}}
	want := f.mustApply(deployment)
	moveTo := func(shard string) {
		f.owner.Labels = map[string]string{informer.ShardLabel: shard}
		got := f.mustApply(strings.Replace(deployment, "replicas: 3,", "", 1))
		if got.GetLabels()[informer.ShardLabel] != shard || got.GetUID() != want.GetUID() || content(got) != content(want) {
			t.Errorf("after a move to %q: %v", shard, got)
		}
	}
	moveTo("a")
	moveTo("b")
	moveTo("")
	f.edit(set("/metadata/labels", "{"+informer.ShardLabel+": by-hand}"))
	moveTo("")
}
