package conversion

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/cert"

	"github.com/steadwatch/steadwatch/pkg/conversion/webhook"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// access grants the permissions that package webhook documents. The Service leads to this machine.
const access = `
{apiVersion: v1, kind: Service, metadata: {name: conversion, namespace: %[1]s}, spec: {type: ExternalName, externalName: localhost}}
---
{apiVersion: v1, kind: ServiceAccount, metadata: {name: conversion, namespace: %[1]s}}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: %[1]s}
rules:
- {apiGroups: [""], resources: [secrets], resourceNames: [conversion], verbs: [get, create, patch, update]}
- {apiGroups: [apiextensions.k8s.io], resources: [customresourcedefinitions], resourceNames: [%[2]s], verbs: [list, watch, patch]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: %[1]s}
subjects: [{kind: ServiceAccount, name: conversion, namespace: %[1]s}]`

type replica struct {
	*webhook.Webhook
	address *net.TCPAddr
	stop    func()
}

// startReplica runs a webhook as a program that is assembled by hand would.
func (f *fixture) startReplica() replica {
	f.Helper()
	config, err := f.ControlPlane.ServiceAccountConfig(f.Context(), f.Namespace, "conversion")
	f.Must(err)
	hook, err := webhook.New(config, f.service, f.crd.GetName())
	f.Must(err)
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	f.Must(err)
	server := hook.NewServer("")
	ctx, cancel := context.WithCancel(f.Context())
	var running sync.WaitGroup
	running.Go(func() { _ = server.ServeTLS(listener, "", "") }) // returns an error after Close
	running.Go(func() { hook.Run(ctx) })
	stop := func() {
		cancel()
		server.Close()
		running.Wait()
	}
	f.Cleanup(stop)
	return replica{hook, listener.Addr().(*net.TCPAddr), stop}
}

// pointAt makes the fixture's CRD name the port of a replica, and applies it as a GitOps tool does.
func (f *fixture) pointAt(r replica) {
	f.Helper()
	port := int64(r.address.Port)
	f.Must(unstructured.SetNestedField(f.crd.Object, port, "spec", "conversion", "webhook", "clientConfig", "service", "port"))
	_, err := f.crds().Apply(f.Context(), f.crd.GetName(), f.crd, metav1.ApplyOptions{FieldManager: "gitops", Force: true})
	f.Must(err)
}

// waitUntilServed waits until the API server converts, and all replicas serve the Secret's certificate, which it returns.
func (f *fixture) waitUntilServed(replicas ...replica) (chain string) {
	f.Helper()
	poll.Eventually(f, "the conversion", func() error {
		secret, err := f.Kube.CoreV1().Secrets(f.Namespace).Get(f.Context(), "conversion", metav1.GetOptions{})
		if err != nil {
			return err
		}
		chain = string(secret.Data[corev1.TLSCertKey])
		roots, err := cert.NewPoolFromBytes([]byte(chain))
		if err != nil {
			return err
		}
		config := &tls.Config{RootCAs: roots, ServerName: "conversion." + f.Namespace + ".svc"}
		for _, r := range replicas {
			connection, err := tls.Dial("tcp", r.address.String(), config)
			if err != nil {
				return err
			}
			if err := errors.Join(connection.Close(), e2e.Equal(r.IsServed(f.crd.GetName()), true)); err != nil {
				return err
			}
		}
		_, err = f.sites("v2").Get(f.Context(), "a", metav1.GetOptions{})
		return err
	})
	f.expect("v2", "a", `spec: {app: {image: nginx}}`)
	return chain
}

func TestCertificateIsMadeAndRepaired(t *testing.T) {
	f := newFixture(t)
	ctx, secrets := t.Context(), f.Kube.CoreV1().Secrets(f.Namespace)
	f.installEarlierRelease()
	f.create("v1alpha1", "a", `spec: {image: nginx}`)
	f.Must(f.ControlPlane.Apply(ctx, fmt.Appendf(nil, access, f.Namespace, f.crd.GetName())))
	f.WaitForAuthorizer()
	replaceCRD := func() {
		_, err := f.crds().Patch(ctx, f.crd.GetName(), types.MergePatchType,
			[]byte(`{"spec":{"conversion":{"webhook":{"clientConfig":{"caBundle":null}}}}}`), metav1.PatchOptions{})
		f.Must(err)
	}
	replaceSecret := func(data map[string][]byte) {
		_, err := secrets.Update(ctx, &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "conversion"}, Data: data}, metav1.UpdateOptions{})
		f.Must(err)
	}

	t.Log("Two replicas start together without a Secret, and are ready before the CRD names them.")
	a, b := f.startReplica(), f.startReplica()
	poll.Eventually(t, "the replicas to be ready", func() error { return errors.Join(a.CheckReadiness(), b.CheckReadiness()) })
	f.Check("IsServed before the CRD names the Service", e2e.Equal(a.IsServed(f.crd.GetName()), false))
	f.pointAt(a)
	first := f.waitUntilServed(a, b)

	t.Log("A GitOps tool applies the CRD again.")
	before, err := f.crds().Get(ctx, f.crd.GetName(), metav1.GetOptions{})
	f.Must(err)
	after, err := f.crds().Apply(ctx, f.crd.GetName(), f.crd, metav1.ApplyOptions{FieldManager: "gitops"})
	f.Must(err)
	f.Check("the generation of the CRD", e2e.Equal(after.GetGeneration(), before.GetGeneration()))

	otherChain, otherKey, err := cert.GenerateSelfSignedCertKey("conversion.elsewhere.svc", nil, nil)
	f.Must(err)
	forOtherService := map[string][]byte{corev1.TLSCertKey: otherChain, corev1.TLSPrivateKeyKey: otherKey}
	for damage, do := range map[string]func(){
		"replaced":    func() { replaceSecret(nil) },
		"deleted":     func() { f.Must(secrets.Delete(ctx, "conversion", metav1.DeleteOptions{})) },
		"overwritten": func() { replaceSecret(forOtherService) },
	} {
		t.Logf("The Secret is %s, and the CRD is replaced.", damage)
		do()
		replaceCRD()
		f.Check("the certificate is unchanged", e2e.Equal(f.waitUntilServed(a, b) == first, true))
	}

	t.Log("The replicas start again, with the Secret of another namespace.")
	a.stop()
	b.stop()
	replaceSecret(forOtherService)
	a, b = f.startReplica(), f.startReplica()
	f.pointAt(b)
	f.waitUntilServed(a, b)
}
