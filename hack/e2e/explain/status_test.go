package explain

import (
	"net/http/httptest"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/hack/e2e"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/explain"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// A Node is cluster-scoped, has a condition type of its own, and at first no Ready condition.
func TestStatusAndExplainOfANode(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	client, events := f.Kube.CoreV1().Nodes(), record.NewFakeRecorder(10)
	_, err := client.Create(t.Context(), &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: f.Namespace, Labels: map[string]string{"pool": f.Namespace}}}, metav1.CreateOptions{})
	f.Must(err)
	update := func(change func(*corev1.Node)) *corev1.Node {
		node, err := client.Get(t.Context(), f.Namespace, metav1.GetOptions{})
		f.Must(err)
		f.Must(status.Update(t.Context(), client, events, node, change))
		node, err = client.Get(t.Context(), f.Namespace, metav1.GetOptions{})
		f.Must(err)
		return node
	}
	nodes, err := informer.New[*corev1.Node](f.ControlPlane.Config(), corev1.SchemeGroupVersion.WithResource("nodes"),
		informer.Options{LabelSelector: "pool=" + f.Namespace})
	f.Must(err)
	f.RunInformer(nodes)
	queue := controller.NewQueue("node", controller.Options{})
	defer queue.ShutDown()
	server := httptest.NewServer(explainHandler(f, nil,
		explain.Controller{Resource: nodes.Resource(), Queue: queue, Informers: []*informer.Informer{nodes},
			NeedsReconcile: func(metav1.Object) (bool, time.Time) { return false, time.Now() }}))
	defer server.Close()
	explanation := server.URL + "/debug/explain?key=" + f.Namespace

	node := update(func(n *corev1.Node) { n.Status.NodeInfo.BootID = "1" })
	f.Check("status.nodeInfo.bootID", e2e.Equal(node.Status.NodeInfo.BootID, "1"))
	f.Check("Events without a change of Ready", e2e.Equal(len(events.Events), 0))
	f.WaitForResponse(explanation, "converged: the controller has nothing left to do")

	update(func(n *corev1.Node) {
		n.Status.Conditions = []corev1.NodeCondition{{Type: "Ready", Status: "False", Reason: "NoDisk"}}
	})
	f.Check("Events after a change of Ready", e2e.Equal(len(events.Events), 1))
	f.WaitForResponse(explanation, "blocked: NoDisk")

	update(func(n *corev1.Node) { n.Labels = nil })
	f.WaitForResponse(explanation, "unknown: the object exists, but does not match this controller's selectors")
}
