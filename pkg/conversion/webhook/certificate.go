package webhook

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	corev1client "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/retry"
)

const (
	// certificateLifetime makes a renewal unnecessary.
	certificateLifetime = 100 * 365 * 24 * time.Hour

	fieldManager = "steadwatch-conversion"
)

// sharedCertificate is the certificate that all replicas share in a Secret. A replica serves only
// what it has seen in that Secret.
type sharedCertificate struct {
	service types.NamespacedName
	secrets corev1client.SecretInterface
	current atomic.Pointer[tls.Certificate]

	mu   sync.Mutex        // held during sync
	data map[string][]byte // the Secret's data from which current was parsed
}

func (c *sharedCertificate) get() (*tls.Certificate, error) {
	if current := c.current.Load(); current != nil {
		return current, nil
	}
	return nil, errors.New("the conversion webhook has no certificate yet")
}

// sync loads the certificate from the Secret, and returns its chain in PEM format.
func (c *sharedCertificate) sync(ctx context.Context) ([]byte, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	// After a conflict, the next attempt loads the certificate of another replica.
	if err := retry.RetryOnConflict(retry.DefaultRetry, func() error { return c.loadOrRepair(ctx) }); err != nil {
		return nil, fmt.Errorf("load the Secret %s: %w", c.service, err)
	}
	return c.data[corev1.TLSCertKey], nil
}

func (c *sharedCertificate) loadOrRepair(ctx context.Context) error {
	secret, err := c.secrets.Get(ctx, c.service.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		// Unlike a create, an apply can be permitted for one name. It has no data, so it cannot
		// overwrite the certificate of another replica.
		empty := corev1ac.Secret(c.service.Name, c.service.Namespace)
		secret, err = c.secrets.Apply(ctx, empty, metav1.ApplyOptions{FieldManager: fieldManager})
	}
	if err != nil {
		return err
	}
	certificate, err := c.parse(secret.Data)
	if err != nil {
		if secret.Data, err = c.replacement(); err != nil {
			return err
		}
		if secret, err = c.secrets.Update(ctx, secret, metav1.UpdateOptions{FieldManager: fieldManager}); err != nil {
			return err
		}
		if certificate, err = c.parse(secret.Data); err != nil {
			return err
		}
	}
	c.data = secret.Data
	c.current.Store(certificate)
	return nil
}

// replacement returns the data for a Secret that is empty or invalid. It prefers the current
// certificate, which the CRDs trust and the other replicas serve.
func (c *sharedCertificate) replacement() (map[string][]byte, error) {
	if _, err := c.parse(c.data); err == nil {
		return c.data, nil
	}
	chain, key, err := cert.GenerateSelfSignedCertKeyWithOptions(cert.SelfSignedCertKeyOptions{Host: c.host(), MaxAge: certificateLifetime})
	return map[string][]byte{corev1.TLSCertKey: chain, corev1.TLSPrivateKeyKey: key}, err
}

// parse returns the certificate in the data of a Secret, or an error if the API server would not
// accept the certificate with its own chain as the caBundle.
func (c *sharedCertificate) parse(data map[string][]byte) (*tls.Certificate, error) {
	certificate, err := tls.X509KeyPair(data[corev1.TLSCertKey], data[corev1.TLSPrivateKeyKey])
	if err != nil {
		return nil, err
	}
	roots, err := cert.NewPoolFromBytes(data[corev1.TLSCertKey])
	if err != nil {
		return nil, err
	}
	_, err = certificate.Leaf.Verify(x509.VerifyOptions{DNSName: c.host(), Roots: roots})
	return &certificate, err
}

func (c *sharedCertificate) host() string { return c.service.Name + "." + c.service.Namespace + ".svc" }
