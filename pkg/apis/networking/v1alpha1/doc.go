// Package v1alpha1 is the API of ApplicationRoutes: networking.tejo.dev/v1alpha1.
//
// Read and write them with the clientset and the listers in pkg/generated. Those and the CRD are generated from types.go,
// so run "make generate" after a change. The comments of the fields become the text of kubectl explain.
//
// # Limits
//
// The schema rejects what the Go types cannot decode, but an older schema may have admitted such an object. The informers
// of pkg/informer skip and report it, while those of client-go fail to list.
//
// v1alpha1 may change incompatibly. The types and reasons of conditions are part of the API, their messages are not.
//
// +k8s:deepcopy-gen=package
// +kubebuilder:object:generate=true
// +groupName=networking.tejo.dev
package v1alpha1
