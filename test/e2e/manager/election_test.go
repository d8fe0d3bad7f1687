package manager

import (
	"context"
	"encoding/pem"
	"fmt"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// behindFailingServer returns a config for a load balancer in front of two API servers. After fail
// is called, the handler broken serves the connections that are already open, and new connections
// go to the control plane.
func behindFailingServer(f *e2e.Fixture, broken http.HandlerFunc) (_ *rest.Config, fail func()) {
	target, err := url.Parse(f.ControlPlane.Config().Host)
	f.Must(err)
	healthy := httputil.NewSingleHostReverseProxy(target)
	healthy.ErrorLog = log.New(io.Discard, "", 0)
	healthy.Transport, err = rest.TransportFor(f.ControlPlane.Config())
	f.Must(err)

	type openedBeforeFailure struct{}
	var failed atomic.Bool
	balancer := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if failed.Load() && r.Context().Value(openedBeforeFailure{}).(bool) {
			broken(w, r)
			return
		}
		healthy.ServeHTTP(w, r)
	}))
	balancer.Config.ConnContext = func(ctx context.Context, _ net.Conn) context.Context {
		return context.WithValue(ctx, openedBeforeFailure{}, !failed.Load())
	}
	balancer.EnableHTTP2 = true
	balancer.StartTLS()
	f.Cleanup(balancer.Close)

	config := &rest.Config{Host: balancer.URL}
	config.CAData = pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: balancer.Certificate().Raw})
	return config, func() { failed.Store(true) }
}

func TestLeaderAndItsWritesLeaveAFailingAPIServer(t *testing.T) {
	t.Parallel()
	for name, broken := range map[string]http.HandlerFunc{
		"frozen":       func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() },
		"without etcd": func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusInternalServerError) },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			config, fail := behindFailingServer(f, broken)
			o := f.ManagerOptions()
			o.Config = config
			o.LeaseDuration = 25 * time.Second // leaves a busy machine 11 seconds for the second attempt
			m, err := manager.New(o)
			f.Must(err)
			client := kubernetes.NewForConfigOrDie(m.Config).CoreV1().ConfigMaps(f.Namespace)
			write := func(name string) error {
				_, err := client.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
				return err
			}
			f.RunManager(m)
			f.WaitForCanary(o.MetricsAddress, "")
			f.Must(write("before"))

			fail()
			failedAt := time.Now()

			poll.Eventually(t, "a renewal", func() error {
				lease, err := f.Kube.CoordinationV1().Leases(f.Namespace).Get(t.Context(), "steadwatch", metav1.GetOptions{})
				f.Must(err)
				if !lease.Spec.RenewTime.After(failedAt) {
					return fmt.Errorf("got the renewTime %v, want one after %v", lease.Spec.RenewTime, failedAt)
				}
				return nil
			})
			f.Check("the first write after the renewal", write("after"))
		})
	}
}

func TestFlowSchemaMatchesOnlyTheRequestsForLeases(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{})
	f := e2e.NewFixture(t, control)
	f.Install("manifests, manifests/shard", "manifests/components/flow-schema")
	f.WaitForAuthorizer()
	uid := f.WaitForFlowSchema()

	for _, test := range []struct{ deployment, shard, metricLabels string }{
		{"steadwatch", "", ""},
		{"steadwatch-shard-blue", "blue", `{shard="blue"}`},
	} {
		t.Run(test.deployment, func(t *testing.T) {
			f := e2e.NewFixture(t, control)
			o := f.ManagerOptions()
			o.Config = f.InstalledCredentials(test.deployment)
			o.Shard = test.shard
			o.LeaderElectionNamespace = "steadwatch-system"
			o.Config.Wrap(e2e.Interceptor(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
				response, err := next.RoundTrip(r)
				if err == nil {
					matched := response.Header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID) == uid
					what := fmt.Sprintf("whether the FlowSchema matches %s %s", r.Method, r.URL)
					f.Check(what, e2e.Equal(matched, strings.Contains(r.URL.Path, "/leases")))
				}
				return response, err
			}).Wrap)
			m, err := manager.New(o)
			f.Must(err)

			f.RunManager(m)
			f.WaitForCanary(o.MetricsAddress, test.metricLabels)
			_, err = kubernetes.NewForConfigOrDie(m.Config).CoreV1().Services(f.Namespace).List(t.Context(), metav1.ListOptions{})
			f.Must(err)
		})
	}
}

// leaseRBAC lets a ServiceAccount read what the controllers watch, and gives it the listed verbs for Leases.
const leaseRBAC = `
apiVersion: v1
kind: ServiceAccount
metadata: {name: new-version, namespace: %[1]s}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: %[1]s}
rules:
- {apiGroups: ["", apps, autoscaling, policy, discovery.k8s.io, gateway.networking.k8s.io], resources: ["*"], verbs: [get, list, watch]}
- {apiGroups: [platform.tejo.dev, networking.tejo.dev], resources: ["*"], verbs: [get, list, watch]}
- {apiGroups: [coordination.k8s.io], resources: [leases], verbs: [%[2]s]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: %[1]s}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: %[1]s}
subjects: [{kind: ServiceAccount, name: new-version, namespace: %[1]s}]`

func TestStandbyIsReadyOnlyIfItMayUseItsLease(t *testing.T) {
	t.Parallel()
	for name, start := range map[string]func(*e2e.Fixture, *rest.Config) (healthAddress string){
		"cmd/controller": func(f *e2e.Fixture, config *rest.Config) string {
			return f.RunBinary(f.KubeconfigOf(config), e2e.LongLeaseFlag).HealthAddress
		},
		"manager": func(f *e2e.Fixture, config *rest.Config) string {
			o := f.ManagerOptions()
			o.Config, o.HealthAddress, o.LeaseDuration = config, e2e.FreeAddress(f), time.Hour
			m, err := manager.New(o)
			f.Must(err)
			f.RunManager(m)
			return o.HealthAddress
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			leases := f.Kube.CoordinationV1().Leases(f.Namespace)
			held, err := leases.Create(t.Context(), &coordinationv1.Lease{
				ObjectMeta: metav1.ObjectMeta{Name: "steadwatch"},
				Spec:       coordinationv1.LeaseSpec{HolderIdentity: new("old-version"), LeaseDurationSeconds: new(int32(3600))},
			}, metav1.CreateOptions{})
			f.Must(err)
			allow := func(verbs string) {
				f.Must(f.ControlPlane.Apply(t.Context(), fmt.Appendf(nil, leaseRBAC, f.Namespace, verbs)))
				f.WaitForAuthorizer()
			}
			allow("create, update")
			config, err := f.ControlPlane.ServiceAccountConfig(t.Context(), f.Namespace, "new-version")
			f.Must(err)
			readyz := "http://" + start(f, config) + "/readyz"

			f.WaitForResponse(readyz, "[-]leader-election", `cannot get resource "leases"`)
			allow("get, create")
			f.WaitForResponse(readyz, "[-]leader-election", `cannot update resource "leases"`)
			allow("get, update") // the Lease exists
			f.WaitForProbe(readyz)

			lease, err := leases.Get(t.Context(), held.Name, metav1.GetOptions{})
			f.Must(err)
			f.Check("the version of the Lease after the checks", e2e.Equal(lease.ResourceVersion, held.ResourceVersion))
		})
	}
}
