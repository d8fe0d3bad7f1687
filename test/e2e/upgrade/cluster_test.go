package upgrade

import (
	"errors"
	"fmt"
	"net/http"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
	"sigs.k8s.io/yaml"

	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

type object = *unstructured.Unstructured

var (
	webApps, routes = webapp.Resource, applicationroute.Resource
	ownerResources  = map[string]schema.GroupVersionResource{"WebApp": webApps, "ApplicationRoute": routes}

	gatewayAPI     = schema.GroupVersion(gatewayv1.GroupVersion)
	services       = corev1.SchemeGroupVersion.WithResource("services")
	deployments    = appsv1.SchemeGroupVersion.WithResource("deployments")
	httpRoutes     = gatewayAPI.WithResource("httproutes")
	listenerSets   = gatewayAPI.WithResource("listenersets")
	childResources = []schema.GroupVersionResource{deployments, services, httpRoutes, listenerSets}
)

// key identifies an object in the cluster.
type key struct {
	resource        schema.GroupVersionResource
	namespace, name string
}

func (k key) String() string { return k.namespace + "/" + k.resource.Resource + "/" + k.name }

// cluster is a control plane with the same objects in each of several namespaces. It has no
// kube-controller-manager and no gateway, so the test does their work.
type cluster struct {
	*e2e.Fixture
	client     dynamic.Interface
	namespaces []string
	kubeconfig string // leads through the proxy that counts the writes
	touches    int    // how often reconcileAll has annotated the owners

	mu     sync.Mutex
	writes map[key]int // the number of write requests for each child
}

// newCluster installs the CRDs of the release, and creates its samples and the objects in files in each namespace.
func newCluster(t *testing.T, release string, files []string, namespaces ...string) *cluster {
	control := controlplane.ForTest(t, e2e.ControlPlaneConfig())
	config := control.Config()
	config.QPS = -1
	c := &cluster{Fixture: e2e.NewFixture(t, control), client: dynamic.NewForConfigOrDie(config), namespaces: namespaces}
	for _, file := range e2e.GatewayCRDs(t) {
		c.Must(control.ApplyFile(t.Context(), file))
	}
	c.applyCRDs(release)
	e2e.CreateGateway(t, control, "public")
	e2e.CreateGateway(t, control, "example") // for the GatewayClass of the sample

	samples, err := filepath.Glob(release + "/*/samples/*.yaml") // in manifests or in examples, depending on the release
	c.Must(err)
	for _, namespace := range namespaces {
		c.Must(control.Apply(t.Context(), []byte("{apiVersion: v1, kind: Namespace, metadata: {name: "+namespace+"}}")))
		for _, file := range slices.Concat(samples, files) {
			for document := range strings.SplitSeq(e2e.ReadFile(t, file), "\n---\n") {
				var o unstructured.Unstructured
				c.Must(yaml.Unmarshal([]byte(document), &o))
				o.SetNamespace(namespace)
				c.Must(control.Apply(t.Context(), []byte(e2e.ToJSON(&o))))
			}
		}
	}
	gateways := gatewayAPI.WithResource("gateways")
	for k := range c.list(gateways) {
		c.writeStatus(k, e2e.ToJSON(gatewayv1.GatewayStatus{Conditions: e2e.ParseConditions(1, "Programmed=True")}))
	}

	proxy := c.StartProxy(config)
	c.takeWrites()
	proxy.Add(faultproxy.Rule{Match: func(r *http.Request) bool {
		c.countWrite(r)
		return false
	}})
	c.kubeconfig = c.KubeconfigOf(proxy.Config())
	return c
}

// applyCRDs applies the CRDs of the source tree in dir.
func (c *cluster) applyCRDs(dir string) {
	c.Helper()
	for _, file := range []string{"platform.tejo.dev_webapps.yaml", "networking.tejo.dev_applicationroutes.yaml"} {
		c.Must(c.ControlPlane.ApplyFile(c.Context(), dir+"/manifests/crd/"+file))
	}
}

// countWrite counts a request that writes a child, even if the request then fails or changes nothing.
func (c *cluster) countWrite(r *http.Request) {
	_, path, _ := strings.Cut(r.URL.Path, "/namespaces/")
	namespace, path, _ := strings.Cut(path, "/")
	resource, name, _ := strings.Cut(path, "/")
	i := slices.IndexFunc(childResources, func(child schema.GroupVersionResource) bool { return child.Resource == resource })
	if i >= 0 && r.Method != http.MethodGet {
		c.mu.Lock()
		defer c.mu.Unlock()
		c.writes[key{childResources[i], namespace, name}]++
	}
}

// takeWrites returns the writes to children since its last call.
func (c *cluster) takeWrites() (writes map[key]int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	writes, c.writes = c.writes, map[key]int{}
	return writes
}

func (c *cluster) start(binary string) *e2e.Process {
	c.Helper()
	return e2e.StartProcess(c, binary, strings.Join(c.namespaces, ","), c.kubeconfig, nil,
		"--leader-elect=false", "--leader-election-namespace="+c.Namespace, "--tls-secrets")
}

// stop lets a controller finish its reconciles and exit, and returns the result of takeWrites.
func (c *cluster) stop(p *e2e.Process) map[key]int {
	c.Helper()
	c.Must(p.Terminate())
	return c.takeWrites()
}

// reconcileAll waits until the controller has reconciled every owner and is idle. It then annotates
// every owner, and waits for those reconciles too.
func (c *cluster) reconcileAll(p *e2e.Process) {
	c.Helper()
	owners := len(c.list(webApps, routes))
	done := c.waitUntilIdle(p, owners)
	c.touches++
	for _, resource := range ownerResources {
		c.patchAll(resource, fmt.Sprintf(`{"metadata": {"annotations": {"example.com/touched": "%d"}}}`, c.touches))
	}
	c.waitUntilIdle(p, done+owners)
}

// waitUntilIdle waits until the controller has finished at least the given number of reconciles,
// and no key is queued or being reconciled. It returns the number of finished reconciles.
func (c *cluster) waitUntilIdle(p *e2e.Process, atLeast int) (done int) {
	c.Helper()
	poll.Eventually(c, "the controller to be idle", func() error {
		metrics := e2e.HTTPGet("http://" + p.MetricsAddress + "/metrics")
		sum := func(name string) (total int) {
			for _, match := range regexp.MustCompile(`(?m)^`+name+`\{.*\} (\d+)$`).FindAllStringSubmatch(metrics, -1) {
				n, _ := strconv.Atoi(match[1]) // the pattern matches only digits
				total += n
			}
			return total
		}
		done = sum("workqueue_work_duration_seconds_count")
		if pending := sum("workqueue_depth") + sum("workqueue_queue_duration_seconds_count") - done; pending != 0 || done < atLeast {
			return fmt.Errorf("got %d finished and %d pending reconciles, want at least %d and none", done, pending, atLeast)
		}
		return nil
	})
	return done
}

// waitForOwners reports every child as working, until every owner is Ready for its generation.
func (c *cluster) waitForOwners() {
	c.Helper()
	poll.Eventually(c, "all owners to be Ready", func() error {
		c.reportChildren()
		var errs []error
		for k, o := range c.list(webApps, routes) {
			var status struct{ Conditions []metav1.Condition }
			c.Must(yaml.Unmarshal([]byte(e2e.ToJSON(o.Object["status"])), &status))
			if !slices.ContainsFunc(status.Conditions, func(ready metav1.Condition) bool {
				return ready.Type == "Ready" && ready.Status == metav1.ConditionTrue && ready.ObservedGeneration == o.GetGeneration()
			}) {
				errs = append(errs, fmt.Errorf("%v: got %s", k, e2e.ToJSON(status.Conditions)))
			}
		}
		return errors.Join(errs...)
	})
}

// reportChildren writes the status that the Deployment controller or a gateway would write for a working child.
func (c *cluster) reportChildren() {
	c.Helper()
	for k, o := range c.list(deployments, httpRoutes, listenerSets) {
		generation := o.GetGeneration()
		if strings.Contains(e2e.ToJSON(o.Object["status"]), fmt.Sprintf(`"observedGeneration":%d,`, generation)) {
			continue
		}
		conditions := func(words string) string { return e2e.ToJSON(e2e.ParseConditions(generation, words)) }
		var spec struct {
			Replicas   int
			ParentRefs []gatewayv1.ParentReference
			Listeners  []struct{ Name string }
		}
		c.Must(yaml.Unmarshal([]byte(e2e.ToJSON(o.Object["spec"])), &spec))
		switch k.resource {
		case deployments:
			c.writeStatus(k, fmt.Sprintf(`{"observedGeneration": %d, "replicas": %d, "updatedReplicas": %[2]d, "readyReplicas": %[2]d,
				"availableReplicas": %[2]d}`, generation, spec.Replicas))
		case httpRoutes:
			c.writeStatus(k, fmt.Sprintf(`{"parents": [{"controllerName": "example.com/gateway", "parentRef": %s, "conditions": %s}]}`,
				e2e.ToJSON(spec.ParentRefs[0]), conditions(e2e.Accepted)))
		case listenerSets:
			c.writeStatus(k, fmt.Sprintf(`{"conditions": %s, "listeners": [{"name": %q, "attachedRoutes": 1, "conditions": %s}]}`,
				conditions("Accepted=True Programmed=True"), spec.Listeners[0].Name, conditions("Accepted=True Conflicted=False")))
		}
	}
}

func (c *cluster) clientFor(k key) dynamic.ResourceInterface {
	return c.client.Resource(k.resource).Namespace(k.namespace)
}

// list returns the objects of the given resources in the cluster's namespaces.
func (c *cluster) list(resources ...schema.GroupVersionResource) map[key]object {
	c.Helper()
	all := map[key]object{}
	for _, resource := range resources {
		list, err := c.client.Resource(resource).List(c.Context(), metav1.ListOptions{})
		c.Must(err)
		for _, o := range list.Items {
			if slices.Contains(c.namespaces, o.GetNamespace()) {
				all[key{resource, o.GetNamespace(), o.GetName()}] = &o
			}
		}
	}
	return all
}

func (c *cluster) patch(k key, patch string, subresources ...string) {
	c.Helper()
	_, err := c.clientFor(k).Patch(c.Context(), k.name, types.MergePatchType, []byte(patch), metav1.PatchOptions{}, subresources...)
	c.Must(err)
}

func (c *cluster) patchAll(resource schema.GroupVersionResource, patch string) {
	c.Helper()
	for k := range c.list(resource) {
		c.patch(k, patch)
	}
}

func (c *cluster) writeStatus(k key, status string) {
	c.Helper()
	c.patch(k, `{"status": `+status+`}`, "status")
}

// orphan has the effect of the documented uninstall on a namespace, and then creates the owners again.
func (c *cluster) orphan(namespace string) {
	c.Helper()
	for k := range c.list(childResources...) {
		if k.namespace == namespace {
			c.patch(k, e2e.RemoveOwners)
		}
	}
	c.recreate(namespace, webApps, routes)
}

// restore replaces the children and the owners in a namespace with their copies from a backup.
func (c *cluster) restore(namespace string) {
	c.Helper()
	c.recreate(namespace, childResources...)
	c.recreate(namespace, webApps, routes)
}

// recreate deletes objects and creates them again, as a tool for backups does. A copy has a new UID,
// no owner references and no status, and gets the managedFields of the original in a second request.
func (c *cluster) recreate(namespace string, resources ...schema.GroupVersionResource) {
	c.Helper()
	for k, o := range c.list(resources...) {
		if k.namespace != namespace {
			continue
		}
		c.patch(k, `{"metadata": {"finalizers": null}}`)
		c.Must(c.clientFor(k).Delete(c.Context(), k.name, metav1.DeleteOptions{}))
		restored := &unstructured.Unstructured{Object: map[string]any{"spec": o.Object["spec"]}}
		restored.SetGroupVersionKind(o.GroupVersionKind())
		restored.SetName(k.name)
		restored.SetLabels(o.GetLabels())
		restored.SetAnnotations(o.GetAnnotations())
		_, err := c.clientFor(k).Create(c.Context(), restored, metav1.CreateOptions{})
		c.Must(err)
		c.patch(k, `{"metadata": {"managedFields": `+e2e.ToJSON(o.GetManagedFields())+`}}`)
	}
}
