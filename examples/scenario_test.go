package main

// These tests treat the program as a black box, on a real API server and with the permissions of manifests/base.yaml.

import (
	"bytes"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

const (
	fooPath        = "/apis/example.com/v1/namespaces/NS/foos/"
	cronJobPath    = "/apis/example.com/v1/namespaces/NS/cronjobs/"
	tenantPath     = "/apis/example.com/v1/tenants/"
	deploymentPath = "/apis/apps/v1/namespaces/NS/deployments/"
	jobPath        = "/apis/batch/v1/namespaces/NS/jobs/"
	quotaPath      = "/api/v1/namespaces/NS/resourcequotas/"
	eventPath      = "/api/v1/namespaces/NS/events"

	notFound          = `"code":404`
	cronJobReconciles = `workqueue_work_duration_seconds_count{name="cronjob"}`
	isLeader          = "leader_election_master_status"
)

func TestChildWithAnotherName(t *testing.T) {
	c := install(t, plane.ForTest(t))
	c.start()
	c.apply("Foo", "{namespace: NS, name: shop}", "{deploymentName: web, replicas: 2}")
	c.waitFor(deploymentPath+"web", `"replicas":2`)

	t.Log("A deleted child is recreated, and its status reaches an owner that has no conditions.")
	c.delete(deploymentPath + "web")
	c.waitFor(deploymentPath+"web", `"replicas":2`)
	c.patch(deploymentPath+"web/status", `{"status": {"replicas": 2, "readyReplicas": 2, "availableReplicas": 2}}`)
	c.waitFor(fooPath+"shop", `"availableReplicas":2`)

	t.Log("After a rename the old child is pruned.")
	c.apply("Foo", "{namespace: NS, name: shop}", "{deploymentName: www, replicas: 3}")
	c.waitFor(deploymentPath+"web", notFound)

	t.Log("Another owner cannot adopt the child.")
	c.apply("Foo", "{namespace: NS, name: thief}", "{deploymentName: www, replicas: 9}")
	c.waitFor(eventPath, `"name":"thief".*ApplyFailed`)
	c.waitFor(deploymentPath+"www", `"generation":1,.*"replicas":3`)
}

func TestAnnotationPausesAFoo(t *testing.T) {
	c := install(t, plane.ForTest(t))
	p := c.start()
	c.apply("Foo", "{namespace: NS, name: shop, annotations: {steadwatch.tejo.dev/paused: not yet}}", "{deploymentName: web, replicas: 2}")
	p.waitFor(p.DebugAddress+c.expand("/debug/explain?kind=foo&key=NS/shop"), `(?s)^paused: .*not yet.*success`)
	c.waitFor(deploymentPath+"web", notFound)

	c.apply("Foo", "{namespace: NS, name: shop}", "{deploymentName: web, replicas: 2}")
	c.waitFor(deploymentPath+"web", `"replicas":2`)
}

func TestForegroundDeletionRecreatesNoChild(t *testing.T) {
	// The garbage collector takes up to 30 seconds to discover a CRD that is applied after its start.
	c := install(t, controlplane.ForTest(t, controlplane.Config{Full: true, CRDs: []string{"manifests/crd"}}))
	p := c.start()
	c.apply("Foo", "{namespace: NS, name: shop}", "{deploymentName: web, replicas: 1}")
	c.waitFor(fooPath+"shop", `"availableReplicas":1`)

	c.delete(fooPath + "shop?propagationPolicy=Foreground")
	c.waitFor(fooPath+"shop", notFound)
	c.waitFor(deploymentPath+"web", notFound)
	// Only the first apply has created a Deployment.
	p.waitFor(p.MetricsAddress+"/metrics", `rest_client_requests_total{code="201",.*method="PATCH"} 1\n`)
}

func TestLateWatchCausesNoSecondJob(t *testing.T) {
	c := install(t, plane.ForTest(t))
	c.proxy.Add(faultproxy.Rule{URL: "/jobs?allowWatchBookmarks", Freeze: true})
	p := c.start()
	for edit := range 5 {
		before := p.metric(cronJobReconciles)
		c.apply("CronJob", "{namespace: NS, name: once}", fmt.Sprintf("{every: 100000h, history: %d}", edit+1))
		p.waitForMetricAbove(cronJobReconciles, before)
	}
	jobs, err := c.kube.BatchV1().Jobs(c.namespace).List(t.Context(), metav1.ListOptions{})
	must(t, err)
	if len(jobs.Items) != 1 {
		t.Errorf("got %d Jobs for one slot, want 1", len(jobs.Items))
	}
	if cached := p.metric(`steadwatch_informer_objects{resource="jobs.batch"`); cached != 0 {
		t.Errorf("got %v Jobs in the cache, want none behind a frozen watch", cached)
	}
}

func TestOldJobsAreDeleted(t *testing.T) {
	c := install(t, plane.ForTest(t))
	c.start()
	c.apply("CronJob", "{namespace: NS, name: tick}", "{every: 1s, history: 1}")
	c.waitFor(jobPath, `"name":"tick-.*"name":"tick-`)
	c.apply("CronJob", "{namespace: NS, name: tick}", "{every: 100000h, history: 1}")
	poll.Eventually(t, "the deletion of old Jobs", func() error {
		jobs, err := c.kube.BatchV1().Jobs(c.namespace).List(t.Context(), metav1.ListOptions{})
		must(t, err)
		for _, job := range jobs.Items {
			if job.Status.Succeeded == 0 {
				c.patch(jobPath+job.Name+"/status", `{"status": {"succeeded": 1}}`)
			}
		}
		if len(jobs.Items) != 1 {
			return fmt.Errorf("got %d Jobs, want 1", len(jobs.Items))
		}
		return nil
	})
}

func TestTerminalErrorIsExplainedAndNotRetried(t *testing.T) {
	c := install(t, plane.ForTest(t))
	p := c.start()
	c.apply("CronJob", "{namespace: NS, name: report}", "{every: often}")
	c.waitFor(eventPath, "InvalidSchedule")
	p.waitFor(p.DebugAddress+c.expand("/debug/explain?kind=cronjob&key=NS/report"), `(?s)^blocked: .*"often".*terminal`)
	p.waitForMetricAbove(cronJobReconciles, 0)
	if retries := p.metric(`workqueue_retries_total{name="cronjob"}`); retries != 0 {
		t.Errorf("got %v retries, want none", retries)
	}

	c.apply("CronJob", "{namespace: NS, name: report}", "{every: 100000h}")
	c.waitFor(cronJobPath+"report", `"active":1`)
}

func TestClusterScopedOwner(t *testing.T) {
	c := install(t, plane.ForTest(t))
	var closeAttempts atomic.Int32
	p := c.start(serveBilling(t, func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodDelete && closeAttempts.Add(1) == 1 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
	}))
	c.apply("Tenant", "{name: acme}", "{namespaces: [NS], pods: 5}")
	p.WaitForReady(tenantResource)

	t.Log("A namespaced child is recreated, and pruned.")
	c.delete(quotaPath + "acme")
	c.waitFor(quotaPath+"acme", `"pods":"5"`)
	c.apply("Tenant", "{name: acme}", "{namespaces: [], pods: 5}")
	c.waitFor(quotaPath+"acme", notFound)
	c.waitFor(tenantPath+"acme", `"observedGeneration":2`)

	t.Log("An undecodable Tenant says so, and is finalized although billing fails once.")
	const key = "/registry/example.com/tenants/acme"
	stored, err := c.EtcdGet(t.Context(), key)
	must(t, err)
	_, err = c.EtcdPut(t.Context(), key, bytes.Replace(stored, []byte(`"pods":5`), []byte(`"pods":"many"`), 1))
	must(t, err)
	c.waitFor(tenantPath+"acme", "kubectl patch tenants.v1.example.com acme.*Undecodable")
	c.delete(tenantPath + "acme")
	c.waitFor(tenantPath+"acme", notFound)
	if attempts := closeAttempts.Load(); attempts < 2 {
		t.Errorf("got %d attempts to close the account, want a second one after the failure", attempts)
	}
}

