package runner

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"runtime"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	apiruntime "k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/textlogger"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/scheme"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// A fault is what a broken stage does.
type fault int

const (
	hangs fault = iota + 1
	panics
	exits // The stage calls runtime.Goexit.
	drops // The stage skips its work, or fails if it cannot skip it.
	isSlow
)

// faults maps the name of a stage to its fault.
type faults map[string]fault

// pipeline runs a controller in which each stage between the socket and the write can be broken.
// The controller copies the generation of each WebApp to its Ready condition.
type pipeline struct {
	*replica
	server *testapi.Server
	faults faults
	// If tenant is set, the faults affect only the objects in that namespace.
	tenant   string
	isBroken atomic.Bool
	log      io.Writer
}

// currentPipeline is global because UnmarshalJSON has no other way to find the pipeline.
var currentPipeline atomic.Pointer[pipeline]

type hookedSpec struct{}

func (*hookedSpec) UnmarshalJSON([]byte) error {
	currentPipeline.Load().passes("decode", "")
	return nil
}

// hookedApp is a WebApp with a custom UnmarshalJSON method.
type hookedApp struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Spec              hookedSpec            `json:"spec"`
	Status            v1alpha1.WebAppStatus `json:"status"`
}

func (a *hookedApp) DeepCopyObject() apiruntime.Object {
	return &hookedApp{TypeMeta: a.TypeMeta, ObjectMeta: *a.DeepCopy(), Status: *a.Status.DeepCopy()}
}

// passes injects the fault of a stage. It returns false if the stage must drop its work.
func (p *pipeline) passes(stage, namespace string) bool {
	if !p.isBroken.Load() || (p.tenant != "" && p.tenant != namespace) {
		return true
	}
	switch p.faults[stage] {
	case hangs:
		<-p.T.Context().Done()
	case panics:
		panic("injected")
	case exits:
		runtime.Goexit()
	case isSlow:
		select {
		case <-p.T.Context().Done():
		case <-time.After(14 * time.Minute):
		}
	case drops:
		return false
	}
	return true
}

func (p *pipeline) Write(line []byte) (int, error) {
	p.passes("log", "")
	return p.log.Write(line)
}

type hookedLimiter struct {
	workqueue.TypedRateLimiter[cache.ObjectName]
	pipeline *pipeline
}

func (l hookedLimiter) When(key cache.ObjectName) time.Duration {
	if !l.pipeline.passes("rate limiter", key.Namespace) {
		return 24 * time.Hour
	}
	return l.TypedRateLimiter.When(key)
}

func (p *pipeline) roundTrip(r *http.Request) (*http.Response, error) {
	stage := ""
	switch {
	case strings.HasSuffix(r.URL.Path, "/webapps"):
		stage = "informer transport"
	case strings.Contains(r.URL.Path, "/events"):
		stage = "events"
	}
	if !p.passes("credentials", "") || !p.passes(stage, "") {
		return testapi.Failure(http.StatusUnauthorized, metav1.StatusReasonUnauthorized)
	}
	return p.server.RoundTrip(r)
}

// run starts a replica.
func (p *pipeline) run(t *testing.T, args ...string) {
	currentPipeline.Store(p)
	p.replica = newReplica(t, roundtrip.Func(p.roundTrip), args...)
	// The broken stages must be visible without the help of CheckReadiness, because a manager does not use it.
	p.checkReady = (*Runner).CheckSync
	p.mustAdd("webapp", controller.Options{
		RateLimiter: hookedLimiter{controller.NewCappedRateLimiter[cache.ObjectName](time.Second, 30*time.Second), p},
		OnReconcile: func(o controller.Outcome) { p.passes("OnReconcile", o.Key.Namespace) },
	}, p.setUp)
	p.startWithContext(klog.NewContext(t.Context(), textlogger.NewLogger(textlogger.NewConfig(textlogger.Output(p)))))
	p.Get("/readyz") // as the kubelet does; CheckSync remembers a success only if it is called
}

