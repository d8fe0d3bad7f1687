package informer

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"
	corev1ac "k8s.io/client-go/applyconfigurations/core/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/record"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/child"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/finalizer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// twoClusters holds two control planes, and a gateway that serves them below /clusters/own and
// /clusters/other. The gateway redirects /moved to /clusters/own.
type twoClusters struct {
	own, other *controlplane.ControlPlane
	gatewayURL string
}

func startTwoClusters(t *testing.T) twoClusters {
	c := twoClusters{own: e2e.SharedControlPlane(t), other: controlplane.ForTest(t, controlplane.Config{})}
	routes := http.NewServeMux()
	for prefix, control := range map[string]*controlplane.ControlPlane{"/clusters/own": c.own, "/clusters/other": c.other} {
		transport, err := rest.TransportFor(control.Config())
		if err != nil {
			t.Fatal(err)
		}
		routes.Handle(prefix+"/", http.StripPrefix(prefix, &httputil.ReverseProxy{
			Transport: transport,
			Rewrite: func(r *httputil.ProxyRequest) {
				r.SetURL(&url.URL{Scheme: "https", Host: addressOf(control)})
				r.Out.Header.Del("Authorization") // so that transport adds the credentials of its cluster
			},
		}))
	}
	routes.HandleFunc("/moved/", func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, strings.Replace(r.RequestURI, "/moved", "/clusters/own", 1), http.StatusTemporaryRedirect)
	})
	gateway := httptest.NewServer(routes)
	t.Cleanup(gateway.Close)
	c.gatewayURL = gateway.URL
	return c
}

func addressOf(control *controlplane.ControlPlane) string {
	return strings.TrimPrefix(control.Config().Host, "https://")
}

// newFixture creates a namespace of the same name in both clusters, and returns the fixture for the own cluster.
func (c twoClusters) newFixture(t *testing.T) *e2e.Fixture {
	f := e2e.NewFixture(t, c.own)
	f.Must(c.other.Apply(t.Context(), fmt.Appendf(nil, "{apiVersion: v1, kind: Namespace, metadata: {name: %s}}", f.Namespace)))
	return f
}

// ownConfig returns a config for the own cluster, whose Host has no port.
func (c twoClusters) ownConfig() *rest.Config {
	config := c.own.Config()
	config.QPS = -1
	config.Host = "https://127.0.0.1"
	config.Dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == "127.0.0.1:443" {
			address = addressOf(c.own)
		}
		return (&net.Dialer{}).DialContext(ctx, network, address)
	}
	return config
}

// namedConfig is a config, with a description for failure messages.
type namedConfig struct {
	name   string
	config *rest.Config
}

func withHost(config *rest.Config, host string) *rest.Config {
	config = rest.CopyConfig(config)
	config.Host = host
	return config
}

// otherAddresses returns copies of config that reach the own cluster through other addresses.
func (c twoClusters) otherAddresses(config *rest.Config) []namedConfig {
	return []namedConfig{
		{"a redirect", withHost(config, c.gatewayURL+"/moved")},
		{"an alias", withHost(config, c.own.Config().Host)},
		{"an added port", withHost(config, "https://127.0.0.1:443")},
		{"a path prefix", withHost(config, c.gatewayURL+"/clusters/own")},
	}
}

// otherCluster returns copies of config that reach the other cluster.
func (c twoClusters) otherCluster(config *rest.Config) []namedConfig {
	other := c.other.Config()
	direct := withHost(config, other.Host)
	direct.TLSClientConfig = other.TLSClientConfig
	direct.BearerToken = other.BearerToken
	return []namedConfig{
		{"the other cluster's host", direct},
		{"the other cluster's path prefix", withHost(config, c.gatewayURL+"/clusters/other")},
	}
}

// withoutWatches makes each watch wait until it is canceled, so that listers depend on read-your-writes alone.
func withoutWatches(config *rest.Config) *rest.Config {
	config.Wrap(e2e.Interceptor(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.URL.Query().Has("watch") {
			<-r.Context().Done()
		}
		return next.RoundTrip(r)
	}).Wrap)
	return config
}

// readBackMayHaveTimedOut reports whether a write that began at start has taken as long as the
// informer waits for its read of the object. If so, only the watch has to show the write.
func readBackMayHaveTimedOut(start time.Time) bool { return time.Since(start) >= time.Second }

func TestCopiedConfig(t *testing.T) {
	t.Parallel()
	c := startTwoClusters(t)
	t.Run("a write to another cluster causes no cleanup", func(t *testing.T) { checkNamesakeCausesNoCleanup(c.newFixture(t), c) })
	t.Run("a write through another address is visible", func(t *testing.T) { checkOtherAddresses(c.newFixture(t), c) })
	t.Run("random writes", func(t *testing.T) { checkRandomWrites(t, c, 4) })
}

