package main

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/conversion"
)

// siteV1 and siteV2 are the Go types that controller-runtime's conversion needs.
type siteV1 struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		Image string            `json:"image"`
		Env   map[string]string `json:"env"`
	} `json:"spec"`
	Status siteStatus `json:"status"`
}

type siteV2 struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		Container struct {
			Image string `json:"image"`
		} `json:"container"`
		Env map[string]string `json:"env"`
	} `json:"spec"`
	Status siteStatus `json:"status"`
}

type siteStatus struct {
	Conditions []metav1.Condition `json:"conditions"`
}

func (s *siteV1) DeepCopyObject() runtime.Object { return new(*s) }
func (s *siteV2) DeepCopyObject() runtime.Object { return new(*s) }

func (*siteV2) Hub() {}

func (s *siteV1) ConvertTo(hub conversion.Hub) error {
	to := hub.(*siteV2)
	to.ObjectMeta, to.Status = s.ObjectMeta, s.Status
	to.Spec.Container.Image, to.Spec.Env = s.Spec.Image, s.Spec.Env
	return nil
}

func (s *siteV1) ConvertFrom(hub conversion.Hub) error {
	from := hub.(*siteV2)
	s.ObjectMeta, s.Status = from.ObjectMeta, from.Status
	s.Spec.Image, s.Spec.Env = from.Spec.Container.Image, from.Spec.Env
	return nil
}
