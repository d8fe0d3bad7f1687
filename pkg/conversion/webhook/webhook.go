// Package webhook serves [conversion.Handle] to the API server, with a certificate that it creates
// and repairs by itself.
//
// Run it in a Deployment of its own. A controller's caches can need the conversion, so a webhook in
// the controller's pods would wait for itself, and would stop whenever the controller crashes.
//
// The replicas share the certificate in a Secret that has the name of their Service. They need the
// verbs get, create, patch and update for that Secret, and list, watch and patch for the CRDs. Each
// of these permissions can be limited by resourceNames.
package webhook

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/fields"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/dynamic"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/conversion"
	"github.com/steadwatch/steadwatch/pkg/internal/logfilter"
)

const (
	// minSyncInterval limits the requests after an error, and beside a tool that keeps removing the
	// caBundle.
	minSyncInterval = time.Second
	// maxSyncInterval is how long a change to the Secret, or a silent watch, can go unnoticed.
	maxSyncInterval = 30 * time.Second
)

var crdResource = schema.GroupVersionResource{Group: "apiextensions.k8s.io", Version: "v1", Resource: "customresourcedefinitions"}

// Webhook is one replica of a conversion webhook. Its methods are safe for concurrent use.
type Webhook struct {
	service     types.NamespacedName
	crds        dynamic.ResourceInterface
	certificate *sharedCertificate
	isServed    map[string]*atomic.Bool // by the name of the CRD
}

// New returns a Webhook for the named CRDs, behind the Service that was passed to
// [conversion.Configure]. It sends no request. Every replica writes, so config must not be fenced
// by a leader election.
func New(config *rest.Config, service types.NamespacedName, crds ...string) (*Webhook, error) {
	if service.Namespace == "" || service.Name == "" || len(crds) == 0 {
		return nil, fmt.Errorf("got the Service %q and the CRDs %q, want a namespace, a name and at least one CRD", service, crds)
	}
	client, err := dynamic.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	core, err := corev1client.NewForConfig(config)
	if err != nil {
		return nil, err
	}
	w := &Webhook{
		service:     service,
		crds:        client.Resource(crdResource),
		certificate: &sharedCertificate{service: service, secrets: core.Secrets(service.Namespace)},
		isServed:    map[string]*atomic.Bool{},
	}
	for _, name := range crds {
		w.isServed[name] = &atomic.Bool{}
	}
	return w, nil
}

// NewServer returns the HTTPS server of the webhook, without starting it. Its handshakes fail until
// [Webhook.CheckReadiness] passes.
func (w *Webhook) NewServer(address string) *http.Server {
	return &http.Server{
		Addr:           address,
		Handler:        http.HandlerFunc(conversion.Handle),
		MaxHeaderBytes: 2 * conversion.MaxPathBytes,
		ReadTimeout:    10 * time.Second,
		WriteTimeout:   30 * time.Second,
		TLSConfig: &tls.Config{
			MinVersion:     tls.VersionTLS13,
			GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return w.certificate.get() },
		},
	}
}

// CheckReadiness returns an error until the webhook has a certificate. It does not depend on the
// CRDs, so that the webhook can be ready before they name it, and it never fails again.
func (w *Webhook) CheckReadiness() error {
	_, err := w.certificate.get()
	return err
}

// IsServed reports whether the latest check has found that the named CRD points at the Service and
// trusts this replica's certificate.
func (w *Webhook) IsServed(crd string) bool {
	isServed := w.isServed[crd]
	return isServed != nil && isServed.Load()
}

// Run loads or creates the certificate, and keeps it in the caBundle of each CRD that points at the
// Service. It logs errors and retries, and returns when ctx is canceled.
func (w *Webhook) Run(ctx context.Context) {
	var running sync.WaitGroup
	for name := range w.isServed {
		running.Go(func() {
			var errorLog logfilter.Filter
			wait.NonSlidingUntilWithContext(ctx, func(ctx context.Context) {
				if err := w.syncAndWait(ctx, name); err != nil && ctx.Err() == nil && errorLog.Failure(err) {
					klog.FromContext(ctx).Error(err, "Cannot set up the certificate of the conversion webhook", "crd", name)
				}
			}, minSyncInterval)
		})
	}
	running.Wait()
}

// syncAndWait makes one CRD trust the certificate, and then waits until the CRD changes.
func (w *Webhook) syncAndWait(ctx context.Context, name string) error {
	ctx, cancel := context.WithTimeout(ctx, maxSyncInterval)
	defer cancel()
	options := metav1.ListOptions{FieldSelector: fields.OneTermEqualSelector("metadata.name", name).String()}
	// The CRD is read before the Secret, and patched only in that version. A slow replica therefore
	// cannot replace a newer caBundle.
	list, err := w.crds.List(ctx, options)
	var isServed bool
	if err == nil {
		isServed, err = w.sync(ctx, list.Items)
	}
	w.isServed[name].Store(isServed)
	if err != nil {
		return err
	}

	options.ResourceVersion = list.GetResourceVersion()
	watcher, err := w.crds.Watch(ctx, options)
	if err != nil {
		return fmt.Errorf("watch the CRD: %w", err)
	}
	defer watcher.Stop()
	<-watcher.ResultChan() // also closed when ctx ends
	return nil
}

// sync loads the certificate, and writes it to the listed CRD if that exists and names the Service.
func (w *Webhook) sync(ctx context.Context, listed []unstructured.Unstructured) (isServed bool, _ error) {
	chain, err := w.certificate.sync(ctx)
	if err != nil || len(listed) == 0 {
		return false, err
	}
	crd := listed[0]
	clientConfig := func(path ...string) string {
		text, _, _ := unstructured.NestedString(crd.Object, append([]string{"spec", "conversion", "webhook", "clientConfig"}, path...)...)
		return text
	}
	if clientConfig("service", "namespace") != w.service.Namespace || clientConfig("service", "name") != w.service.Name {
		return false, nil
	}
	if bundle := base64.StdEncoding.EncodeToString(chain); bundle != clientConfig("caBundle") {
		patch := fmt.Appendf(nil, `{"metadata":{"resourceVersion":%q},"spec":{"conversion":{"webhook":{"clientConfig":{"caBundle":%q}}}}}`,
			crd.GetResourceVersion(), bundle)
		_, err := w.crds.Patch(ctx, crd.GetName(), types.MergePatchType, patch, metav1.PatchOptions{FieldManager: fieldManager})
		if apierrors.IsConflict(err) {
			return false, nil // the watch delivers the other change
		} else if err != nil {
			return false, fmt.Errorf("write the caBundle: %w", err)
		}
		klog.FromContext(ctx).Info("Wrote the caBundle of the conversion webhook", "crd", crd.GetName())
	}
	return true, nil
}