// The controller gives a ConfigMap a finalizer and a Secret. It removes both when the ConfigMap is deleted.
func checkNamesakeCausesNoCleanup(f *e2e.Fixture, c twoClusters) {
	const name, cleanup = "a", "example.com/cleanup"
	ctx := f.Context()
	newOwner := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}
	_, err := f.ConfigMaps().Create(ctx, newOwner, metav1.CreateOptions{})
	f.Must(err)

	factory := shared.NewFactory(c.ownConfig(), shared.FactoryOptions{Namespaces: []string{f.Namespace}})
	scope, queue := factory.NewScope(ctx), controller.NewQueue("secrets", controller.Options{})
	defer queue.ShutDown()
	client := kubernetes.NewForConfigOrDie(factory.ClientConfig()).CoreV1()
	owners := shared.Namespaced[*corev1.ConfigMap](scope, e2e.ConfigMapResource, shared.Options{})
	secrets := child.NewSet(child.NewOwner(owners, "ConfigMap", queue, &record.FakeRecorder{}, "test"),
		e2e.SecretResource, client.Secrets, child.Options{})
	factory.Start(ctx)
	f.Must(scope.WaitForCacheSync(ctx))
	reconcile := func() {
		ctx := child.ResetFailures(ctx)
		owner, err := owners.Get(cache.NewObjectName(f.Namespace, name))
		f.Must(err)
		if owner.DeletionTimestamp != nil {
			f.Must(secrets.Prune(ctx, owner))
			f.Must(finalizer.Remove(ctx, client.ConfigMaps(f.Namespace), owner, cleanup))
			return
		}
		owner, err = finalizer.Add(ctx, client.ConfigMaps(f.Namespace), owner, cleanup)
		f.Must(err)
		secret, err := secrets.Apply(ctx, owner, corev1ac.Secret(name, f.Namespace))
		f.Must(err)
		f.Must(secrets.Prune(ctx, owner, secret))
	}
	// describe returns the state of the owner and its child, as the own API server has them.
	describe := func() string {
		owner, err := f.ConfigMaps().Get(ctx, name, metav1.GetOptions{})
		f.Must(err)
		secret, err := f.Kube.CoreV1().Secrets(f.Namespace).Get(ctx, name, metav1.GetOptions{})
		return fmt.Sprintf("the finalizers %q, and the Secret %q (%v)", owner.Finalizers, secret.UID, err)
	}
	reconcile()
	want := describe()
	f.Check("the first reconcile", e2e.Contains(want, cleanup, "(<nil>)"))

	for _, other := range c.otherCluster(factory.ClientConfig()) {
		namesakes := kubernetes.NewForConfigOrDie(other.config).CoreV1().ConfigMaps(f.Namespace)
		expectNoCleanup := func(write string, err error) {
			f.Must(err)
			reconcile()
			if got := describe(); got != want {
				f.Fatalf("after the %s through %s: got %s, want %s", write, other.name, got, want)
			}
		}
		_, err := namesakes.Create(ctx, newOwner, metav1.CreateOptions{})
		expectNoCleanup("create", err)
		_, err = namesakes.Patch(ctx, name, types.MergePatchType, []byte(`{"data":{"a":"b"}}`), metav1.PatchOptions{})
		expectNoCleanup("update", err)
		expectNoCleanup("delete", namesakes.Delete(ctx, name, metav1.DeleteOptions{}))
	}

	// A deletion in the own cluster does cause the cleanup. Removing the finalizer needs the version that the watch delivers.
	f.Must(f.ConfigMaps().Delete(ctx, name, metav1.DeleteOptions{}))
	poll.Eventually(f, "the deletion", func() error {
		owner, err := owners.Get(cache.NewObjectName(f.Namespace, name))
		f.Must(err)
		return e2e.Equal(owner.DeletionTimestamp != nil, true)
	})
	reconcile()
	f.Check("the owner", e2e.NotFound(f.ConfigMaps().Get(ctx, name, metav1.GetOptions{})))
	f.Check("the Secret", e2e.NotFound(f.Kube.CoreV1().Secrets(f.Namespace).Get(ctx, name, metav1.GetOptions{})))
}

func checkOtherAddresses(f *e2e.Fixture, c twoClusters) {
	ctx := f.Context()
	factory := shared.NewFactory(withoutWatches(c.ownConfig()), shared.FactoryOptions{Namespaces: []string{f.Namespace}})
	cached := shared.Namespaced[*corev1.ConfigMap](factory.NewScope(ctx), e2e.ConfigMapResource, shared.Options{})
	factory.Start(ctx)
	f.Must(cached.Scope().WaitForCacheSync(ctx))

	for _, address := range c.otherAddresses(factory.ClientConfig()) {
		client := kubernetes.NewForConfigOrDie(address.config).CoreV1().ConfigMaps(f.Namespace)
		start := time.Now()
		expectVisible := func(written *corev1.ConfigMap, err error) cache.ObjectName {
			f.Must(err)
			key := cache.MetaObjectToName(written)
			if readBackMayHaveTimedOut(start) {
				return key
			}
			if got, err := cached.Get(key); err != nil || got.ResourceVersion != written.ResourceVersion {
				f.Fatalf("through %s: got %v and the error %v, want version %s", address.name, got, err, written.ResourceVersion)
			}
			return key
		}
		unnamed := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "a-"}}
		key := expectVisible(client.Create(ctx, unnamed, metav1.CreateOptions{}))
		expectVisible(client.Patch(ctx, key.Name, types.MergePatchType, []byte(`{"data":{"a":"b"}}`), metav1.PatchOptions{}))
		f.Must(client.Delete(ctx, key.Name, metav1.DeleteOptions{}))
		if !readBackMayHaveTimedOut(start) {
			f.Check("after a deletion through "+address.name, e2e.NotFound(cached.Get(key)))
		}
	}
}
