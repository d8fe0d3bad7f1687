package child

import (
	"reflect"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
)

func TestRetainedPathMustExistInTheGoType(t *testing.T) {
	type customSpec struct {
		Spec struct {
			Size int `json:"size"`
		} `json:"spec"`
	}
	type wrapper struct{ appsv1.Deployment }
	for _, test := range []struct {
		child          any
		valid, invalid []string
	}{
		{
			child:   &corev1.Secret{},
			valid:   []string{"data", "data.password", "data['tls.key']", "kind", "metadata.labels['a.b']"},
			invalid: []string{"data.tls.key", "metadata.labels.a.b", "labels", "dta", "stringData.password"},
		},
		{
			child:   &appsv1.Deployment{},
			valid:   []string{"spec.replicas", "spec.template.spec.containers", "spec.strategy.rollingUpdate.maxSurge"},
			invalid: []string{"spec.replica", "spec.template.spec.containers.image"},
		},
		{
			child:   &corev1.ResourceQuota{},
			valid:   []string{"spec.hard['limits.cpu']"},
			invalid: []string{"spec.hard.limits.cpu"},
		},
		{
			child:   &corev1.PersistentVolume{},
			valid:   []string{"spec.csi.driver", "spec.claimRef"},
			invalid: []string{"spec.csi.a"},
		},
		{
			child: &struct { // a direct field shadows an inlined field
				appsv1.Deployment `json:",inline"`
				Spec              corev1.ServiceSpec `json:"spec"`
			}{},
			valid:   []string{"spec.clusterIP", "status.replicas", "metadata.labels.a"},
			invalid: []string{"spec.replicas"},
		},
		{
			child: &struct { // of two inlined fields, the less deeply inlined field wins
				wrapper
				*customSpec
			}{},
			valid:   []string{"spec.size", "status.replicas"},
			invalid: []string{"spec.replicas"},
		},
		{child: &appsv1.ControllerRevision{}, valid: []string{"data.any.field"}},
		{child: &unstructured.Unstructured{}, valid: []string{"data.tls.key"}},
	} {
		if err := checkRetain(reflect.TypeOf(test.child), nil, test.valid); err != nil {
			t.Errorf("got the error %v, want none", err)
		}
		for _, path := range test.invalid {
			if checkRetain(reflect.TypeOf(test.child), nil, []string{path}) == nil {
				t.Errorf("%s in %T: got no error, want one", path, test.child)
			}
		}
	}
}
