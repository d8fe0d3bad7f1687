package main

import (
	"fmt"
	"io"
	"net/http"
	"os"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes"

	"github.com/steadwatch/steadwatch/pkg/testing/controllertest"
	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

var plane = controlplane.Shared{Config: controlplane.Config{
	ExtraAPIServerArgs: []string{"--enable-admission-plugins=OwnerReferencesPermissionEnforcement"},
}}

func TestMain(m *testing.M) {
	controllertest.RunMainIfRequested(main)
	os.Exit(plane.Main(m))
}

// cluster is an administrator's view of a control plane on which the manifests are installed.
type cluster struct {
	*controlplane.ControlPlane
	t         *testing.T
	kube      *kubernetes.Clientset
	proxy     *faultproxy.Proxy // authenticates as the example's service account
	namespace string            // the test's namespace, which replaces NS in paths
}

// install applies the manifests, and creates a namespace for the test.
func install(t *testing.T, cp *controlplane.ControlPlane) *cluster {
	must(t, cp.ApplyFile(t.Context(), "manifests/crd"))
	must(t, cp.ApplyFile(t.Context(), "manifests"))
	config, err := cp.ServiceAccountConfig(t.Context(), name, name)
	must(t, err)
	proxy, err := faultproxy.Start(config)
	must(t, err)
	t.Cleanup(proxy.Close)
	kube := kubernetes.NewForConfigOrDie(cp.Config())
	return &cluster{ControlPlane: cp, t: t, kube: kube, proxy: proxy, namespace: cp.Namespace(t)}
}

func (c *cluster) expand(text string) string { return strings.ReplaceAll(text, "NS", c.namespace) }

// apply applies an object of the group example.com. metadata and spec are YAML flow mappings.
func (c *cluster) apply(kind, metadata, spec string) {
	c.t.Helper()
	object := fmt.Sprintf("apiVersion: example.com/v1\nkind: %s\nmetadata: %s\nspec: %s", kind, metadata, spec)
	must(c.t, c.Apply(c.t.Context(), []byte(c.expand(object))))
}

func (c *cluster) patch(path, body string) {
	c.t.Helper()
	request := c.kube.RESTClient().Patch(types.MergePatchType).AbsPath(c.expand(path)).Body([]byte(body))
	must(c.t, request.Do(c.t.Context()).Error())
}

func (c *cluster) delete(uri string) {
	c.t.Helper()
	must(c.t, c.kube.RESTClient().Delete().RequestURI(c.expand(uri)).Do(c.t.Context()).Error())
}

// waitFor waits until the API server's response for path matches pattern.
func (c *cluster) waitFor(path, pattern string) {
	c.t.Helper()
	waitForMatch(c.t, pattern, func() []byte {
		body, err := c.kube.RESTClient().Get().AbsPath(c.expand(path)).DoRaw(c.t.Context())
		if err != nil && len(body) == 0 { // a NotFound response has a body, and some tests wait for it
			return []byte(err.Error())
		}
		return body
	})
}

// waitForMatch waits until the result of get matches pattern, and returns the match and its
// submatches.
func waitForMatch(t *testing.T, pattern string, get func() []byte) (match []string) {
	t.Helper()
	poll.Eventually(t, "a matching response", func() error {
		body := string(get())
		if match = regexp.MustCompile(pattern).FindStringSubmatch(body); match == nil {
			return fmt.Errorf("got %s, want a match of %s", body, pattern)
		}
		return nil
	})
	return match
}

// process is the running program.
type process struct {
	*controllertest.Process
	t *testing.T
}

// start runs the program for the test's namespace, and waits until it is ready.
func (c *cluster) start(flags ...string) *process {
	flags = append(flags, "--namespaces="+c.namespace, "--leader-election-namespace="+name)
	return &process{Process: controllertest.StartProcess(c.t, c.proxy.Config(), flags...), t: c.t}
}

// waitFor waits until the response of one of the program's endpoints matches pattern.
func (p *process) waitFor(endpoint, pattern string) []string {
	p.t.Helper()
	return waitForMatch(p.t, pattern, func() []byte {
		response, err := http.Get("http://" + endpoint)
		if err != nil {
			return []byte(err.Error())
		}
		defer response.Body.Close()
		body, err := io.ReadAll(response.Body)
		if err != nil {
			return []byte(err.Error())
		}
		return body
	})
}

// metric returns the value of the first series that starts with prefix.
func (p *process) metric(prefix string) float64 {
	p.t.Helper()
	match := p.waitFor(p.MetricsAddress+"/metrics", "\n"+regexp.QuoteMeta(prefix)+`\S* (.*)`)
	value, err := strconv.ParseFloat(match[1], 64)
	must(p.t, err)
	return value
}

func (p *process) waitForMetricAbove(prefix string, limit float64) {
	p.t.Helper()
	poll.Eventually(p.t, prefix, func() error {
		if value := p.metric(prefix); value <= limit {
			return fmt.Errorf("got %v, want more than %v", value, limit)
		}
		return nil
	})
}
