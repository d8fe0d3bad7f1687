// Command peer implements the WebApp controller on controller-runtime, so that the benchmarks can
// compare Steadwatch with it.
//
// Like Steadwatch's controller, the peer uses leader election, five workers and no client-side rate
// limit. It writes two children and a status with the replica counts and Ready. Its pods get the
// same default readiness probe and preStop hook. If a WebApp has a drainTimeout, the peer adds a
// finalizer, which it removes as soon as the WebApp is deleted. The peer strips managedFields from
// its cache and ignores its own status updates. It does not implement spec.template, draining,
// Events or ApplicationRoutes.
package main

import (
	"context"
	"crypto/sha256"
	"errors"
	"flag"
	"fmt"
	"reflect"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/intstr"
	"k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/builder"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/controller/controllerutil"
	"sigs.k8s.io/controller-runtime/pkg/handler"
	"sigs.k8s.io/controller-runtime/pkg/predicate"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
)

const webAppLabel = "platform.tejo.dev/webapp"

var apply = flag.Bool("apply", false, "write children by server-side apply instead of CreateOrUpdate")

func main() {
	o := ctrl.Options{LeaderElection: true, LeaderElectionID: "peer", LeaderElectionNamespace: "default"}
	o.LeaderElectionReleaseOnCancel = true
	o.Cache.DefaultTransform = cache.TransformStripManagedFields()
	o.Controller.MaxConcurrentReconciles = 5
	flag.StringVar(&o.Metrics.BindAddress, "metrics-bind-address", "0", "address of /metrics")
	flag.Parse()
	ctrl.SetLogger(klog.Background())

	m, err := ctrl.NewManager(ctrl.GetConfigOrDie(), o)
	runtime.Must(err)
	ctx, r := ctrl.SetupSignalHandler(), reconciler{m.GetClient()}
	configRef := func(o client.Object) []string { return []string{o.(*v1alpha1.WebApp).Spec.ConfigRef} }
	runtime.Must(v1alpha1.AddToScheme(m.GetScheme()))
	runtime.Must(m.GetFieldIndexer().IndexField(ctx, &v1alpha1.WebApp{}, "configRef", configRef))
	runtime.Must(ctrl.NewControllerManagedBy(m).
		For(&v1alpha1.WebApp{}, builder.WithPredicates(predicate.GenerationChangedPredicate{})).
		Owns(&appsv1.Deployment{}).Owns(&corev1.Service{}).
		Watches(&corev1.ConfigMap{}, handler.EnqueueRequestsFromMapFunc(r.configMapUsers)).Complete(r))
	runtime.Must(m.Start(ctx))
}

type reconciler struct{ client.Client }

// configMapUsers returns the WebApps that refer to a ConfigMap.
func (r reconciler) configMapUsers(ctx context.Context, o client.Object) (requests []ctrl.Request) {
	var apps v1alpha1.WebAppList
	runtime.HandleError(r.List(ctx, &apps, client.InNamespace(o.GetNamespace()), client.MatchingFields{"configRef": o.GetName()}))
	for _, app := range apps.Items {
		requests = append(requests, ctrl.Request{NamespacedName: client.ObjectKeyFromObject(&app)})
	}
	return requests
}

func (r reconciler) Reconcile(ctx context.Context, request ctrl.Request) (ctrl.Result, error) {
	app, config := &v1alpha1.WebApp{}, &corev1.ConfigMap{}
	if err := r.Get(ctx, request.NamespacedName, app); err != nil {
		return ctrl.Result{}, client.IgnoreNotFound(err)
	}
	if app.DeletionTimestamp != nil {
		controllerutil.RemoveFinalizer(app, v1alpha1.Finalizer)
		return ctrl.Result{}, client.IgnoreNotFound(r.Update(ctx, app))
	}
	if timeout := app.Spec.DrainTimeout; timeout != nil && timeout.Duration > 0 && controllerutil.AddFinalizer(app, v1alpha1.Finalizer) {
		if err := r.Update(ctx, app); err != nil {
			return ctrl.Result{}, err
		}
	}
	if err := r.Get(ctx, client.ObjectKey{Namespace: app.Namespace, Name: app.Spec.ConfigRef}, config); err != nil {
		return ctrl.Result{}, err
	}
	d, err := r.writeChildren(ctx, app, config)
	if err != nil {
		return ctrl.Result{}, err
	}

	before := app.Status.DeepCopy()
	setStatus(app, d)
	if reflect.DeepEqual(before, &app.Status) {
		return ctrl.Result{}, nil
	}
	return ctrl.Result{}, r.Status().Update(ctx, app)
}

