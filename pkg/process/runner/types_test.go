package runner

import (
	"net/http"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// appWith is a Go type for WebApps whose status has the type S.
type appWith[S any] struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`
	Status            S `json:"status"`
}

func (a *appWith[S]) DeepCopyObject() runtime.Object { return new(*a) }

type Body struct {
	Status v1alpha1.WebAppStatus `json:"status"`
}

type appWithPointers struct {
	*metav1.TypeMeta   `json:",inline"`
	*metav1.ObjectMeta `json:"metadata"`
	*Body              `json:",inline"`
}

func (a *appWithPointers) DeepCopyObject() runtime.Object { return new(*a) }

// unencodableStatus makes json.Marshal panic, because MarshalJSON is promoted from a nil pointer.
type unencodableStatus struct {
	Conditions []struct{ Expiry struct{ *metav1.Time } } `json:"conditions"`
}

// If this test fails, it can crash the process.
func TestObservingSurvivesUnusualTypes(t *testing.T) {
	t.Run("no status", observe[*corev1.ConfigMap])
	t.Run("only metadata", observe[*metav1.PartialObjectMetadata])
	t.Run("unstructured", observe[*unstructured.Unstructured])
	t.Run("the object embeds pointers", observe[*appWithPointers])
	t.Run("the status embeds a pointer", observe[*appWith[struct{ *v1alpha1.WebAppStatus }]])
	t.Run("the status is a pointer", observe[*appWith[*v1alpha1.WebAppStatus]])
	t.Run("the status is a string", observe[*appWith[string]])
	t.Run("the status is an interface", observe[*appWith[any]])
	t.Run("the status is raw", observe[*appWith[runtime.RawExtension]])
	t.Run("the conditions cannot be encoded", observe[*appWith[unencodableStatus]])
}

// observe runs the stall check, the metrics, explain and the page on an object of type T, while its
// status takes various shapes. Some shapes make the object undecodable.
func observe[T informer.Type](t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		r := newReplica(t, server, "--leader-elect=false")
		r.mustAdd("webapp", controller.Options{}, func(s *shared.Scope, q *controller.Queue) (Controller, error) {
			apps := shared.Namespaced[T](s, webApps, shared.Options{})
			apps.AddEventHandler(q.EnqueueSelf())
			return Controller{Primary: apps, Pausable: true, Reconcile: succeed}, nil
		})
		r.start()
		for n, fields := range []string{
			`spec: {}`, `status: null`, `status: {}`, `status: fine`, `status: [1]`,
			`status: {conditions: {a: b}, observedGeneration: one}`,
			`status: {conditions: [null, {type: Ready, status: true}], selector: {a: b}}`,
			`status: {conditions: [{type: Ready, status: "False"}], observedGeneration: 1}`,
			`spec: {}`,
		} {
			o := &unstructured.Unstructured{}
			if err := yaml.Unmarshal([]byte(fields), &o.Object); err != nil {
				t.Fatal(err)
			}
			o.SetGroupVersionKind(webApp("", "").GroupVersionKind())
			o.SetNamespace("prod")
			o.SetName("web")
			o.SetGeneration(int64(n + 1))
			server.Put(t, "webapps", o)
			testapi.Advance(stallCheckInterval)

			r.CheckMetrics(fields, map[string]string{})
			for _, path := range []string{"/debug/explain?key=prod/web", "/debug/pipeline", "/debug/queue"} {
				if response := r.Get(path); response.Code != http.StatusOK {
					t.Errorf("%s: %s responds with %d and %q, want 200", fields, path, response.Code, response.Body)
				}
			}
			if failed := r.runners[0].primary[0].Status().Failed; len(failed) > 0 {
				t.Errorf("%s: got the failed event handlers %v, want none", fields, failed)
			}
		}
	})
}
