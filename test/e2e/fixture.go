package e2e

import (
	"flag"
	"net/http"
	"os"
	"sync"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	appsclient "k8s.io/client-go/kubernetes/typed/apps/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
	platformclient "github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned/typed/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// Seed is the value of the flag -seed.
var Seed = flag.Uint64("seed", 1, "seed of the tests with random input")

var (
	sharedPlane = controlplane.Shared{Config: ControlPlaneConfig()}
	installOnce sync.Once
)

// Main runs the tests of a package, stops their shared control plane, and exits. Every package of
// end-to-end tests calls Main from its TestMain.
func Main(m *testing.M) { os.Exit(sharedPlane.Main(m)) }

// ControlPlaneConfig returns the configuration of the shared control plane. It enables the
// admission plugin OwnerReferencesPermissionEnforcement, as OpenShift does. A client that creates a
// child then needs a permission on the child's owner.
func ControlPlaneConfig() controlplane.Config {
	return controlplane.Config{ExtraAPIServerArgs: []string{"--enable-admission-plugins=OwnerReferencesPermissionEnforcement"}}
}

// The resources that many tests use.
var (
	ConfigMapResource = corev1.SchemeGroupVersion.WithResource("configmaps")
	SecretResource    = corev1.SchemeGroupVersion.WithResource("secrets")
)

// SharedControlPlane returns the control plane that the tests of this package share. It has the CRDs
// of InstallCRDs, and no kube-controller-manager.
func SharedControlPlane(t testing.TB) *controlplane.ControlPlane {
	t.Helper()
	control := sharedPlane.ForTest(t)
	installOnce.Do(func() { InstallCRDs(t, control) })
	return control
}

// InstallCRDs installs the CRDs that the controllers need, and creates the Gateway "public". The
// ApplicationRoute CRD has a schema that accepts everything, like a lax schema of an older release.
func InstallCRDs(t testing.TB, control *controlplane.ControlPlane) {
	t.Helper()
	for _, file := range append(GatewayCRDs(t), "../testdata/loose-crd.yaml", "../../../manifests/crd/platform.tejo.dev_webapps.yaml") {
		if err := control.ApplyFile(t.Context(), file); err != nil {
			t.Fatal(err)
		}
	}
	CreateGateway(t, control, "public")
}

// Fixture holds a test's namespace and clients for that namespace. Methods that take no object name
// act on the objects named "web".
type Fixture struct {
	*testing.T
	ControlPlane *controlplane.ControlPlane
	Namespace    string
	Kube         kubernetes.Interface
	WebApps      platformclient.WebAppInterface

	Env          []string                 // added to the environment of RunBinary
	RouteOptions applicationroute.Options // for the next StartControllers
	Controllers  *Controllers             // nil unless they run in this process
	Requests     RequestLog               // the requests of Controllers
}

// NewFixture creates a namespace. It starts no controller.
func NewFixture(t *testing.T, control *controlplane.ControlPlane) *Fixture {
	t.Helper()
	f := &Fixture{
		T:            t,
		ControlPlane: control,
		Kube:         kubernetes.NewForConfigOrDie(control.Config()),
		RouteOptions: applicationroute.Options{
			DefaultGateway: cache.NewObjectName("gateways", "public"),
			TLSSecrets:     true,
		},
	}
	f.UseNamespace(control.Namespace(t))
	t.Cleanup(f.StopControllers)
	return f
}

// UseNamespace switches the fixture to the given namespace, such as a namespace from the manifests.
// It does not create the namespace.
func (f *Fixture) UseNamespace(name string) {
	f.Namespace = name
	f.WebApps = versioned.NewForConfigOrDie(f.ControlPlane.Config()).PlatformV1alpha1().WebApps(name)
}

func (f *Fixture) Deployments() appsclient.DeploymentInterface {
	return f.Kube.AppsV1().Deployments(f.Namespace)
}
func (f *Fixture) Services() coreclient.ServiceInterface {
	return f.Kube.CoreV1().Services(f.Namespace)
}
func (f *Fixture) ConfigMaps() coreclient.ConfigMapInterface {
	return f.Kube.CoreV1().ConfigMaps(f.Namespace)
}

// StartProxy starts a fault proxy for an API server. It ends with the test.
func (f *Fixture) StartProxy(server *rest.Config) *faultproxy.Proxy {
	f.Helper()
	proxy, err := faultproxy.Start(server)
	f.Must(err)
	f.Cleanup(proxy.Close)
	return proxy
}

// Intercepted returns a config whose requests go through intercept.
func (f *Fixture) Intercepted(intercept Interceptor) *rest.Config {
	config := f.ControlPlane.Config()
	config.Wrap(intercept.Wrap)
	return config
}

// Interceptor handles an HTTP request. It can respond itself, or pass the request to next, possibly
// after changing it.
type Interceptor func(r *http.Request, next http.RoundTripper) (*http.Response, error)

func (intercept Interceptor) Wrap(next http.RoundTripper) http.RoundTripper {
	return roundTripper(func(r *http.Request) (*http.Response, error) { return intercept(r.Clone(r.Context()), next) })
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

func (f *Fixture) CreateConfigMaps(count int, data string) {
	f.Helper()
	for range count {
		m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "m-"}, Data: map[string]string{"k": data}}
		_, err := f.ConfigMaps().Create(f.Context(), m, metav1.CreateOptions{})
		f.Must(err)
	}
}

func (f *Fixture) CreateLabeledConfigMaps(count int, labels map[string]string) {
	f.Helper()
	for range count {
		m := &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "m-", Labels: labels}}
		_, err := f.ConfigMaps().Create(f.Context(), m, metav1.CreateOptions{})
		f.Must(err)
	}
}
