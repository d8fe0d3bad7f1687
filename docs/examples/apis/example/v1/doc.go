// Package v1 defines Foo, CronJob and Tenant, and computes their desired children as pure functions.
//
// +k8s:deepcopy-gen=package
// +groupName=example.com
// +groupGoName=Example
package v1