// This test follows docs/guides/external-system.md.
func TestBillingStopsAnswering(t *testing.T) {
	c := install(t, plane.ForTest(t))
	var token atomic.Pointer[string]
	rotateToken := func(value string) {
		token.Store(&value)
		const secret = "{apiVersion: v1, kind: Secret, metadata: {name: billing, namespace: platform}, stringData: {token: %s}}"
		must(t, c.Apply(t.Context(), fmt.Appendf(nil, secret, value)))
	}
	rotateToken("first")
	var hangs atomic.Bool
	p := c.start("--billing-secret=billing", serveBilling(t, func(w http.ResponseWriter, r *http.Request) {
		if hangs.Load() {
			<-r.Context().Done()
		} else if r.Header.Get("Authorization") != "Bearer "+*token.Load() {
			w.WriteHeader(http.StatusUnauthorized)
		}
	}))
	c.apply("Tenant", "{name: staying}", "{namespaces: [], pods: 1}")
	c.apply("Tenant", "{name: leaving}", "{namespaces: [], pods: 1}")
	p.WaitForReady(tenantResource)
	p.waitFor(p.DebugAddress+"/debug/explain?kind=tenant&key=staying", "requeued in [45]m")

	t.Log("During the outage, both Tenants report it, the finalizer stays, and the quotas still work.")
	hangs.Store(true)
	c.apply("Tenant", "{name: staying}", "{namespaces: [NS], pods: 2}")
	c.delete(tenantPath + "leaving")
	c.waitFor(quotaPath+"staying", `"pods":"2"`)
	c.waitFor(tenantPath+"staying", `"reason":"Timeout","status":"False","type":"Ready"`)
	c.waitFor(tenantPath+"leaving", `"reason":"Timeout","status":"False","type":"Ready"`)
	c.waitFor("/api/v1/namespaces/default/events", `"reason":"Timeout"[^}]*staying[^}]*}[^}]*"type":"Warning"`)
	p.waitForMetricAbove(`steadwatch_failing_objects{controller="tenant"}`, 1)
	p.waitFor(p.DebugAddress+"/debug/explain?kind=tenant&key=staying", "^retrying: .*deadline exceeded")

	t.Log("Afterward, both recover by themselves, with a new token.")
	rotateToken("second")
	hangs.Store(false)
	c.waitFor(tenantPath+"leaving", notFound)
	c.waitFor(tenantPath+"staying", "Provisioned")

	c.delete(tenantPath + "staying") // other tests share the control plane
	c.waitFor(tenantPath+"staying", notFound)
}

