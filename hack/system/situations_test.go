package system

import (
	"encoding/json"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	admissionv1 "k8s.io/api/admission/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/hack/controlplane"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/explain"
)

// What an engineer on call meets, on a control plane where Deployments get pods: the first line of the response names the
// cause, and the last one the way out.
func TestSituations(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	if err := control.ApplyFile(t.Context(), "../../manifests/crd"); err != nil { // and no Gateway API
		t.Fatal(err)
	}
	const fix = "→ Fix the cause. The controller then continues by itself."
	for name, situation := range map[string]struct {
		arrange func(*world)
		want    []string // with $ns for the namespace
	}{
		"converged": {
			func(w *world) { w.create() },
			[]string{"converged: all 2 pods are up to date and available\n", "→ There is nothing to do."},
		},
		"missing ConfigMap": {
			func(w *world) { w.create(func(s *v1alpha1.WebAppSpec) { s.ConfigRef = "settings" }) },
			[]string{`blocked: ConfigMap "settings" does not exist`, fix},
		},
		"undecodable": {
			func(w *world) { w.create(); w.corrupt(`"drainTimeout":"30s"`, `"drainTimeout":"1"`) },
			[]string{`blocked: /spec/drainTimeout is "1": `, `→ kubectl patch webapps.platform.tejo.dev web --namespace=$ns --type=json -p '`, `'`},
		},
		"crash loop": {
			(*world).crash,
			[]string{"blocked: pod web-", "CrashLoopBackOff: back-off 5m0s (OOMKilled, exit code 137)\n", "→ kubectl logs web-", " -n $ns -c app --previous"},
		},
		"admission webhook": {
			(*world).refuseDeployments,
			[]string{`blocked: admission webhook "images.example.com" denied the request: image "web:1" has no signature. Sign it.` + "\n", fix},
		},
		"foreign child": {
			func(w *world) { w.createService("web", 80); w.create() },
			[]string{`blocked: services "web" already exists, controlled by nobody and not by WebApp web. Delete it`, fix},
		},
		"quota": {
			(*world).limitPods,
			[]string{`blocked: pods "web-`, "is forbidden: exceeded quota: small", fix},
		},
		"finalizer": {
			(*world).deleteWhatIsHeld,
			[]string{"blocked: deleted, but held by the finalizer example.com/backup\n", "→ The controller that set it has to remove it. Find out why it does not."},
		},
		"rollout stuck": {
			(*world).rollOutWhatIsNeverReady,
			[]string{"blocked: pod web-", " runs, but is not ready: the probe fails\n", "→ kubectl describe pod web-", " -n $ns"},
		},
		"rollout paused": {
			(*world).pause,
			[]string{"blocked: the Deployment is paused. Resume it: kubectl rollout resume deployment/web -n $ns\n", fix},
		},
		"no watch": {
			(*world).failWatches,
			[]string{"broken: the cache of ", ": no route to host\n", "→ Fix the connection or the permission. The controller then continues by itself."},
		},
		"no Gateway API": {
			func(w *world) { w.createRoute("web", "", "shop") },
			[]string{"blocked: the CRD httproutes.gateway.networking.k8s.io is not installed. Install or upgrade the Gateway API.\n", fix},
		},
	} { // and TestExplainStandby: this process does not lead
		t.Run(name, func(t *testing.T) {
			w := newWorldOn(t, control)
			situation.arrange(w)
			kind := "webapp"
			if strings.Contains(name, "Gateway") {
				kind = "applicationroute"
			}
			var want []string
			for _, text := range situation.want {
				want = append(want, strings.ReplaceAll(text, "$ns", w.ns))
			}
			w.explains(explain.Handler(control.Config(), nil, w.shown...), kind, want...)
		})
	}
}

// aPod waits for a pod for which f returns the status that it then gets.
func (w *world) aPod(namespace, what string, f func(*corev1.Pod) (status string)) {
	w.Helper()
	w.eventually(what, func() string {
		pods, err := w.kube.CoreV1().Pods(namespace).List(w.Context(), metav1.ListOptions{})
		w.must(err)
		for _, p := range pods.Items {
			if status := f(&p); status != "" {
				_, err := w.kube.CoreV1().Pods(namespace).Patch(w.Context(), p.Name, types.StrategicMergePatchType,
					[]byte(`{"status": `+status+`}`), metav1.PatchOptions{}, "status")
				w.must(err)
				return ""
			}
		}
		return fmt.Sprint(len(pods.Items), " pods")
	})
}

