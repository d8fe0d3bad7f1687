package testapi

import (
	"context"
	"net/http"
	"testing"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
)

// Config returns a client config that sends JSON to server.
func Config(server http.RoundTripper) *rest.Config {
	config := &rest.Config{Host: "http://apiserver", Transport: server}
	config.ContentType = runtime.ContentTypeJSON
	return config
}

// ConfigMap returns an empty ConfigMap that includes its kind.
func ConfigMap(namespace, name string) *corev1.ConfigMap {
	return &corev1.ConfigMap{
		TypeMeta:   metav1.TypeMeta{APIVersion: "v1", Kind: "ConfigMap"},
		ObjectMeta: metav1.ObjectMeta{Namespace: namespace, Name: name},
	}
}

// Write creates a ConfigMap in the namespace prod, with a new client that is built from config.
func Write(ctx context.Context, config *rest.Config, name string) error {
	_, err := coreclient.NewForConfigOrDie(config).ConfigMaps("prod").Create(ctx, ConfigMap("prod", name), metav1.CreateOptions{})
	return err
}

// IsForLeases reports whether r reads or writes Leases.
func IsForLeases(r Request) bool { return r.Resource == "leases" }

// LeaseHeldBy returns the Lease system/test with the given holder and a duration of 15 seconds.
func LeaseHeldBy(holder string) *coordinationv1.Lease {
	return &coordinationv1.Lease{
		TypeMeta:   metav1.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"},
		ObjectMeta: metav1.ObjectMeta{Namespace: "system", Name: "test"},
		Spec:       coordinationv1.LeaseSpec{HolderIdentity: &holder, LeaseDurationSeconds: new(int32(15))},
	}
}

// LeaseHolder returns the holder of the Lease named test, or "".
func LeaseHolder(server *Server) (holder string) {
	for _, lease := range server.List("leases") {
		if lease.GetName() == "test" {
			holder, _, _ = unstructured.NestedString(lease.Object, "spec", "holderIdentity")
		}
	}
	return holder
}

// HoldLease acquires the Lease system/test for an hour, so that the test acts as the previous
// leader until it calls release.
func HoldLease(t *testing.T, server *Server) (release func()) {
	lease := LeaseHeldBy("previous")
	lease.Spec.LeaseDurationSeconds = new(int32(3600))
	server.Put(t, "leases", lease)
	return func() { server.Put(t, "leases", LeaseHeldBy("")) }
}
