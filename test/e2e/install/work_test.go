package install

import (
	"errors"
	"strings"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/record"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const dumpCRD = `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: dumps.tools.example.com}
spec:
  group: tools.example.com
  scope: Namespaced
  names: {plural: dumps, kind: Dump}
  versions:
  - name: v1
    served: true
    storage: true
    subresources: {status: {}}
    schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}
`

// dump is one object of a kind that no controller reconciles.
type dump struct {
	*e2e.Fixture
	client dynamic.ResourceInterface
	object *unstructured.Unstructured // the response to the latest write
}

func newDump(f *e2e.Fixture, name string) *dump {
	resource := schema.GroupVersionResource{Group: "tools.example.com", Version: "v1", Resource: "dumps"}
	client := dynamic.NewForConfigOrDie(f.ControlPlane.Config()).Resource(resource).Namespace(f.Namespace)
	object, err := client.Create(f.Context(), &unstructured.Unstructured{Object: map[string]any{
		"apiVersion": "tools.example.com/v1", "kind": "Dump",
		"metadata": map[string]any{"name": name, "finalizers": []any{"example.com/dump"}},
	}}, metav1.CreateOptions{})
	f.Must(err)
	return &dump{f, client, object}
}

// report writes the status without reading the object first.
func (d *dump) report(state status.State) (err error) {
	d.object, err = status.UpdateAndGet(d.Context(), d.client, &record.FakeRecorder{}, d.object, func(o *unstructured.Unstructured) {
		content := struct {
			Conditions []metav1.Condition `json:"conditions"`
		}{status.Conditions(o)}
		status.Set(&content.Conditions, o.GetGeneration(), state)
		fields, err := runtime.DefaultUnstructuredConverter.ToUnstructured(&content)
		d.Must(err)
		o.Object["status"] = fields
	})
	return err
}

// expect checks the verdicts of kstatus and of Argo CD, and the conditions for which kubectl wait returns.
func (d *dump) expect(when, want string) {
	d.Helper()
	result, err := kstatus.Compute(d.object)
	d.Must(err)
	var settings corev1.ConfigMap
	d.Must(yaml.Unmarshal([]byte(e2e.CodeBlock(d.T, "docs/guides/install.md", "With Argo CD", "yaml")), &settings))
	health := runHealthCheck(d.T, settings.Data["resource.customizations.health.platform.tejo.dev_WebApp"], d.object)
	verdict, _, _ := strings.Cut(health, ":")
	got := string(result.Status) + " " + verdict
	for _, condition := range []string{"Ready", "Finished"} {
		wait := `kubectl wait --timeout=0 -n "$0" "dump/$1" "--for=condition=$2"`
		if d.AsAdmin("sh", "-c", wait, d.Namespace, d.object.GetName(), condition).Run() == nil {
			got += " " + condition
		}
	}
	d.Check(d.object.GetName()+", "+when, e2e.Equal(got, want))
}

func TestDeploymentToolsUnderstandWorkAndFailedChecks(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	f.Must(f.ControlPlane.Apply(t.Context(), []byte(dumpCRD)))
	errDown := errors.New("503")

	for name, test := range map[string]struct {
		result status.State
		want   string
	}{
		"good": {status.Succeeded("Dumped", "3 GB"), "Current Healthy Ready Finished"},
		"bad":  {status.Failed("JobFailed", "no space"), "Failed Degraded Finished"},
	} {
		d := newDump(f, name)
		f.Must(d.report(status.Running("Dumping", "it runs")))
		d.expect("running", "InProgress Progressing")
		f.Must(d.report(test.result))
		d.expect("finished", test.want)

		edited, err := d.client.Patch(t.Context(), name, types.MergePatchType, []byte(`{"spec": {"keep": 3}}`), metav1.PatchOptions{})
		f.Must(err)
		d.object = edited
		d.expect("edited", "InProgress Progressing")
		f.Must(d.report(status.FromError(errDown)))
		d.expect("an error after the edit", test.want)

		f.Must(d.client.Delete(t.Context(), name, metav1.DeleteOptions{}))
		if err := d.report(status.State{}); err != nil || d.object.GetDeletionTimestamp() != nil {
			t.Errorf("got %v and %v without a change, want no request", d.object, err)
		}
		d.object, err = d.client.Get(t.Context(), name, metav1.GetOptions{})
		f.Must(err)
		f.Must(d.report(status.FromError(errDown)))
		d.expect("the deletion fails", "Terminating Progressing Finished")
		for _, c := range status.Conditions(d.object) {
			if c.Status == "" || c.Type == "Ready" && c.Message != "503" {
				t.Errorf("got the condition %v, want only complete conditions, and the error in Ready", c)
			}
		}
	}

	d := newDump(f, "polled")
	f.Must(d.report(status.Ready("Available", "it exists")))
	f.Must(d.report(status.Combine(status.Ready("Available", ""), status.CheckFailed(errDown, time.Hour))))
	d.expect("a check fails", "Current Healthy Ready")
	stale := d.object
	f.Must(d.report(status.Combine(status.Ready("Available", ""), status.CheckFailed(errDown, 0))))
	d.expect("the limit has passed", "InProgress Progressing")
	d.object = stale
	if err := d.report(status.Ready("Available", "it exists")); !apierrors.IsConflict(err) || e2e.ToJSON(d.object) != e2e.ToJSON(stale) {
		t.Errorf("got %v and %v for a stale object, want that object and a Conflict", d.object, err)
	}
}
