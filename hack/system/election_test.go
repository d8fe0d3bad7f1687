package system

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

	corev1 "k8s.io/api/core/v1"
	flowcontrolv1 "k8s.io/api/flowcontrol/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
	"github.com/steadwatch/steadwatch/pkg/controller/manager"
)

// behindFailingServer returns the config of a load balancer with two API servers. After fail, the connections that are
// open lead to broken, and new ones to the control plane.
func (f *fixture) behindFailingServer(broken http.HandlerFunc) (_ *rest.Config, fail func()) {
	target, err := url.Parse(f.control.Config().Host)
	f.must(err)
	healthy := httputil.NewSingleHostReverseProxy(target)
	healthy.ErrorLog = log.New(io.Discard, "", 0)
	healthy.Transport, err = rest.TransportFor(f.control.Config())
	f.must(err)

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
			f := newFixture(t, sharedCluster(t))
			config, fail := f.behindFailingServer(broken)
			o := f.managerOptions()
			o.Config, o.LeaseDuration = config, 25*time.Second // leaves a busy machine 11 seconds for the second attempt
			m, err := manager.New(o)
			f.must(err)
			client := kubernetes.NewForConfigOrDie(m.Config).CoreV1().ConfigMaps(f.ns)
			write := func(name string) error {
				_, err := client.Create(t.Context(), &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: name}}, metav1.CreateOptions{})
				return err
			}
			f.runManager(m)
			f.waitForCanary(o.MetricsAddress, "")
			f.must(write("before"))

			fail()
			failedAt := time.Now()

			poll.Eventually(t, "a renewal", func() error {
				lease, err := f.kube.CoordinationV1().Leases(f.ns).Get(t.Context(), "steadwatch", metav1.GetOptions{})
				f.must(err)
				if !lease.Spec.RenewTime.After(failedAt) {
					return fmt.Errorf("got the renewTime %v, want one after %v", lease.Spec.RenewTime, failedAt)
				}
				return nil
			})
			f.check("the first write after the renewal", write("after"))
		})
	}
}

// waitForFlowSchema waits until the API server applies the FlowSchema of the manifests, and returns its UID.
func (f *fixture) waitForFlowSchema() (uid string) {
	f.Helper()
	schema, err := f.kube.FlowcontrolV1().FlowSchemas().Get(f.Context(), "steadwatch-leases", metav1.GetOptions{})
	f.must(err)
	config := f.installedCredentials("steadwatch")
	client, err := rest.HTTPClientFor(config)
	f.must(err)
	poll.Eventually(f, "the FlowSchema of a request for the Lease", func() error {
		response, err := client.Get(config.Host + "/apis/coordination.k8s.io/v1/namespaces/steadwatch-system/leases/steadwatch")
		f.must(err)
		defer response.Body.Close()
		return equal(response.Header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID), string(schema.UID))
	})
	return string(schema.UID)
}

func TestFlowSchemaMatchesOnlyTheRequestsForLeases(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{})
	f := newFixture(t, control)
	f.install("manifests, manifests/shard", "manifests/components/flow-schema")
	f.waitForAuthorizer()
	uid := f.waitForFlowSchema()

	for _, test := range []struct{ deployment, shard, metricLabels string }{
		{"steadwatch", "", ""},
		{"steadwatch-shard-blue", "blue", `{shard="blue"}`},
	} {
		t.Run(test.deployment, func(t *testing.T) {
			f := newFixture(t, control)
			o := f.managerOptions()
			o.Config, o.Shard, o.LeaderElectionNamespace = f.installedCredentials(test.deployment), test.shard, "steadwatch-system"
			o.Config.Wrap(interceptor(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
				response, err := next.RoundTrip(r)
				if err == nil {
					matched := response.Header.Get(flowcontrolv1.ResponseHeaderMatchedFlowSchemaUID) == uid
					what := fmt.Sprintf("whether the FlowSchema matches %s %s", r.Method, r.URL)
					f.check(what, equal(matched, strings.Contains(r.URL.Path, "/leases")))
				}
				return response, err
			}).wrap)
			m, err := manager.New(o)
			f.must(err)

			f.runManager(m)
			f.waitForCanary(o.MetricsAddress, test.metricLabels)
			_, err = kubernetes.NewForConfigOrDie(m.Config).CoreV1().Services(f.ns).List(t.Context(), metav1.ListOptions{})
			f.must(err)
		})
	}
}
