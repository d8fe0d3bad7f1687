package applicationroute

import (
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
)

// partialService contains only the fields of a Service that the controller reads. The informer
// skips all other fields when it decodes a Service into this type.
//
// This saves memory, because every Service is cached and a Service can have tens of thousands of
// ports. An empty corev1.Service is twice as large, and each of its ports takes 88 bytes instead of
// 4. The option Fields cannot make these structs smaller. The drawback is that Services are
// received as JSON rather than protobuf.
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
	// Accept any port for an ExternalName Service. Its ports are optional, and Kubernetes ignores
	// them.
	if s.Spec.Type == corev1.ServiceTypeExternalName {
		return true
	}
	return slices.Contains(s.Spec.Ports, partialServicePort{Port: port})
}
