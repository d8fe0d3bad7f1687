package controller

import (
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// plainController runs our queue on client-go's informers, without a manager. It watches the
// fixture's namespace, and also reacts to changes of the status.
type plainController struct {
	*e2e.Fixture
	queue  *controller.Queue
	client dynamic.Interface // with RecordWrites
	caches dynamicinformer.DynamicSharedInformerFactory

	reconciles, inLoop atomic.Int32
}

// plainConfig configures a plainController.
type plainConfig struct {
	options   controller.Options
	resources []schema.GroupVersionResource // The resources to watch.
	keys      []string                      // Every event enqueues all of these keys. The default is "web".
	reconcile func(ctx context.Context, c *plainController, key string) error
}

// startPlainController starts a controller for which every WebApp and ConfigMap enqueues the key "web".
func startPlainController(f *e2e.Fixture, o controller.Options, reconcile func(context.Context, *plainController) error) *plainController {
	return startPlainControllerWith(f, plainConfig{
		options:   o,
		resources: []schema.GroupVersionResource{webapp.Resource, e2e.ConfigMapResource},
		reconcile: func(ctx context.Context, c *plainController, _ string) error { return reconcile(ctx, c) },
	})
}

func startPlainControllerWith(f *e2e.Fixture, p plainConfig) *plainController {
	config := f.ControlPlane.Config()
	config.Wrap(controller.RecordWrites)
	c := &plainController{Fixture: f, client: dynamic.NewForConfigOrDie(config)}
	p.options.OnReconcile = func(outcome controller.Outcome) {
		c.reconciles.Add(1)
		if outcome.Loop != nil {
			c.inLoop.Add(1)
		}
	}
	c.queue = controller.NewQueue(f.Namespace, p.options)
	c.caches = dynamicinformer.NewFilteredDynamicSharedInformerFactory(c.client, 0, f.Namespace, nil)
	if p.keys == nil {
		p.keys = []string{"web"}
	}
	handler := c.queue.EnqueueMapped(func(metav1.Object) (keys []cache.ObjectName) {
		for _, name := range p.keys {
			keys = append(keys, cache.NewObjectName(f.Namespace, name))
		}
		return keys
	})
	for _, resource := range p.resources {
		_, err := c.caches.ForResource(resource).Informer().AddEventHandler(handler)
		f.Must(err)
	}
	c.caches.Start(f.Context().Done())
	c.caches.WaitForCacheSync(f.Context().Done())

	var running sync.WaitGroup
	f.Cleanup(running.Wait)
	running.Go(func() {
		f.Check("run the queue", c.queue.Run(f.Context(), func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
			return controller.Result{}, p.reconcile(ctx, c, key.Name)
		}))
	})
	return c
}

// cached returns a string field of a cached object, or "".
func (c *plainController) cached(resource schema.GroupVersionResource, name string, path ...string) string {
	o, err := c.caches.ForResource(resource).Lister().ByNamespace(c.Namespace).Get(name)
	if err != nil {
		return ""
	}
	value, _, _ := unstructured.NestedString(o.(*unstructured.Unstructured).Object, path...)
	return value
}

// patchWebApp sends a merge patch to the WebApp. format contains one %q, which is replaced with
// value.
func (c *plainController) patchWebApp(ctx context.Context, format, value string, subresources ...string) error {
	_, err := c.client.Resource(webapp.Resource).Namespace(c.Namespace).
		Patch(ctx, "web", types.MergePatchType, fmt.Appendf(nil, format, value), metav1.PatchOptions{}, subresources...)
	return err
}

// ensureConfigMap applies the key "value" of a ConfigMap, unless the cache has that value.
func (c *plainController) ensureConfigMap(ctx context.Context, name, value string) error {
	if c.cached(e2e.ConfigMapResource, name, "data", "value") == value {
		return nil
	}
	manifest := fmt.Appendf(nil, `{apiVersion: v1, kind: ConfigMap, metadata: {name: %s}, data: {value: %q}}`, name, value)
	options := metav1.PatchOptions{FieldManager: "plain", Force: new(true)}
	_, err := c.client.Resource(e2e.ConfigMapResource).Namespace(c.Namespace).Patch(ctx, name, types.ApplyPatchType, manifest, options)
	return err
}

// failure returns the latest outcome of the queue's only key if the key is failing, and otherwise
// the zero value.
func failure(queue *controller.Queue) controller.Outcome {
	entries := queue.Entries()
	if len(entries) == 0 || entries[0].Last.ConsecutiveFailures == 0 {
		return controller.Outcome{}
	}
	return entries[0].Last
}

