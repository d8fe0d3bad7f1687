package e2e

import (
	"encoding/json"
	"fmt"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// UntypedApps is a client that can read undecodable WebApps.
func (f *Fixture) UntypedApps() dynamic.ResourceInterface {
	return dynamic.NewForConfigOrDie(f.ControlPlane.Config()).Resource(webapp.Resource).Namespace(f.Namespace)
}

func (f *Fixture) CreateApp(changes ...func(*v1alpha1.WebAppSpec)) {
	f.Helper()
	app := &v1alpha1.WebApp{
		ObjectMeta: metav1.ObjectMeta{Name: "web"},
		Spec:       v1alpha1.WebAppSpec{Image: "web:1", Replicas: new(int32(2))},
	}
	for _, change := range changes {
		change(&app.Spec)
	}
	_, err := f.WebApps.Create(f.Context(), app, metav1.CreateOptions{})
	f.Must(err)
}

// DrainForAnHour is a change for CreateApp that gives the WebApp a finalizer.
func DrainForAnHour(s *v1alpha1.WebAppSpec) { s.DrainTimeout = &metav1.Duration{Duration: time.Hour} }

// ApplyWebApp applies a WebApp. labels and spec are the fields of YAML flow mappings.
func (f *Fixture) ApplyWebApp(name, labels, spec string) {
	f.Helper()
	f.Must(f.ControlPlane.Apply(f.Context(), []byte(`
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: `+name+`, namespace: `+f.Namespace+`, labels: {`+labels+`}}
spec: {image: "web:1", `+spec+`}`)))
}

func (f *Fixture) PatchApp(spec string) {
	f.Helper()
	_, err := f.WebApps.Patch(f.Context(), "web", types.MergePatchType, []byte(`{"spec":`+spec+`}`), metav1.PatchOptions{})
	f.Must(err)
}

func (f *Fixture) GetApp() *v1alpha1.WebApp {
	f.Helper()
	app, err := f.WebApps.Get(f.Context(), "web", metav1.GetOptions{})
	f.Must(err)
	return app
}

// PatchDeployment patches the Deployment "web" as the field manager "other".
func (f *Fixture) PatchDeployment(patchType types.PatchType, patch string, subresources ...string) *appsv1.Deployment {
	f.Helper()
	options := metav1.PatchOptions{FieldManager: "other"}
	d, err := f.Deployments().Patch(f.Context(), "web", patchType, []byte(patch), options, subresources...)
	f.Must(err)
	return d
}

// WaitForCondition waits until a condition of the WebApp "web" matches want for the latest
// generation, and returns the condition's message. want is a status and a reason, such as "True
// Available".
func (f *Fixture) WaitForCondition(conditionType, want string) (message string) {
	f.Helper()
	return f.WaitForConditionOf("web", conditionType, want)
}

// WaitForConditionOf is like WaitForCondition, but for the WebApp with the given name.
func (f *Fixture) WaitForConditionOf(name, conditionType, want string) (message string) {
	f.Helper()
	poll.Eventually(f, "the condition "+conditionType+" of the WebApp "+name, func() error {
		app, err := f.WebApps.Get(f.Context(), name, metav1.GetOptions{})
		f.Must(err)
		message, err = MatchCondition(app.Status.Conditions, conditionType, want, app.Status.ObservedGeneration, app.Generation)
		return err
	})
	return message
}

// MatchCondition returns the message of the condition with the given type. It returns an error
// unless the condition matches want, such as "True Available", and both the condition and the
// status describe the given generation.
func MatchCondition(conditions []metav1.Condition, conditionType, want string, observed, generation int64) (message string, _ error) {
	c := meta.FindStatusCondition(conditions, conditionType)
	if c == nil {
		return "", fmt.Errorf("got no such condition, want %s", want)
	}
	if got := fmt.Sprintf("%s %s", c.Status, c.Reason); got != want {
		return "", fmt.Errorf("got %s (%s), want %s", got, c.Message, want)
	}
	if c.ObservedGeneration != generation || observed != generation {
		return "", fmt.Errorf("got observedGeneration %d in the condition and %d in the status, want %d",
			c.ObservedGeneration, observed, generation)
	}
	return c.Message, nil
}

// WaitForDeployment waits until matches returns true for the Deployment "web", and returns the
// Deployment. want describes the expected state for the failure message.
func (f *Fixture) WaitForDeployment(want string, matches func(*appsv1.Deployment) bool) (d *appsv1.Deployment) {
	f.Helper()
	poll.Eventually(f, "the Deployment", func() (err error) {
		if d, err = f.Deployments().Get(f.Context(), "web", metav1.GetOptions{}); err != nil {
			return err
		}
		if !matches(d) {
			return fmt.Errorf("got %s, want: %s", ToJSON(d.Spec), want)
		}
		return nil
	})
	return d
}

func HasImage(want string) func(*appsv1.Deployment) bool {
	return func(d *appsv1.Deployment) bool { return d.Spec.Template.Spec.Containers[0].Image == want }
}

func HasReplicas(want int32) func(*appsv1.Deployment) bool {
	return func(d *appsv1.Deployment) bool { return *d.Spec.Replicas == want }
}

// RollOut writes the status of a completed rollout to the Deployment "web", in place of the
// Deployment controller and the kubelets.
func (f *Fixture) RollOut() {
	f.Helper()
	poll.Eventually(f, "the Deployment's status to be written", func() error {
		d, err := f.Deployments().Get(f.Context(), "web", metav1.GetOptions{})
		if err != nil {
			return err
		}
		d.Status = appsv1.DeploymentStatus{
			ObservedGeneration:  d.Generation,
			Replicas:            *d.Spec.Replicas,
			UpdatedReplicas:     *d.Spec.Replicas,
			ReadyReplicas:       *d.Spec.Replicas,
			AvailableReplicas:   *d.Spec.Replicas,
			TerminatingReplicas: new(int32(0)),
		}
		_, err = f.Deployments().UpdateStatus(f.Context(), d, metav1.UpdateOptions{}) // may conflict with the controller
		return err
	})
}

func (f *Fixture) WaitUntilAppIsGone() {
	f.Helper()
	poll.Eventually(f, "the WebApp to be gone", func() error {
		return NotFound(f.WebApps.Get(f.Context(), "web", metav1.GetOptions{}))
	})
}

// CorruptApp makes the WebApp undecodable. It stores the given drainTimeout in etcd, which bypasses validation.
func (f *Fixture) CorruptApp(drainTimeout string) {
	f.Helper()
	key := "/registry/platform.tejo.dev/webapps/" + f.Namespace + "/web"
	value, err := f.ControlPlane.EtcdGet(f.Context(), key)
	f.Must(err)
	var app map[string]any
	f.Must(json.Unmarshal(value, &app))
	f.Must(unstructured.SetNestedField(app, drainTimeout, "spec", "drainTimeout"))
	_, err = f.ControlPlane.EtcdPut(f.Context(), key, []byte(ToJSON(app)))
	f.Must(err)
}

func (f *Fixture) LimitPodsTo(count int) {
	const quota = "{apiVersion: v1, kind: ResourceQuota, metadata: {name: small, namespace: %s}, spec: {hard: {pods: %d, secrets: 0}}}"
	f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, quota, f.Namespace, count)))
	poll.Eventually(f, "the API server to enforce the quota", func() error {
		probe := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "probe"}}
		_, err := f.Kube.CoreV1().Secrets(f.Namespace).Create(f.Context(), probe, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		return Contains(fmt.Sprint(err), "exceeded quota")
	})
}

// NewDeployment returns a Deployment that has nothing to do with a WebApp.
func NewDeployment(name string) *appsv1.Deployment {
	labels := map[string]string{"app": "legacy"}
	return &appsv1.Deployment{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "legacy:1"}}},
			},
		},
	}
}

const RemoveOwners = `{"metadata": {"ownerReferences": null}}`