func TestStandbyTakesOver(t *testing.T) {
	c := install(t, plane.ForTest(t))
	leader := c.start("--watch-canary-interval=1s")
	leader.waitForMetricAbove(isLeader, 0)
	leader.waitForMetricAbove("steadwatch_canary_last_observed_timestamp_seconds", 0)
	leader.waitFor(leader.HealthAddress+"/healthz", "^ok$")
	standby := c.start()
	standby.waitFor(standby.HealthAddress+"/healthz", "^ok$")

	c.apply("Foo", "{namespace: NS, name: shop}", "{deploymentName: web, replicas: 1}")
	leader.waitForMetricAbove(`steadwatch_reconcile_duration_seconds_count{controller="foo",result="success"}`, 0)
	for _, metric := range []string{isLeader, `workqueue_adds_total{name="foo"}`} {
		if got := standby.metric(metric); got != 0 {
			t.Errorf("%s of the standby: got %v, want 0", metric, got)
		}
	}

	<-leader.Terminate()
	c.apply("Foo", "{namespace: NS, name: shop}", "{deploymentName: web, replicas: 4}")
	c.waitFor(deploymentPath+"web", `"replicas":4`)
}

func TestSIGTERMFinishesReconcilesAndReleasesTheLease(t *testing.T) {
	c := install(t, plane.ForTest(t))
	var called atomic.Bool
	respond := make(chan struct{})
	p := c.start(serveBilling(t, func(_ http.ResponseWriter, r *http.Request) {
		called.Store(true)
		select {
		case <-respond:
		case <-r.Context().Done():
		}
	}))
	c.apply("Tenant", "{name: slow}", "{namespaces: [], pods: 5}")
	poll.Eventually(t, "a reconcile to call billing", func() error {
		if !called.Load() {
			return errors.New("got no request, want one")
		}
		return nil
	})

	exited := p.Terminate()
	p.waitFor(p.HealthAddress+"/readyz", "shutdown")
	close(respond)
	<-exited
	c.waitFor(tenantPath+"slow", "Provisioned")
	c.waitFor("/apis/coordination.k8s.io/v1/namespaces/platform/leases/platform", `"holderIdentity":""`)

	// Other tests share the control plane.
	c.patch(tenantPath+"slow", `{"metadata": {"finalizers": null}}`)
	c.delete(tenantPath + "slow")
}

// serveBilling starts a billing system, and returns the flag that selects it.
func serveBilling(t *testing.T, handler http.HandlerFunc) string {
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	return "--billing-url=" + server.URL
}
