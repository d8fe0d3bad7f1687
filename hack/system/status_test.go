package system

import (
	"net/http/httptest"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/explain"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// A Node is cluster-scoped, has a condition type of its own, and at first no Ready condition.
func TestStatusAndExplainOfANode(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	client, events := f.kube.CoreV1().Nodes(), record.NewFakeRecorder(10)
	_, err := client.Create(t.Context(), &corev1.Node{
		ObjectMeta: metav1.ObjectMeta{Name: f.ns, Labels: map[string]string{"pool": f.ns}}}, metav1.CreateOptions{})
	f.must(err)
	update := func(change func(*corev1.Node)) *corev1.Node {
		node, err := client.Get(t.Context(), f.ns, metav1.GetOptions{})
		f.must(err)
		changed := node.DeepCopy()
		change(changed)
		f.must(status.Update(t.Context(), client, events, node, changed))
		node, err = client.Get(t.Context(), f.ns, metav1.GetOptions{})
		f.must(err)
		return node
	}
	nodes, err := informer.New[*corev1.Node](f.control.Config(), corev1.SchemeGroupVersion.WithResource("nodes"),
		informer.Options{LabelSelector: "pool=" + f.ns})
	f.must(err)
	f.runInformer(nodes)
	queue := controller.NewQueue("node", controller.Options{})
	defer queue.ShutDown()
	server := httptest.NewServer(f.explainHandler(nil,
		explain.Controller{Resource: nodes.Resource(), Queue: queue, Informers: []*informer.Informer{nodes}}))
	defer server.Close()
	explanation := server.URL + "/debug/explain?key=" + f.ns

	node := update(func(n *corev1.Node) { n.Status.NodeInfo.BootID = "1" })
	f.check("status.nodeInfo.bootID", equal(node.Status.NodeInfo.BootID, "1"))
	f.check("Events without a change of Ready", equal(len(events.Events), 0))
	f.waitForResponse(explanation, "converged: the controller has nothing left to do")

	update(func(n *corev1.Node) {
		n.Status.Conditions = []corev1.NodeCondition{{Type: "Ready", Status: "False", Reason: "NoDisk"}}
	})
	f.check("Events after a change of Ready", equal(len(events.Events), 1))
	f.waitForResponse(explanation, "blocked: NoDisk")

	update(func(n *corev1.Node) { n.Labels = nil })
	f.waitForResponse(explanation, "unknown: it exists, but this controller selects only some objects")
}