// onChange calls react for each object that is added or changed, as another controller would.
func onChange(f *e2e.Fixture, resource schema.GroupVersionResource, react func()) {
	client := dynamic.NewForConfigOrDie(f.ControlPlane.Config())
	i := dynamicinformer.NewFilteredDynamicInformer(client, resource, f.Namespace, 0, nil, nil).Informer()
	_, err := i.AddEventHandler(cache.ResourceEventHandlerFuncs{
		AddFunc:    func(any) { react() },
		UpdateFunc: func(_, _ any) { react() },
	})
	f.Must(err)
	go i.RunWithContext(f.Context())
}

const (
	annotationPatch = `{"metadata": {"annotations": {"note": %q}}}`
	statusPatch     = `{"status": {"selector": %q}}`
)

func timestamp() string { return time.Now().Format(time.RFC3339Nano) }

// loopCase is a hot loop of a plainController.
type loopCase struct {
	bug func(context.Context, *plainController) error // a reconcile that loops by itself
	// otherWriter is called for each change of a ConfigMap. If bug is set, it is called for each
	// change of the WebApp instead.
	otherWriter func(*e2e.Fixture)
	want        string // a part of the message; NS stands for the namespace
}

var loopCases = map[string]loopCase{
	"the time in an annotation": {
		bug: func(ctx context.Context, c *plainController) error {
			return c.patchWebApp(ctx, annotationPatch, timestamp())
		},
		want: "hot loop: each reconcile changes .metadata.annotations.note of WebApp NS/web, which triggers the next",
	},
	"the time in the status": {
		bug: func(ctx context.Context, c *plainController) error {
			return c.patchWebApp(ctx, statusPatch, timestamp(), "status")
		},
		want: "changes .status.selector of WebApp NS/web, which triggers the next (add IgnoreStatusUpdates to the event handler, or if",
	},
	"the time in a spec, which another controller observes": {
		bug: func(ctx context.Context, c *plainController) error {
			return c.patchWebApp(ctx, `{"spec": {"image": %q}}`, timestamp())
		},
		otherWriter: func(f *e2e.Fixture) {
			if app, err := f.WebApps.Get(f.Context(), "web", metav1.GetOptions{}); err == nil {
				patch := fmt.Appendf(nil, `{"status": {"observedGeneration": %d}}`, app.Generation)
				_, _ = f.WebApps.Patch(f.Context(), "web", types.MergePatchType, patch, metav1.PatchOptions{}, "status")
			}
		},
		want: "changes .spec.image of WebApp NS/web",
	},
	"the time in a child, and an error": {
		bug: func(ctx context.Context, c *plainController) error {
			return errors.Join(c.ensureConfigMap(ctx, "child", timestamp()), errors.New("the dependency is down"))
		},
		want: "changes .data.value of ConfigMap NS/child, which triggers the next " +
			"(if this is intended, set DisableLoopDetection in the controller's options). It also fails: the dependency is down",
	},
	"another value": {
		otherWriter: func(f *e2e.Fixture) {
			patch, options := []byte(`{"data": {"value": "blue"}}`), metav1.PatchOptions{FieldManager: "other"}
			_, _ = f.ConfigMaps().Patch(f.Context(), "child", types.MergePatchType, patch, options) // fails as the test ends
		},
		want: `hot loop: field manager "other" keeps changing .data.value of ConfigMap NS/child, and each reconcile changes it back`,
	},
	"a deleted child": {
		otherWriter: func(f *e2e.Fixture) { _ = f.ConfigMaps().Delete(f.Context(), "child", metav1.DeleteOptions{}) },
		want:        "hot loop: ConfigMap NS/child keeps being deleted as soon as it is created",
	},
}

// start starts the loop, which lasts until removeCause is called.
func (test loopCase) start(f *e2e.Fixture, o controller.Options) (_ *plainController, removeCause func()) {
	var isOver atomic.Bool
	f.CreateApp()
	if test.otherWriter != nil {
		watched := e2e.ConfigMapResource
		if test.bug != nil {
			watched = webapp.Resource
		}
		onChange(f, watched, func() {
			if !isOver.Load() {
				test.otherWriter(f)
			}
		})
	}
	return startPlainController(f, o, func(ctx context.Context, c *plainController) error {
		if test.bug != nil && !isOver.Load() {
			return test.bug(ctx, c)
		}
		return c.ensureConfigMap(ctx, "child", "red")
	}), func() { isOver.Store(true) }
}

