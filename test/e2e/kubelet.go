package e2e

import (
	"net"
	"net/http"
	"net/http/httptest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/validation"
)

// CreatePodOnKubelet creates a running pod with the labels of the controller's pods, on a node of its own. The handler
// kubelet receives the API server's requests to that node, such as those for logs and port forwarding.
func (f *Fixture) CreatePodOnKubelet(name string, kubelet http.HandlerFunc) {
	f.Helper()
	if len(validation.IsDNS1123Subdomain(name)) > 0 {
		f.Skip("needs a hostname that is a valid pod name")
	}
	server := httptest.NewTLSServer(kubelet)
	f.Cleanup(server.Close)

	node := &corev1.Node{ObjectMeta: metav1.ObjectMeta{GenerateName: "local-"}}
	node.Status.Addresses = []corev1.NodeAddress{{Type: corev1.NodeInternalIP, Address: "127.0.0.1"}}
	node.Status.DaemonEndpoints.KubeletEndpoint.Port = int32(server.Listener.Addr().(*net.TCPAddr).Port)
	node, err := f.Kube.CoreV1().Nodes().Create(f.Context(), node, metav1.CreateOptions{})
	f.Must(err)
	pod, err := f.Kube.CoreV1().Pods(f.Namespace).Create(f.Context(), &corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{Name: name, Labels: map[string]string{"app.kubernetes.io/part-of": "steadwatch"}},
		Spec: corev1.PodSpec{
			NodeName:   node.Name,
			Containers: []corev1.Container{{Name: "controller", Image: "controller"}},
		},
	}, metav1.CreateOptions{})
	f.Must(err)
	pod.Status.Phase = corev1.PodRunning
	_, err = f.Kube.CoreV1().Pods(f.Namespace).UpdateStatus(f.Context(), pod, metav1.UpdateOptions{})
	f.Must(err)
}
