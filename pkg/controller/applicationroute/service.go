package applicationroute

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// partialService has the fields of a Service that a route needs. An informer skips the fields that its Go type lacks.
//
// Every Service is cached, and one can have tens of thousands of ports. As a corev1.Service, even an empty one would take
// twice as much memory, and each port 88 bytes instead of 4. In return, Services arrive as JSON, not as protobuf.
type partialService struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec partialServiceSpec `json:"spec"`
}

type partialServiceSpec struct {
	Type  corev1.ServiceType   `json:"type"`
	Ports []partialServicePort `json:"ports"`
}

type partialServicePort struct {
	Port int32 `json:"port"`
}

// DeepCopyObject implements runtime.Object.
func (s *partialService) DeepCopyObject() runtime.Object {
	copied := *s
	copied.ObjectMeta = *s.ObjectMeta.DeepCopy()
	copied.Spec.Ports = slices.Clone(s.Spec.Ports)
	return &copied
}

func (s *partialService) hasPort(port int32) bool {
	if s.Spec.Type == corev1.ServiceTypeExternalName { // its ports are optional, and mean nothing to Kubernetes
		return true
	}
	return slices.Contains(s.Spec.Ports, partialServicePort{Port: port})
}
