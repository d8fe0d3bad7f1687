package applicationroute

import (
	"fmt"
	"testing"
	"unsafe"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// Attaching a route changes the status of the Gateway. That update must not enqueue all other
// routes.
func TestGatewayUpdateEnqueuesOnlyIfAConditionChanges(t *testing.T) {
	newGateway := func(attachedRoutes int32, listenerCondition string) *gatewayv1.Gateway {
		listener := gatewayv1.ListenerStatus{AttachedRoutes: attachedRoutes, Conditions: conditions(listenerCondition)}
		// Some gateways update the transition time on every write.
		listener.Conditions[0].LastTransitionTime = metav1.Unix(int64(attachedRoutes), 0)
		gateway := &gatewayv1.Gateway{ObjectMeta: metav1.ObjectMeta{ResourceVersion: fmt.Sprint(attachedRoutes)}}
		gateway.Status.Listeners = []gatewayv1.ListenerStatus{listener}
		trimGateway(gateway)
		return gateway
	}
	for name, test := range map[string]struct {
		after        *gatewayv1.Gateway
		wantEnqueued bool
	}{
		"a route has attached":  {after: newGateway(2, "Accepted=True"), wantEnqueued: false},
		"a listener has failed": {after: newGateway(2, "Accepted=False"), wantEnqueued: true},
	} {
		t.Run(name, func(t *testing.T) {
			enqueued := false
			handler := gatewayHandler{cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, _ any) { enqueued = true }}}

			handler.OnUpdate(newGateway(1, "Accepted=True"), test.after)

			if enqueued != test.wantEnqueued {
				t.Errorf("got enqueued %t, want %t", enqueued, test.wantEnqueued)
			}
		})
	}
}

func TestServiceWithManyPortsIsCachedSmall(t *testing.T) {
	const ports, maxBytesPerPort = 50_000, 89 // 88 bytes, and the allocator rounds up
	var spec corev1.ServiceSpec
	for n := range int32(ports) {
		spec.Ports = append(spec.Ports, corev1.ServicePort{Name: fmt.Sprint("port-", n), Port: n + 1})
	}

	service := cachedService(t, "shop", spec)

	if got := cap(service.Spec.Ports) * int(unsafe.Sizeof(service.Spec.Ports[0])); got > ports*maxBytesPerPort {
		t.Errorf("got %d bytes for the ports, want at most %d", got, ports*maxBytesPerPort)
	}
	if got, want := service.Spec.Ports[0], (corev1.ServicePort{Port: 1}); got != want {
		t.Errorf("got the port %+v, want only its number", got)
	}
	for port, want := range map[int32]bool{1: true, ports: true, ports + 1: false} {
		if got := hasPort(service, port); got != want {
			t.Errorf("port %d: got %t, want %t", port, got, want)
		}
	}
}