const crashing = `{"conditions": [{"type": "Ready", "status": "False"}], "containerStatuses": [{"name": "app", "image": "web:1", "imageID": "",
	"state": {"waiting": {"reason": "CrashLoopBackOff", "message": "back-off 5m0s"}},
	"lastState": {"terminated": {"reason": "OOMKilled", "exitCode": 137}}}]}`

func (w *world) crash() {
	w.create()
	w.aPod(w.ns, "a pod that runs", func(p *corev1.Pod) string {
		if p.Status.Phase != corev1.PodRunning {
			return ""
		}
		return crashing
	})
}

// refuseDeployments runs a webhook as a policy controller has it.
func (w *world) refuseDeployments() {
	webhook := httptest.NewTLSServer(http.HandlerFunc(func(rw http.ResponseWriter, r *http.Request) {
		var review admissionv1.AdmissionReview
		if err := json.NewDecoder(r.Body).Decode(&review); err != nil {
			return // the controller goes on trying while the test ends and this server closes
		}
		review.Response = &admissionv1.AdmissionResponse{UID: review.Request.UID, Result: &metav1.Status{
			Code: http.StatusForbidden, Reason: metav1.StatusReasonForbidden, Message: `image "web:1" has no signature. Sign it.`}}
		_ = json.NewEncoder(rw).Encode(review)
	}))
	w.Cleanup(webhook.Close)
	ca, err := json.Marshal(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: webhook.Certificate().Raw}))
	w.must(err)
	w.must(w.control.Apply(w.Context(), fmt.Appendf(nil, `
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: images}
webhooks:
- name: images.example.com
  clientConfig: {url: %q, caBundle: %s}
  rules: [{apiGroups: [apps], apiVersions: [v1], resources: [deployments], operations: [CREATE]}]
  namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %s}}
  admissionReviewVersions: [v1]
  sideEffects: None
`, webhook.URL, ca, w.ns)))
	w.create()
}

func (w *world) limitPods() {
	w.must(w.control.Apply(w.Context(), fmt.Appendf(nil, `{apiVersion: v1, kind: ResourceQuota, metadata: {name: small, namespace: %s}, spec: {hard: {pods: 1}}}`, w.ns)))
	w.eventually("the quota to count", func() string {
		quota, err := w.kube.CoreV1().ResourceQuotas(w.ns).Get(w.Context(), "small", metav1.GetOptions{})
		w.must(err)
		if len(quota.Status.Hard) == 0 {
			return "it does not yet"
		}
		return ""
	})
	w.create()
}

func (w *world) deleteWhatIsHeld() {
	w.create()
	w.condition("Ready", "True Available")
	_, err := w.apps.Patch(w.Context(), "web", types.JSONPatchType, []byte(`[{"op":"add","path":"/metadata/finalizers/-","value":"example.com/backup"}]`), metav1.PatchOptions{})
	w.must(err)
	w.must(w.apps.Delete(w.Context(), "web", metav1.DeleteOptions{}))
}

// rollOutWhatIsNeverReady plays the kubelet for a pod that kwok does not see, since it has no node.
func (w *world) rollOutWhatIsNeverReady() {
	w.create()
	w.condition("Ready", "True Available")
	_, err := w.kube.AppsV1().Deployments(w.ns).Patch(w.Context(), "web", types.StrategicMergePatchType,
		[]byte(`{"spec": {"progressDeadlineSeconds": 1, "template": {"spec": {"nodeSelector": {"disk": "none"}}}}}`), metav1.PatchOptions{})
	w.must(err)
	w.aPod(w.ns, "a pod without a node", func(p *corev1.Pod) string {
		if p.Spec.NodeSelector == nil || len(p.Status.Conditions) == 0 {
			return ""
		}
		return `{"phase": "Running", "conditions": [{"type": "PodScheduled", "status": "True"}, {"type": "Ready", "status": "False", "message": "the probe fails"}]}`
	})
	w.condition("Degraded", "True ProgressDeadlineExceeded")
}

func (w *world) pause() {
	w.create()
	w.condition("Ready", "True Available")
	_, err := w.kube.AppsV1().Deployments(w.ns).Patch(w.Context(), "web", types.MergePatchType, []byte(`{"spec": {"paused": true}}`), metav1.PatchOptions{})
	w.must(err)
	w.patch(`{"image": "web:2"}`)
}

func (w *world) failWatches() {
	w.stop()
	w.setFault(func(r *http.Request) error {
		if r.URL.Query().Has("watch") {
			return errors.New("no route to host")
		}
		return nil
	})
	w.start()
	w.create()
}
