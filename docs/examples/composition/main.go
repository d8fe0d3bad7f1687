// Command composition runs a controller for each Definition (see crd.yaml and sample.yaml). That controller renders the
// Definition's template for each object of the parent kind, and applies the results as children. It needs no generated code.
//
// Whoever may write a Definition acts with the permissions of this process, in all namespaces: a template can copy any object
// that the process may list, and create any that it may create. So leave Definitions to administrators, and grant this process
// only the kinds that they are meant to use.
package main

import (
	"bytes"
	"context"
	"errors"
	"flag"
	"io"
	"sync"
	"text/template"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/child"
	"github.com/steadwatch/steadwatch/pkg/controller/manager"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

var definitionResource = schema.GroupVersionResource{Group: "example.com", Version: "v1", Resource: "definitions"}

// definition is decoded from the unstructured object in the cache, so it needs no DeepCopy method.
type definition struct {
	metav1.ObjectMeta `json:"metadata"`
	Spec              struct {
		Parent     metav1.GroupVersionResource `json:"parent"`
		ParentKind string                      `json:"parentKind"`
		Child      metav1.GroupVersionResource `json:"child"`
		Template   string                      `json:"template"`
	} `json:"spec"`
	Status struct {
		ObservedGeneration int64              `json:"observedGeneration"`
		Conditions         []metav1.Condition `json:"conditions"`
	} `json:"status"`
}

func main() {
	options := manager.NewOptions("composition", flag.CommandLine)
	klog.InitFlags(nil)
	flag.Parse()
	if err := run(context.Background(), options); err != nil {
		klog.Exit(err)
	}
}

func run(ctx context.Context, options *manager.Options) error {
	m, err := manager.New(options)
	if err != nil {
		return err
	}
	c := &definitionController{manager: m, client: dynamic.NewForConfigOrDie(m.Config), events: m.NewRecorder(runtime.NewScheme())}
	if err := m.Add(ctx, "definition", controller.Options{}, c.setUp); err != nil {
		return err
	}
	return m.Run(ctx)
}

// definitionController starts, replaces and stops composers.
type definitionController struct {
	manager     *manager.Manager
	client      dynamic.Interface
	events      record.EventRecorder
	definitions *informer.Shared[*unstructured.Unstructured]
	composers   sync.Map // a *composer for each name of a Definition
}

func (c *definitionController) setUp(scope *informer.Scope, queue *controller.Queue) (manager.Primary, controller.ReconcileFunc) {
	c.definitions = informer.ClusterScoped[*unstructured.Unstructured](scope, definitionResource, informer.Options{})
	c.definitions.AddEventHandler(queue.EnqueueSelf())
	return c.definitions, c.reconcile
}

func (c *definitionController) reconcile(ctx context.Context, key cache.ObjectName) (result controller.Result, _ error) {
	object, err := c.definitions.Get(key)
	if apierrors.IsNotFound(err) {
		c.stop(key.Name) // the children stay until their parents are deleted
		return result, nil
	}
	if err != nil {
		return result, err
	}
	d := &definition{}
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(object.Object, d); err != nil {
		return result, controller.TerminalError(err)
	}

	state := status.Ready("Running", "")
	running, startErr := c.ensureRunning(d)
	if startErr != nil {
		state = status.FromError(startErr)
	} else if err := informer.SyncError(metav1.NamespaceAll, running.parents.Scope().Informers()...); err != nil {
		state = status.Progressing("Syncing", err.Error())
		if apierrors.IsNotFound(err) || apierrors.IsForbidden(err) { // the informer keeps trying
			state = status.Waiting("Kind"+string(apierrors.ReasonForError(err)), err.Error())
		}
		result = controller.Result{RequeueAfter: time.Second, Reason: err.Error()}
	}

	d.Status.ObservedGeneration = d.Generation
	status.Set(&d.Status.Conditions, d.Generation, state, status.State{})
	changed := object.DeepCopy() // object belongs to the cache
	if changed.Object["status"], err = runtime.DefaultUnstructuredConverter.ToUnstructured(&d.Status); err != nil {
		return result, err
	}
	return result, errors.Join(startErr, status.Update(ctx, c.client.Resource(definitionResource), c.events, object, changed))
}

// ensureRunning returns the composer for d, which takes the place of that for any earlier version.
func (c *definitionController) ensureRunning(d *definition) (*composer, error) {
	value, _ := c.composers.Load(d.Name)
	if current, ok := value.(*composer); ok && current.definition.UID == d.UID && current.definition.Generation == d.Generation {
		return current, nil
	}
	c.stop(d.Name) // even if d is invalid: a restart would not bring the earlier version back either
	parsed, err := template.New("spec.template").Option("missingkey=error").Parse(d.Spec.Template)
	if err != nil {
		return nil, controller.TerminalError(err)
	}

	ctx, stop := context.WithCancel(c.definitions.Scope().Context()) // not that of the reconcile, which ends with it
	next := &composer{definition: d, template: parsed, client: c.client, stop: stop}
	if err := c.manager.Add(ctx, d.Name, controller.Options{}, next.setUp); err != nil {
		stop()
		return nil, err
	}
	c.composers.Store(d.Name, next)
	return next, nil
}

func (c *definitionController) stop(name string) {
	if value, found := c.composers.LoadAndDelete(name); found {
		value.(*composer).stop()
	}
}

// composer is the controller for one version of a Definition.
type composer struct {
	definition *definition
	template   *template.Template
	client     dynamic.Interface
	stop       context.CancelFunc
	parents    *informer.Shared[*unstructured.Unstructured]
	children   *child.Set[*unstructured.Unstructured]
}

func (c *composer) setUp(scope *informer.Scope, queue *controller.Queue) (manager.Primary, controller.ReconcileFunc) {
	spec := c.definition.Spec
	parentResource, childResource := schema.GroupVersionResource(spec.Parent), schema.GroupVersionResource(spec.Child)
	parentKind := parentResource.GroupVersion().WithKind(spec.ParentKind)
	c.parents = informer.Namespaced[*unstructured.Unstructured](scope, parentResource, informer.Options{})
	children := informer.Namespaced[*unstructured.Unstructured](scope, childResource, informer.Options{})
	c.parents.AddEventHandler(queue.EnqueueSelf())
	children.AddEventHandler(queue.EnqueueOwner(parentKind, c.parents.GetIndexer()))
	c.children = child.NewSet(parentKind, children, child.Dynamic(c.client.Resource(childResource), meta.RESTScopeNamespace), "composition")
	return c.parents, c.reconcile
}

func (c *composer) reconcile(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
	parent, err := c.parents.Get(key)
	if apierrors.IsNotFound(err) { // the garbage collector deletes the children
		return controller.Result{}, nil
	}
	if err != nil || parent.GetDeletionTimestamp() != nil {
		return controller.Result{}, err
	}
	if parent.GetKind() != c.definition.Spec.ParentKind { // the garbage collector would not find such an owner
		return controller.Result{}, controller.TerminalError(errors.New("the Definition's spec.parentKind must be " + parent.GetKind()))
	}
	configurations, err := render(c.template, parent)
	if err != nil {
		return controller.Result{}, controller.TerminalError(err) // only another parent or template can help
	}
	keep := make([]*unstructured.Unstructured, len(configurations))
	for i, configuration := range configurations {
		if keep[i], err = c.children.Apply(ctx, parent, configuration); err != nil {
			return controller.Result{}, err
		}
	}
	return controller.Result{}, c.children.Prune(ctx, parent, keep...)
}

// render returns a configuration for each YAML document of the template's output that is not empty.
func render(t *template.Template, parent *unstructured.Unstructured) (configurations []child.Unstructured, _ error) {
	var text bytes.Buffer
	if err := t.Execute(&text, parent.Object); err != nil {
		return nil, err
	}
	for decoder := yaml.NewYAMLToJSONDecoder(&text); ; {
		var configuration child.Unstructured
		switch err := decoder.Decode(&configuration); {
		case errors.Is(err, io.EOF):
			return configurations, nil
		case err != nil:
			return nil, err
		case len(configuration) > 0:
			configurations = append(configurations, configuration)
		}
	}
}
