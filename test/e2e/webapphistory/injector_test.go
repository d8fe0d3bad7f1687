package webapphistory

import (
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"

	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

const injectLabel = "example.com/inject"

// startInjector starts a webhook that adds a container to each pod with injectLabel, as a service mesh does.
func startInjector(f *e2e.Fixture) {
	patch := fmt.Appendf(nil, `[{"op": "add", "path": "/spec/containers/-",
		"value": {"name": "injected", "image": "mesh:1", "ports": [{"name": "injected", "containerPort": %d}]}}]`, injectedPort)
	server := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var review admissionv1.AdmissionReview
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			http.Error(w, err.Error(), http.StatusBadRequest)
			return
		}
		review.Response = &admissionv1.AdmissionResponse{
			UID: review.Request.UID, Allowed: true, Patch: patch, PatchType: new(admissionv1.PatchTypeJSONPatch)}
		_ = json.NewEncoder(w).Encode(review) // after a failure, the ReplicaSet controller tries again
	}))
	f.Cleanup(server.Close)
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: admissionregistration.k8s.io/v1
kind: MutatingWebhookConfiguration
metadata: {name: injector}
webhooks:
- name: injector.example.com
  admissionReviewVersions: [v1]
  sideEffects: None
  clientConfig: {url: %q, caBundle: %s}
  objectSelector: {matchLabels: {%s: enabled}}
  rules: [{apiGroups: [""], apiVersions: [v1], resources: [pods], operations: [CREATE]}]
`, server.URL, e2e.ToJSON(certificate), injectLabel)))

	poll.Eventually(f, "the webhook to take effect", func() error {
		pod, err := f.Kube.CoreV1().Pods(f.Namespace).Create(f.Context(), &corev1.Pod{
			ObjectMeta: metav1.ObjectMeta{Name: "probe", Labels: map[string]string{injectLabel: "enabled"}},
			Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "app", Image: "web:1"}}},
		}, metav1.CreateOptions{DryRun: []string{metav1.DryRunAll}})
		if err != nil {
			return err
		}
		return e2e.Equal(len(pod.Spec.Containers), 2)
	})
}
