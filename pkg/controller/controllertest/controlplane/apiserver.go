package controlplane

import (
	"context"
	"crypto/rand"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	authenticationv1 "k8s.io/api/authentication/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/cert"
	"k8s.io/client-go/util/keyutil"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/internal/kubeconfig"
)

// makeCredentials chooses the API server's address, and writes its certificate,
// its keys, and the administrator's token and kubeconfig.
func (c *ControlPlane) makeCredentials() error {
	port, err := FreePort()
	if err != nil {
		return err
	}
	certificate, key, err := cert.GenerateSelfSignedCertKey("127.0.0.1", nil, nil)
	if err != nil {
		return fmt.Errorf("make the API server's certificate: %w", err)
	}
	if _, _, err := keyutil.LoadOrGenerateKeyFile(c.file("service-accounts.key")); err != nil {
		return fmt.Errorf("make the key for service accounts: %w", err)
	}
	c.admin = &rest.Config{
		Host:            "https://127.0.0.1:" + port,
		BearerToken:     rand.Text(),
		TLSClientConfig: rest.TLSClientConfig{CAData: certificate},
		QPS:             -1, // no limit
	}
	c.client, err = rest.HTTPClientFor(c.admin)
	if err != nil {
		return err
	}
	c.client.Timeout = 5 * time.Second
	for name, data := range map[string][]byte{
		"apiserver.crt": certificate,
		"apiserver.key": key,
		"tokens.csv":    []byte(c.admin.BearerToken + ",admin,admin,system:masters\n"),
	} {
		if err := os.WriteFile(c.file(name), data, 0o600); err != nil {
			return err
		}
	}
	return c.WriteKubeconfig(c.KubeconfigFile(), c.admin)
}

func (c *ControlPlane) startAPIServer(ctx context.Context) error {
	address, err := url.Parse(c.admin.Host)
	if err != nil {
		return err
	}
	c.apiServer = c.newAPIServer(address.Port(), c.etcdURL)
	return c.apiServer.start(ctx)
}

func (c *ControlPlane) newAPIServer(port, etcdURL string) *process {
	ready := func(ctx context.Context) error {
		_, err := c.request(ctx, http.MethodGet, "https://127.0.0.1:"+port+"/readyz", nil)
		return err
	}
	args := []string{
		"--etcd-servers=" + etcdURL,
		"--service-cluster-ip-range=10.96.0.0/16", // room for more than the default's 254 Services
		"--bind-address=127.0.0.1",
		"--advertise-address=127.0.0.1", // otherwise it needs a default route
		"--secure-port=" + port,
		"--tls-cert-file=" + c.file("apiserver.crt"),
		"--tls-private-key-file=" + c.file("apiserver.key"),
		"--token-auth-file=" + c.file("tokens.csv"),
		"--authorization-mode=RBAC",
		"--service-account-issuer=https://kubernetes.default.svc",
		"--service-account-signing-key-file=" + c.file("service-accounts.key"),
		"--service-account-key-file=" + c.file("service-accounts.key"),
		// Endpoints cannot have a loopback address.
		"--endpoint-reconciler-type=none",
		// That plugin refuses Pods until a controller has created their service account.
		"--disable-admission-plugins=ServiceAccount",
	}
	return c.newProcess("kube-apiserver", ready, append(args, c.config.ExtraAPIServerArgs...)...)
}

func (c *ControlPlane) file(name string) string { return filepath.Join(c.config.Dir, name) }

// Config is an administrator's client configuration, without a rate limit.
func (c *ControlPlane) Config() *rest.Config { return rest.CopyConfig(c.admin) }

// ServiceAccountConfig is the client configuration of a service account that
// exists. It is valid for a day.
func (c *ControlPlane) ServiceAccountConfig(ctx context.Context, namespace, name string) (*rest.Config, error) {
	client, err := kubernetes.NewForConfig(c.admin)
	if err != nil {
		return nil, err
	}
	seconds := int64(24 * time.Hour / time.Second)
	request := &authenticationv1.TokenRequest{Spec: authenticationv1.TokenRequestSpec{ExpirationSeconds: &seconds}}
	token, err := client.CoreV1().ServiceAccounts(namespace).CreateToken(ctx, name, request, metav1.CreateOptions{})
	if err != nil {
		return nil, fmt.Errorf("get a token for service account %s/%s: %w", namespace, name, err)
	}
	config := c.Config()
	config.BearerToken = token.Status.Token
	return config, nil
}

// KubeconfigFile is a kubeconfig with the credentials of Config.
func (c *ControlPlane) KubeconfigFile() string { return c.file("kubeconfig") }

// WriteKubeconfig writes the server and the credentials of a configuration to a
// file, for a program that wants one.
func (c *ControlPlane) WriteKubeconfig(file string, config *rest.Config) error {
	return kubeconfig.Write(file, config, "steadwatch", "")
}

// APIServerPID is the process ID of kube-apiserver. It changes with Restore, and must not be called during one.
func (c *ControlPlane) APIServerPID() int { return c.apiServer.cmd.Process.Pid }
