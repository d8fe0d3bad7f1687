package v1

import (
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// SchemeGroupVersion is the group and version of all kinds in this package.
var SchemeGroupVersion = schema.GroupVersion{Group: "example.com", Version: "v1"}

// Resource takes an unqualified resource name and returns a GroupResource in this package's group.
// The generated listers call it.
func Resource(resource string) schema.GroupResource {
	return SchemeGroupVersion.WithResource(resource).GroupResource()
}

// AddToScheme adds the types in this package to s. The generated clientset calls it.
func AddToScheme(s *runtime.Scheme) error {
	s.AddKnownTypes(SchemeGroupVersion, &Foo{}, &FooList{}, &CronJob{}, &CronJobList{}, &Tenant{}, &TenantList{})
	s.AddKnownTypes(SchemeGroupVersion, &Backup{}, &BackupList{})
	s.AddKnownTypes(SchemeGroupVersion, &Database{}, &DatabaseList{})
	metav1.AddToGroupVersion(s, SchemeGroupVersion)
	return nil
}
