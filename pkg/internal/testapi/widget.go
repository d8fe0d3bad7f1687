package testapi

import (
	"k8s.io/apimachinery/pkg/api/resource"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/intstr"
)

// Widget is a custom resource.
type Widget struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata,omitempty"`
	Spec              WidgetSpec `json:"spec,omitempty"`
}

// WidgetSpec contains one field for each kind of Go type that is common in Kubernetes APIs.
type WidgetSpec struct {
	Timeout  metav1.Duration      `json:"timeout,omitempty"`
	Every    *metav1.Duration     `json:"every,omitempty"`
	Since    *metav1.Time         `json:"since,omitempty"`
	Micro    *metav1.MicroTime    `json:"micro,omitempty"`
	Port     intstr.IntOrString   `json:"port,omitempty"`
	CPU      resource.Quantity    `json:"cpu,omitempty"`
	Raw      runtime.RawExtension `json:"raw,omitempty"`
	Values   map[string]any       `json:"values,omitempty"`
	Replicas *int32               `json:"replicas,omitempty"`
	Big      int64                `json:"big,omitempty"`
	Float    float64              `json:"float,omitempty"`
	Bytes    []byte               `json:"bytes,omitempty"`
	Names    []string             `json:"names,omitempty"`
	Labels   map[string]string    `json:"labels,omitempty"`
	Nested   []*WidgetSpec        `json:"nested,omitempty"`
	Inline   `json:",inline"`
	On       bool                  `json:"on,omitempty"`
	Selector *metav1.LabelSelector `json:"selector,omitempty"`
}

// Inline is embedded in WidgetSpec to test fields that are inlined in JSON.
type Inline struct {
	Deep string `json:"deep,omitempty"`
}

// DeepCopyObject implements runtime.Object. It makes a deep copy of the metadata, but only a
// shallow copy of the spec.
func (w *Widget) DeepCopyObject() runtime.Object {
	c := *w
	w.ObjectMeta.DeepCopyInto(&c.ObjectMeta)
	return &c
}