func (p *pipeline) setUp(s *shared.Scope, q *controller.Queue) (Controller, error) {
	apps := shared.Namespaced[*hookedApp](s, webApps, shared.Options{
		Transform: func(o informer.Object) { p.passes("transform", o.GetNamespace()) },
		Indexers: cache.Indexers{"hooked": func(any) ([]string, error) {
			p.passes("index", "")
			return nil, nil
		}},
	})
	apps.AddEventHandler(cache.FilteringResourceEventHandler{
		FilterFunc: func(o any) bool { return p.passes("handler", o.(metav1.Object).GetNamespace()) },
		Handler:    q.EnqueueSelf().IgnoreStatusUpdates(),
	})
	configMaps := shared.Namespaced[*corev1.ConfigMap](s, corev1.SchemeGroupVersion.WithResource("configmaps"), shared.Options{})
	configMaps.AddEventHandler(q.EnqueueMapped(func(o metav1.Object) []cache.ObjectName {
		if !p.passes("mapping", o.GetNamespace()) {
			return nil
		}
		return []cache.ObjectName{cache.MetaObjectToName(o)}
	}))
	client, events := versioned.NewForConfigOrDie(p.config).PlatformV1alpha1(), p.events.NewRecorder(scheme.Scheme)

	return Controller{Primary: apps, Pausable: true, Reconcile: func(ctx context.Context, key cache.ObjectName) (controller.Result, error) {
		time.Sleep(time.Millisecond)
		cached, err := apps.Get(key)
		if err != nil || !p.passes("reconcile", key.Namespace) {
			return controller.Result{}, err
		}
		if !p.passes("write", key.Namespace) {
			return controller.Result{}, errors.New("the write failed")
		}
		app := &v1alpha1.WebApp{ObjectMeta: cached.ObjectMeta}
		setReady(app, metav1.ConditionTrue, app.Generation)
		if slices.Equal(app.Status.Conditions, cached.Status.Conditions) {
			return controller.Result{}, nil
		}
		if p.faults["events"] != 0 {
			events.Event(app, corev1.EventTypeNormal, "Updating", "The spec has changed.")
		}
		klog.FromContext(ctx).Info("Updating")
		_, err = client.WebApps(key.Namespace).Update(ctx, app, metav1.UpdateOptions{})
		return controller.Result{}, err
	}}, nil
}

// editApps stores the given generation of count WebApps. Their status describes generation 1.
func editApps(t *testing.T, server *testapi.Server, namespace string, count int, generation int64, edits ...func(*v1alpha1.WebApp)) {
	for n := range count {
		app := webApp(namespace, fmt.Sprint("app", n))
		app.Generation = generation
		setReady(app, metav1.ConditionTrue, 1)
		for _, edit := range edits {
			edit(app)
		}
		server.Put(t, "webapps", app)
	}
}

// alarmingSeries matches the nonzero series of the gauges that report a problem.
var alarmingSeries = regexp.MustCompile(
	`(?m)^steadwatch_(informer_stale|informer_failed|failing|stalled|objects_not_ready)(?:_objects)?\{.*?(?:stage="(\w+)")?\} [1-9]`)

// signals summarizes explain's verdict for the object a/app0, the alarming gauges and the failing probes.
func (p *pipeline) signals() string {
	verdict := "none"
	if response := p.Get("/debug/explain?kind=webapp&key=a/app0"); response.Code == http.StatusOK {
		verdict, _, _ = strings.Cut(response.Body.String(), ":")
	}
	all := []string{verdict}
	for _, match := range alarmingSeries.FindAllStringSubmatch(p.Get("/metrics").Body.String(), -1) {
		all = append(all, strings.TrimSuffix(match[1]+":"+match[2], ":"))
	}
	for _, probe := range []string{"/healthz", "/readyz"} {
		if p.Get(probe).Code != http.StatusOK {
			all = append(all, probe)
		}
	}
	return strings.Join(slices.Compact(all), " ")
}
