package main

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

var (
	ingressResource = networkingv1.SchemeGroupVersion.WithResource("ingresses")
	secretResource  = corev1.SchemeGroupVersion.WithResource("secrets")
)

// docs/guides/caches.md quotes the next three functions, as the recipe for referenced Secrets.

func keepOnlyIdentity(o informer.Object) {
	o.(*metav1.PartialObjectMetadata).ObjectMeta = informer.Identity(o)
}

func watchIngresses(scope *shared.Scope, queue *controller.Queue) *shared.Informer[*networkingv1.Ingress] {
	indexers := cache.Indexers{"secret": func(o any) (keys []string, _ error) {
		ingress := o.(*networkingv1.Ingress)
		for _, tls := range ingress.Spec.TLS {
			keys = append(keys, cache.NewObjectName(ingress.Namespace, tls.SecretName).String())
		}
		return keys, nil
	}}
	ingresses := shared.Namespaced[*networkingv1.Ingress](scope, ingressResource, shared.Options{Indexers: indexers})
	ingresses.AddEventHandler(queue.EnqueueSelf())

	secrets := shared.Namespaced[*metav1.PartialObjectMetadata](scope, secretResource, shared.Options{Transform: keepOnlyIdentity})
	secrets.AddEventHandler(queue.EnqueueByIndex(ingresses.GetIndexer(), "secret"))
	return ingresses
}

func readCertificate(ctx context.Context, kube kubernetes.Interface, namespace, name string) ([]byte, error) {
	secret, err := kube.CoreV1().Secrets(namespace).Get(ctx, name, metav1.GetOptions{})
	if err != nil {
		return nil, err // if the Secret is created later, its Ingresses are enqueued again
	}
	return secret.Data[corev1.TLSCertKey], nil
}

// newSecret returns a Secret as "kubectl apply" creates it, with a copy of its data in an annotation.
func newSecret(name, certificate string) *corev1.Secret {
	return &corev1.Secret{
		ObjectMeta: metav1.ObjectMeta{
			Name:        name,
			Annotations: map[string]string{corev1.LastAppliedConfigAnnotation: certificate},
		},
		StringData: map[string]string{corev1.TLSCertKey: certificate},
	}
}

func TestRotatedSecretReconcilesExactlyTheObjectsThatReferToIt(t *testing.T) {
	control, ctx := plane.ForTest(t), t.Context()
	namespace, kube := control.Namespace(t), kubernetes.NewForConfigOrDie(control.Config())
	secrets := kube.CoreV1().Secrets(namespace)
	for _, name := range []string{"rotated", "other", "unused", "last"} {
		_, err := secrets.Create(ctx, newSecret(name, "old certificate"), metav1.CreateOptions{})
		must(t, err)
	}
	for name, secret := range map[string]string{"a": "rotated", "b": "rotated", "c": "other", "d": "last"} {
		must(t, control.Apply(ctx, fmt.Appendf(nil, `{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {namespace: %s, name: %s},
			spec: {tls: [{secretName: %s}], defaultBackend: {service: {name: web, port: {number: 80}}}}}`, namespace, name, secret)))
	}

	factory := shared.NewFactory(control.Config(), shared.FactoryOptions{Namespaces: []string{namespace}})
	scope, queue := factory.NewScope(ctx), controller.NewQueue("ingress", controller.Options{Workers: 1})
	ingresses := watchIngresses(scope, queue)
	factory.Start(ctx)
	if err := scope.WaitForCacheSync(ctx); err != nil {
		t.Fatal(err)
	}
	var mu sync.Mutex
	got := map[string][]string{} // the certificate that each reconcile has read, by Ingress
	var running sync.WaitGroup
	t.Cleanup(running.Wait)
	running.Go(func() {
		_ = queue.Run(ctx, func(ctx context.Context, key cache.ObjectName) (controller.Result, error) { // fails only for invalid options
			ingress, err := ingresses.Get(key)
			if err != nil {
				return controller.Result{}, err
			}
			certificate, err := readCertificate(ctx, kube, key.Namespace, ingress.Spec.TLS[0].SecretName)
			mu.Lock()
			defer mu.Unlock()
			got[key.Name] = append(got[key.Name], string(certificate))
			return controller.Result{}, err
		})
	})
	waitForReconciles := func(want map[string][]string) {
		t.Helper()
		poll.Eventually(t, "the reconciles", func() error {
			mu.Lock()
			defer mu.Unlock()
			if diff := cmp.Diff(want, got); diff != "" {
				return fmt.Errorf("(-want +got):\n%s", diff)
			}
			clear(got)
			return nil
		})
	}
	old, rotated := []string{"old certificate"}, []string{"new certificate"}
	waitForReconciles(map[string][]string{"a": old, "b": old, "c": old, "d": old})

	// The events arrive in order, so when d is reconciled, the other two updates have been fully
	// processed.
	for _, name := range []string{"unused", "rotated", "last"} {
		_, err := secrets.Update(ctx, newSecret(name, "new certificate"), metav1.UpdateOptions{})
		must(t, err)
	}

	waitForReconciles(map[string][]string{"a": rotated, "b": rotated, "d": rotated})
	for _, i := range scope.Informers() {
		if cached := fmt.Sprint(i.GetStore().List()...); strings.Contains(cached, "certificate") {
			t.Errorf("got %s in the cache of %v, want no data of a Secret", cached, i)
		}
	}
}

// BenchmarkSecretCache measures the heap of three informers for 1,000 Secrets of 8 KiB that kubectl has applied.
func BenchmarkSecretCache(b *testing.B) {
	control := plane.ForTest(b)
	namespace, config := control.Namespace(b), control.Config()
	config.QPS = -1
	secrets := kubernetes.NewForConfigOrDie(config).CoreV1().Secrets(namespace)
	for n := range 1000 {
		if _, err := secrets.Create(b.Context(), newSecret(fmt.Sprint(n), strings.Repeat("x", 8<<10)), metav1.CreateOptions{}); err != nil {
			b.Fatal(err)
		}
	}
	heap := func() float64 {
		runtime.GC()
		runtime.GC() // the first collection only empties the sync.Pools
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return float64(stats.HeapAlloc) / (1 << 20)
	}
	for name, request := range map[string]func(*shared.Scope){
		"full": func(s *shared.Scope) { shared.Namespaced[*corev1.Secret](s, secretResource, shared.Options{}) },
		"metadata": func(s *shared.Scope) {
			shared.Namespaced[*metav1.PartialObjectMetadata](s, secretResource, shared.Options{})
		},
		"identity": func(s *shared.Scope) {
			shared.Namespaced[*metav1.PartialObjectMetadata](s, secretResource, shared.Options{Transform: keepOnlyIdentity})
		},
	} {
		before := heap()
		factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: []string{namespace}})
		scope := factory.NewScope(b.Context()) // each cache stays until the end, so that none is freed during the next measurement
		request(scope)
		factory.Start(b.Context())
		poll.Eventually(b, "the cache to sync", func() error { return informer.SyncError(namespace, scope.Informers()...) })
		b.ReportMetric(heap()-before, name+"-MiB")
	}
}
