// Package v1alpha1 defines the ApplicationRoute API, networking.tejo.dev/v1alpha1.
//
// Use the clientset and the listers in pkg/generated to read and write ApplicationRoutes. That code
// and the CRD are generated from types.go, so run "make generate" after changing the file. The
// comments on the types and fields become the output of "kubectl explain".
//
// # Limits
//
// The CRD's schema rejects objects that cannot be decoded into the Go types, but such an object
// might have been stored under an older schema. The informers in pkg/informer skip and report the
// object. The informers in client-go fail to list the whole resource.
//
// Condition types and reasons are part of the API, and condition messages are not. See "What stays
// compatible" in CONTRIBUTING.md.
//
// +k8s:deepcopy-gen=package
// +kubebuilder:object:generate=true
// +groupName=networking.tejo.dev
package v1alpha1
