//go:build long

package controller

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// thingCRD defines a kind that accepts any spec and any status.
const thingCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: things.loop.test}
spec:
  group: loop.test
  names: {kind: Thing, plural: things}
  scope: Namespaced
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
`

var (
	thingResource          = schema.GroupVersionResource{Group: "loop.test", Version: "v1", Resource: "things"}
	deploymentResource     = appsv1.SchemeGroupVersion.WithResource("deployments")
	serviceAccountResource = corev1.SchemeGroupVersion.WithResource("serviceaccounts")
)

// webWriter writes the objects named "web" in one namespace, as one field manager. Manifests and
// patches are YAML.
type webWriter struct {
	ctx                context.Context
	client             dynamic.Interface
	namespace, manager string
}

func (w webWriter) get(resource schema.GroupVersionResource) (*unstructured.Unstructured, error) {
	return w.client.Resource(resource).Namespace(w.namespace).Get(w.ctx, "web", metav1.GetOptions{})
}

func (w webWriter) merge(resource schema.GroupVersionResource, patch string, subresources ...string) error {
	data, err := yaml.YAMLToJSON([]byte(patch))
	if err != nil {
		return err
	}
	options := metav1.PatchOptions{FieldManager: w.manager}
	_, err = w.client.Resource(resource).Namespace(w.namespace).Patch(w.ctx, "web", types.MergePatchType, data, options, subresources...)
	return err
}

func (w webWriter) apply(resource schema.GroupVersionResource, manifest string) error {
	options := metav1.PatchOptions{FieldManager: w.manager, Force: new(true)}
	_, err := w.client.Resource(resource).Namespace(w.namespace).Patch(w.ctx, "web", types.ApplyPatchType, []byte(manifest), options)
	return err
}

func (w webWriter) create(resource schema.GroupVersionResource, manifest string) error {
	var o unstructured.Unstructured
	if err := yaml.Unmarshal([]byte(manifest), &o); err != nil {
		return err
	}
	_, err := w.client.Resource(resource).Namespace(w.namespace).Create(w.ctx, &o, metav1.CreateOptions{FieldManager: w.manager})
	return err
}

func (w webWriter) update(resource schema.GroupVersionResource, o *unstructured.Unstructured, subresources ...string) error {
	options := metav1.UpdateOptions{FieldManager: w.manager}
	_, err := w.client.Resource(resource).Namespace(w.namespace).Update(w.ctx, o, options, subresources...)
	return err
}

// shapeReconcile holds what one reconcile of a loopShape works with.
type shapeReconcile struct {
	webWriter
	controller *plainController
	key        string
}

// cached returns a copy of the cached object named "web", or nil if there is none.
func (r shapeReconcile) cached(resource schema.GroupVersionResource) *unstructured.Unstructured {
	o, err := r.controller.caches.ForResource(resource).Lister().ByNamespace(r.namespace).Get("web")
	if err != nil {
		return nil
	}
	return o.(*unstructured.Unstructured).DeepCopy()
}

func deploymentManifest(podAnnotations, env string) string {
	return fmt.Sprintf(`{apiVersion: apps/v1, kind: Deployment, metadata: {name: web}, spec: {
  replicas: 1,
  selector: {matchLabels: {a: b}},
  template: {metadata: {labels: {a: b}, annotations: {%s}}, spec: {containers: [{name: web, image: web, env: [%s]}]}}}}`,
		podAnnotations, env)
}

func configMapManifest(data string) string {
	return fmt.Sprintf(`{apiVersion: v1, kind: ConfigMap, metadata: {name: web}, data: {%s}}`, data)
}

// shuffledVariables returns the same environment variables in a random order, as ranging over a map does.
func shuffledVariables(count int) string {
	var variables []string
	for _, n := range rand.Perm(count) {
		variables = append(variables, fmt.Sprintf(`{name: E%d, value: v%d}`, n, n))
	}
	return strings.Join(variables, ",")
}

func ensureRed(r shapeReconcile) error {
	if r.controller.cached(e2e.ConfigMapResource, "web", "data", "color") == "red" {
		return nil
	}
	return r.apply(e2e.ConfigMapResource, configMapManifest("color: red"))
}

// loopShape is a kind of hot loop that real operators have had.
type loopShape struct {
	keys      []string // Every event enqueues all of these keys. The default is "web".
	reconcile func(shapeReconcile) error

	// If otherWriter is set, it is called for each change of an object of the resource otherWatches.
	otherWatches schema.GroupVersionResource
	otherWriter  func(webWriter) error

	want string // A part of the message that names the loop.
}

var loopShapes = map[string]loopShape{
	"an update of the status with the time": {
		reconcile: func(r shapeReconcile) error {
			thing := r.cached(thingResource)
			thing.Object["status"] = map[string]any{"at": timestamp()}
			return r.update(thingResource, thing, "status")
		},
		want: "each reconcile changes .status.at of Thing",
	},
	"an error with a request ID in a condition": {
		reconcile: func(r shapeReconcile) error {
			patch := fmt.Sprintf(`status: {conditions: [{type: Ready, message: "request %d"}]}`, rand.Int())
			return errors.Join(errors.New("denied"), r.merge(thingResource, patch, "status"))
		},
		want: "each reconcile changes .status.conditions[0].message of Thing",
	},
	"a list in the status in a random order": {
		reconcile: func(r shapeReconcile) error {
			return r.merge(thingResource, `status: {refs: [`+shuffledVariables(40)+`]}`, "status")
		},
		want: "each reconcile changes .status.refs[",
	},
	"the phase is Running and then Ready": {
		reconcile: func(r shapeReconcile) error {
			err := r.merge(thingResource, `status: {phase: Running}`, "status")
			time.Sleep(20 * time.Millisecond) // This stands for the work between the two writes.
			return errors.Join(err, r.merge(thingResource, `status: {phase: Ready}`, "status"))
		},
		want: "each reconcile changes .status.phase of Thing",
	},
	"the environment of a Deployment in a random order": {
		reconcile: func(r shapeReconcile) error {
			return r.apply(deploymentResource, deploymentManifest("", shuffledVariables(8)))
		},
		want: "each reconcile changes .spec.template.spec.containers[0].env[",
	},
	"a random password, and its hash in a Deployment": {
		reconcile: func(r shapeReconcile) error {
			password := rand.Int()
			return errors.Join(r.apply(e2e.ConfigMapResource, configMapManifest(fmt.Sprintf(`password: "%d"`, password))),
				r.apply(deploymentResource, deploymentManifest(fmt.Sprintf(`hash: "%d"`, password), "")))
		},
		want: "each reconcile changes",
	},
	"the revision annotation of a Deployment is removed": {
		reconcile: func(r shapeReconcile) error {
			if deployment := r.cached(deploymentResource); deployment != nil && len(deployment.GetAnnotations()) == 0 {
				return nil
			}
			return removeAnnotations(r)
		},
		want: "keeps changing .metadata.annotations.deployment.kubernetes.io/revision",
	},
	"the revision annotation is removed by an update in every reconcile": {
		reconcile: removeAnnotations,
		want:      "keeps changing .metadata.annotations.deployment.kubernetes.io/revision",
	},
	"the pull secrets that another controller adds are removed": {
		reconcile: func(r shapeReconcile) error {
			account := r.cached(serviceAccountResource)
			if account == nil {
				return r.create(serviceAccountResource, `{apiVersion: v1, kind: ServiceAccount, metadata: {name: web}}`)
			}
			if account.Object["imagePullSecrets"] == nil {
				return nil
			}
			delete(account.Object, "secrets")
			delete(account.Object, "imagePullSecrets")
			return r.update(serviceAccountResource, account)
		},
		otherWatches: serviceAccountResource,
		otherWriter: func(w webWriter) error {
			account, err := w.get(serviceAccountResource)
			if err != nil || account.Object["imagePullSecrets"] != nil {
				return err
			}
			patch := fmt.Sprintf(`{secrets: [{name: s%[1]d}], imagePullSecrets: [{name: s%[1]d}]}`, rand.Int())
			return w.merge(serviceAccountResource, patch)
		},
		want: "another writer keeps changing .imagePullSecrets, .secrets", // An empty object gets no managedFields.
	},
	"a fight over one field": {
		reconcile:    ensureRed,
		otherWatches: e2e.ConfigMapResource,
		otherWriter:  func(w webWriter) error { return w.merge(e2e.ConfigMapResource, `data: {color: blue}`) },
		want:         `field manager "other" keeps changing .data.color`,
	},
	"a fight in which the other writer also writes the time": {
		reconcile:    ensureRed,
		otherWatches: e2e.ConfigMapResource,
		otherWriter: func(w webWriter) error {
			o, err := w.get(e2e.ConfigMapResource)
			if err != nil {
				return err
			}
			if color, _, _ := unstructured.NestedString(o.Object, "data", "color"); color != "red" {
				return nil
			}
			return w.merge(e2e.ConfigMapResource, fmt.Sprintf(`{metadata: {annotations: {synced: %q}}, data: {color: blue}}`, timestamp()))
		},
		want: `field manager "other" keeps changing .data.color`,
	},
	"a fight over the replicas of a Deployment": {
		reconcile:    func(r shapeReconcile) error { return r.apply(deploymentResource, deploymentManifest("", "")) },
		otherWatches: deploymentResource,
		otherWriter:  func(w webWriter) error { return w.merge(deploymentResource, `spec: {replicas: 2}`) },
		want:         `field manager "other" keeps changing .spec.replicas`,
	},
	"two keys write one child": {
		keys: []string{"red", "blue"},
		reconcile: func(r shapeReconcile) error {
			return r.apply(e2e.ConfigMapResource, configMapManifest("color: "+r.key))
		},
		want: "keeps changing .data.color",
	},
	"two applies, of which the second adds a field": {
		reconcile: func(r shapeReconcile) error {
			return errors.Join(
				r.apply(e2e.ConfigMapResource, configMapManifest("a: b")),
				r.apply(e2e.ConfigMapResource, configMapManifest("a: b, extra: c")),
			)
		},
		want: "each reconcile changes .data.extra",
	},
	"two applies, of which the second removes a field": {
		reconcile: func(r shapeReconcile) error {
			return errors.Join(
				r.apply(e2e.ConfigMapResource, configMapManifest("a: b, extra: c")),
				r.apply(e2e.ConfigMapResource, configMapManifest("a: b")),
			)
		},
		want: "each reconcile changes .data.extra",
	},
	"the key deletes and recreates its own child": {
		reconcile: func(r shapeReconcile) error {
			if r.cached(e2e.ConfigMapResource) == nil {
				return r.create(e2e.ConfigMapResource, configMapManifest(""))
			}
			return r.client.Resource(e2e.ConfigMapResource).Namespace(r.namespace).Delete(r.ctx, "web", metav1.DeleteOptions{})
		},
		want: "keeps being deleted",
	},
	"the time in the spec of a child whose controller sets an annotation": {
		reconcile: func(r shapeReconcile) error {
			return r.merge(thingResource, fmt.Sprintf(`spec: {at: %q}`, timestamp()))
		},
		otherWatches: thingResource,
		otherWriter: func(w webWriter) error {
			thing, err := w.get(thingResource)
			if err != nil {
				return err
			}
			return w.merge(thingResource, fmt.Sprintf(`metadata: {annotations: {applied: "%d"}}`, thing.GetGeneration()))
		},
		want: "each reconcile changes .spec.at of Thing",
	},
}

// removeAnnotations creates a Deployment, or updates it without the Deployment controller's annotation.
func removeAnnotations(r shapeReconcile) error {
	deployment := r.cached(deploymentResource)
	if deployment == nil {
		return r.create(deploymentResource, deploymentManifest("", ""))
	}
	deployment.SetAnnotations(nil)
	return r.update(deploymentResource, deployment)
}

func TestLoopShapesAreNamed(t *testing.T) {
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	if err := control.Apply(t.Context(), []byte(thingCRD)); err != nil {
		t.Fatal(err)
	}
	for name, shape := range loopShapes {
		t.Run(name, func(t *testing.T) { shape.run(e2e.NewFixture(t, control)) })
	}
}

func (s loopShape) run(f *e2e.Fixture) {
	other := webWriter{f.Context(), dynamic.NewForConfigOrDie(f.ControlPlane.Config()), f.Namespace, "other"}
	poll.Eventually(f, "the CRD to be served", func() error {
		return other.create(thingResource, `{apiVersion: loop.test/v1, kind: Thing, metadata: {name: web}}`)
	})
	if s.otherWriter != nil {
		// The other writer fails while its object does not exist, and when the test ends.
		onChange(f, s.otherWatches, func() { _ = s.otherWriter(other) })
	}

	c := startPlainControllerWith(f, plainConfig{
		resources: []schema.GroupVersionResource{thingResource, deploymentResource, serviceAccountResource, e2e.ConfigMapResource},
		keys:      s.keys,
		reconcile: func(ctx context.Context, c *plainController, key string) error {
			return s.reconcile(shapeReconcile{webWriter{ctx, c.client, f.Namespace, "ours"}, c, key})
		},
	})

	poll.Eventually(f, "the loop to be named", func() error {
		var reasons []string
		for _, e := range c.queue.Entries() {
			reasons = append(reasons, e.Last.Reason)
		}
		return e2e.Contains(strings.Join(reasons, "\n"), "hot loop", s.want)
	})
}
