package migrate

import (
	"fmt"
	"net/http/httptest"
	"os"
	"regexp"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	ctrl "sigs.k8s.io/controller-runtime"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var plane controlplane.Shared

func TestMain(m *testing.M) {
	ctrl.SetLogger(klog.Background())
	utilruntime.Must(networking.AddToScheme(scheme.Scheme))
	os.Exit(plane.Main(m))
}

// permissions grants, in one namespace, the RBAC permissions that docs/guides/migrate.md lists.
const permissions = `
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {name: operator, namespace: %[1]s}
rules:
- {apiGroups: [example.com], resources: [foos], verbs: [list, watch]}
- {apiGroups: [""], resources: [events], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {name: operator, namespace: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: operator}
subjects: [{kind: User, name: operator}]
`

// fixture is a namespace with the CRD of Foos, and a proxy through which operators reach it.
type fixture struct {
	*testing.T
	control   *controlplane.ControlPlane
	proxy     *faultproxy.Proxy
	namespace string
}

func newFixture(t *testing.T) *fixture {
	t.Helper()
	f := &fixture{T: t, control: plane.ForTest(t)}
	f.namespace = f.control.Namespace(t)
	f.must(f.control.ApplyFile(t.Context(), "../../../examples/manifests/crd/example.com_foos.yaml"))
	f.must(f.control.Apply(t.Context(), fmt.Appendf(nil, permissions, f.namespace)))

	config := f.control.Config()
	config.Impersonate = rest.ImpersonationConfig{UserName: "operator"}
	var err error
	f.proxy, err = faultproxy.Start(config)
	f.must(err)
	t.Cleanup(f.proxy.Close)
	return f
}

func (f *fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

// storeFoo writes directly to etcd, which bypasses the schema.
func (f *fixture) storeFoo(name, replicas string) {
	f.Helper()
	_, err := f.control.EtcdPut(f.Context(), "/registry/example.com/foos/"+f.namespace+"/"+name, fmt.Appendf(nil, `{
		"apiVersion": "example.com/v1", "kind": "Foo",
		"metadata": {"namespace": %q, "name": %q, "uid": %[2]q},
		"spec": {"deploymentName": "web", "replicas": %s}}`, f.namespace, name, replicas))
	f.must(err)
}

// process is an operator that runs until the test ends, and serves its own registry.
type process struct {
	operator
	metrics *httptest.Server
}

func (f *fixture) start(newOperator func(environment) (operator, error)) process {
	f.Helper()
	registry := prometheus.NewPedanticRegistry()
	o, err := newOperator(environment{config: f.proxy.Config(), namespace: f.namespace, registry: registry})
	f.must(err)
	result := make(chan error)
	go func() { result <- o.run(f.Context()) }()
	f.Cleanup(func() { f.must(<-result) })

	metrics := httptest.NewServer(promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	f.Cleanup(metrics.Close)
	return process{o, metrics}
}

// waitForMetric waits until steadwatch_informer_NAME of the Foos has a value.
func (f *fixture) waitForMetric(p process, name, want string) {
	f.Helper()
	series := fmt.Sprintf(`steadwatch_informer_%s{resource="foos.example.com",watched_namespace=%q}`, name, f.namespace)
	poll.Eventually(f, series, func() error {
		text := e2e.HTTPGet(p.metrics.URL)
		if !strings.Contains(text, series+" "+want+"\n") {
			got := regexp.MustCompile(`(?m)^steadwatch_informer_`+name+`.*`).FindAllString(text, -1)
			return fmt.Errorf("got %q, want the value %s", got, want)
		}
		return nil
	})
}