func (test loopCase) isReported(c *plainController) error {
	return e2e.Contains(failure(c.queue).Reason, strings.ReplaceAll(test.want, "NS", c.Namespace))
}

func (c *plainController) isRepaired() error {
	return e2e.Equal(c.cached(e2e.ConfigMapResource, "child", "data", "value"), "red")
}

func (c *plainController) hasConverged() error {
	return errors.Join(c.isRepaired(), e2e.Equal(failure(c.queue).Reason, ""))
}

// TestLoopsInTime runs the same cases, and also checks time limits.
func TestLoopIsNamedAndEnds(t *testing.T) {
	t.Parallel()
	for name, test := range loopCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			shortBackoff := controller.NewCappedRateLimiter[cache.ObjectName](100*time.Millisecond, time.Second)
			c, removeCause := test.start(e2e.NewFixture(t, e2e.SharedControlPlane(t)), controller.Options{RateLimiter: shortBackoff})
			poll.Eventually(t, "the loop to be named", func() error { return test.isReported(c) })
			removeCause()
			poll.Eventually(t, "the loop to end", c.hasConverged)
		})
	}
}

func TestBusyControllerIsNoLoop(t *testing.T) {
	t.Parallel()
	const steps = 40
	image := func(c *plainController) string { return c.cached(webapp.Resource, "web", "spec", "image") }
	for name, test := range map[string]struct {
		edits     int
		reconcile func(context.Context, *plainController) error
		result    func(*plainController) string
	}{
		"a source is copied into a target": {
			edits:     steps,
			reconcile: func(ctx context.Context, c *plainController) error { return c.ensureConfigMap(ctx, "target", image(c)) },
			result:    func(c *plainController) string { return c.cached(e2e.ConfigMapResource, "target", "data", "value") },
		},
		"each reconcile writes the status and an annotation": {
			edits: steps,
			reconcile: func(ctx context.Context, c *plainController) error {
				return errors.Join(c.patchWebApp(ctx, annotationPatch, image(c)), c.patchWebApp(ctx, statusPatch, image(c), "status"))
			},
			result: func(c *plainController) string { return c.cached(webapp.Resource, "web", "status", "selector") },
		},
		"each reconcile creates one child, and counts it in the status": {
			reconcile: func(ctx context.Context, c *plainController) error {
				for n := 1; n <= steps; n++ {
					if name := fmt.Sprint("child-", n); c.cached(e2e.ConfigMapResource, name, "data", "value") == "" {
						count := fmt.Sprint("web:", n)
						return errors.Join(c.ensureConfigMap(ctx, name, "a"), c.patchWebApp(ctx, statusPatch, count, "status"))
					}
				}
				return nil
			},
			result: func(c *plainController) string { return c.cached(webapp.Resource, "web", "status", "selector") },
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.CreateApp()
			c := startPlainController(f, controller.Options{}, test.reconcile)

			for n := 1; n <= test.edits; n++ {
				f.PatchApp(fmt.Sprintf(`{"image": "web:%d"}`, n))
				time.Sleep(100 * time.Millisecond)
			}

			poll.Eventually(t, "the last step", func() error { return e2e.Equal(test.result(c), fmt.Sprint("web:", steps)) })
			f.Check("the reconciles that count as a loop", e2e.Equal(c.inLoop.Load(), 0))
		})
	}
}

func TestServiceOfWebAppKeepsBeingDeleted(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	var isOver atomic.Bool
	onChange(f, corev1.SchemeGroupVersion.WithResource("services"), func() {
		if !isOver.Load() {
			_ = f.Services().Delete(f.Context(), "web", metav1.DeleteOptions{}) // it may be gone already
		}
	})
	p := f.RunBinary(f.ControlPlane.KubeconfigFile(), "-v=4")
	f.CreateApp()
	explanation := "http://" + p.DebugAddress + "/debug/explain?kind=webapp&key=" + f.Namespace + "/web"
	metrics := "http://" + p.MetricsAddress + "/metrics"

	loop, trigger := "hot loop: Service "+f.Namespace+"/web keeps being deleted", "Service "+f.Namespace+"/web deleted"
	f.WaitForResponse(explanation, "blocked: "+loop, trigger, "→ The controller itself may be deleting that object", "DisableLoopDetection")
	f.WaitForResponse(metrics, `steadwatch_failing_objects{controller="webapp"} 1`, `controller="webapp",result="loop"`)
	poll.Eventually(t, "the log", func() error { return e2e.Contains(p.Log(), loop, trigger, `result="loop"`, "delaying it") })

	isOver.Store(true)
	f.WaitForResponse(metrics, `steadwatch_failing_objects{controller="webapp"} 0`)
	_, err := f.Services().Get(t.Context(), "web", metav1.GetOptions{})
	f.Check("get the Service", err)
}