// setStatus copies the replica counts from the Deployment, and sets the conditions.
func setStatus(app *v1alpha1.WebApp, d *appsv1.Deployment) {
	s, want := &app.Status, *d.Spec.Replicas
	s.ObservedGeneration, s.Selector = app.Generation, webAppLabel+"="+app.Name
	s.Replicas = d.Status.Replicas
	s.ReadyReplicas = d.Status.ReadyReplicas
	s.UpdatedReplicas = d.Status.UpdatedReplicas
	isReady := d.Status.ObservedGeneration == d.Generation && s.Replicas == want && s.UpdatedReplicas == want && s.ReadyReplicas == want
	for _, conditionType := range []string{"Ready", "Progressing", "Degraded", "DependenciesReady"} {
		c := metav1.Condition{Type: conditionType, Status: metav1.ConditionFalse,
			Reason: "RollingOut", Message: "waiting for the Deployment", ObservedGeneration: app.Generation}
		if conditionType == "Ready" && isReady {
			c.Status = metav1.ConditionTrue
			c.Reason = "Available"
			c.Message = "all pods are available"
		}
		meta.SetStatusCondition(&s.Conditions, c)
	}
}

// writeChildren writes the Deployment and the Service of a WebApp. It sets individual fields and
// keeps the API server's defaults, so that CreateOrUpdate skips needless writes.
func (r reconciler) writeChildren(ctx context.Context, app *v1alpha1.WebApp, config *corev1.ConfigMap) (*appsv1.Deployment, error) {
	selector := map[string]string{webAppLabel: app.Name}
	labels := map[string]string{
		webAppLabel:                    app.Name,
		"app.kubernetes.io/name":       app.Name,
		"app.kubernetes.io/managed-by": "peer",
	}
	name := metav1.ObjectMeta{Namespace: app.Namespace, Name: app.Name}
	d, s := &appsv1.Deployment{ObjectMeta: name}, &corev1.Service{ObjectMeta: name}
	deploymentErr := r.write(ctx, d, func() error {
		d.Labels, d.Spec.Template.Labels = labels, labels
		d.Spec.Replicas, d.Spec.Selector = app.Spec.Replicas, &metav1.LabelSelector{MatchLabels: selector}
		d.Spec.Template.Annotations = map[string]string{"hash": fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, config.Data)))}
		if len(d.Spec.Template.Spec.Containers) == 0 {
			d.Spec.Template.Spec.Containers = []corev1.Container{{Name: "app"}}
		}
		c, ref := &d.Spec.Template.Spec.Containers[0], corev1.LocalObjectReference{Name: config.Name}
		c.Image = app.Spec.Image
		c.Ports = []corev1.ContainerPort{{Name: "http", ContainerPort: app.Spec.Port, Protocol: "TCP"}}
		c.EnvFrom = []corev1.EnvFromSource{{ConfigMapRef: &corev1.ConfigMapEnvSource{LocalObjectReference: ref}}}
		if c.ReadinessProbe == nil {
			c.ReadinessProbe = &corev1.Probe{}
		}
		c.ReadinessProbe.TCPSocket = &corev1.TCPSocketAction{Port: intstr.FromInt32(app.Spec.Port)}
		c.Lifecycle = &corev1.Lifecycle{PreStop: &corev1.LifecycleHandler{Sleep: &corev1.SleepAction{Seconds: 5}}}
		return ctrl.SetControllerReference(app, d, r.Scheme())
	})
	return d, errors.Join(deploymentErr, r.write(ctx, s, func() error {
		s.Labels, s.Spec.Selector = labels, selector
		s.Spec.Ports = []corev1.ServicePort{{Name: "http", Port: app.Spec.Port, Protocol: "TCP", TargetPort: intstr.Parse("http")}}
		return ctrl.SetControllerReference(app, s, r.Scheme())
	}))
}

// write writes a child with CreateOrUpdate, or with server-side apply if -apply is set. It applies
// a typed object rather than an apply configuration, so that both modes can use the same mutate
// function.
func (r reconciler) write(ctx context.Context, o client.Object, mutate func() error) error {
	if !*apply {
		_, err := ctrl.CreateOrUpdate(ctx, r.Client, o, mutate)
		return err
	}
	kind, err := r.GroupVersionKindFor(o)
	runtime.Must(errors.Join(err, mutate())) // only if the scheme lacks a type
	o.GetObjectKind().SetGroupVersionKind(kind)
	//nolint:staticcheck // Client.Apply takes only apply configurations.
	return r.Patch(ctx, o, client.Apply, client.FieldOwner("peer"), client.ForceOwnership)
}