func TestLoopShowsNoDataOfASecret(t *testing.T) {
	t.Parallel()
	const password = "s3cr3t-pw" // 9 bytes, so that its base64 does not depend on what follows
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	o := f.ManagerOptions()
	o.DebugAddress = e2e.FreeAddress(t)
	o.DisableLeaderElection = true
	o.DisableCanary = true
	m, err := manager.New(o)
	f.Must(err)
	secrets := kubernetes.NewForConfigOrDie(m.Config).CoreV1().Secrets(f.Namespace)
	rotate := func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
		// kubectl apply also copies the data into an annotation.
		manifest := fmt.Appendf(nil, `{apiVersion: v1, kind: Secret,
  metadata: {name: web, annotations: {copy: %[1]q}}, stringData: {password: %[1]q}}`, password+timestamp())
		_, err := secrets.Patch(ctx, "web", types.ApplyPatchType, manifest, metav1.PatchOptions{FieldManager: "rotator"})
		return controller.Result{}, err
	}
	setUp := func(scope *shared.Scope, queue *controller.Queue) (manager.Controller, error) {
		primary := shared.Namespaced[*corev1.Secret](scope, e2e.SecretResource, shared.Options{})
		primary.AddEventHandler(queue.EnqueueSelf())
		return manager.Controller{Primary: primary, Reconcile: rotate}, nil
	}
	f.Must(m.Add(t.Context(), "rotator", controller.Options{}, setUp))
	logger := ktesting.NewLogger(ktesting.NopTL{}, ktesting.NewConfig(ktesting.Verbosity(4), ktesting.BufferLogs(true)))
	result := make(chan error, 1)
	go func() { result <- m.Run(klog.NewContext(t.Context(), logger)) }()
	t.Cleanup(func() { f.Check("the result of Run", <-result) })

	_, err = rotate(t.Context(), cache.ObjectName{})
	f.Must(err)

	const fields = ".data.password, .metadata.annotations.copy"
	debug := "http://" + o.DebugAddress + "/debug/"
	for source, text := range map[string]string{
		"explain":      f.WaitForResponse(debug+"explain?key="+f.Namespace+"/web", "broken: hot loop", "changed in "+fields),
		"its JSON":     f.WaitForResponse(debug+"explain?format=json&key="+f.Namespace+"/web", `"Verdict"`, fields),
		"the page":     f.WaitForResponse(debug+"pipeline", fields),
		"the queue":    f.WaitForResponse(debug+"queue", fields),
		"the log at 4": logger.GetSink().(ktesting.Underlier).GetBuffer().String(),
	} {
		f.Check(source, e2e.Contains(text, fields))
		encoded := base64.StdEncoding.EncodeToString([]byte(password))
		if strings.Contains(text, password) || strings.Contains(text, encoded) {
			t.Errorf("%s has the password, want only the path of its field:\n%s", source, text)
		}
	}
}

// When an apply only removes a field, the changed field is not in the request. The change must
// still be attributed to the controller, and not to another writer.
func TestLoopOfTwoAppliesBlamesNobodyElse(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.CreateApp()
	c := startPlainController(f, controller.Options{}, func(ctx context.Context, c *plainController) (err error) {
		for _, data := range []string{"{a: b}", "{a: b, extra: c}"} {
			manifest := fmt.Appendf(nil, `{apiVersion: v1, kind: ConfigMap, metadata: {name: child}, data: %s}`, data)
			options := metav1.PatchOptions{FieldManager: "plain"}
			configMaps := c.client.Resource(e2e.ConfigMapResource).Namespace(c.Namespace)
			_, applyErr := configMaps.Patch(ctx, "child", types.ApplyPatchType, manifest, options)
			err = errors.Join(err, applyErr)
		}
		return err
	})

	poll.Eventually(t, "the loop to be named", func() error { return e2e.Contains(failure(c.queue).Reason, "hot loop") })

	f.Check("the reason", e2e.Contains(failure(c.queue).Reason, "each reconcile changes .data.extra"))
}
