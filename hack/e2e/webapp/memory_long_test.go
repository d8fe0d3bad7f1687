//go:build long && linux

package webapp

import (
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/hack/e2e"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

var largeWebApps = flag.Int("large-webapps", 3, "how many WebApps TestLargestWebAppsFitTheMemoryLimit stores")

// repeat returns a JSON list of count copies of item. In each copy, # is replaced with the index in
// base 36.
func repeat(count int, item string) string {
	items := make([]string, count)
	for n := range items {
		items[n] = strings.ReplaceAll(item, "#", strconv.FormatInt(int64(n), 36))
	}
	return strings.Join(items, ",")
}

// Each template is almost as large as the API server allows. It is filled with the content that
// needs the most memory per byte of JSON. For the WebApp, that content is strings. For the
// managedFields of its Deployment, it is environment variables. SECURITY.md gives the result.
func TestLargestWebAppsFitTheMemoryLimit(t *testing.T) {
	const limitMiB = 512 // of manifests/base/controller/deployment.yaml
	variables := `"image": "a", "env": [` + repeat(10_000, `{"name":"#"}`) + `]`
	for name, containers := range map[string]string{
		"empty strings": `{"name": "a", "args": [` + repeat(490_000, `""`) + `]}`,
		"variables":     `{"name": "a", ` + variables + `}, {"name": "b", ` + variables + `}`,
	} {
		t.Run(name, func(t *testing.T) {
			f := e2e.NewFixture(t, controlplane.ForTest(t, controlplane.Config{}))
			f.Must(f.ControlPlane.ApplyFile(t.Context(), "../../../manifests/crd"))
			for n := range *largeWebApps { // directly in etcd, because the API server takes long to validate each
				key := fmt.Sprintf("/registry/platform.tejo.dev/webapps/%s/web-%d", f.Namespace, n)
				_, err := f.ControlPlane.EtcdPut(t.Context(), key, fmt.Appendf(nil,
					`{"apiVersion": "platform.tejo.dev/v1alpha1", "kind": "WebApp",
					"metadata": {"namespace": %q, "name": "web-%d", "uid": "%[2]d", "generation": 1},
					"spec": {"image": "a", "template": {"spec": {"containers": [%s]}}}}`, f.Namespace, n, containers))
				f.Must(err)
			}

			f.Env = []string{fmt.Sprint("GOMEMLIMIT=", limitMiB, "MiB")} // as in the Deployment
			p := f.RunBinary(f.ControlPlane.KubeconfigFile(), "--leader-elect=false", "--watch-canary-interval=0")
			for n := range *largeWebApps {
				e2e.Await(t, fmt.Sprint("the status of web-", n), func() error {
					app, err := f.WebApps.Get(t.Context(), fmt.Sprint("web-", n), metav1.GetOptions{})
					f.Must(err)
					return e2e.Equal(app.Status.ObservedGeneration, 1)
				})
			}

			peak := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindStringSubmatch(e2e.ReadFile(t, fmt.Sprintf("/proc/%d/status", p.Pid)))
			kib, err := strconv.Atoi(peak[1])
			f.Must(err)
			t.Logf("%d WebApps of %d kB: peak RSS %d MiB", *largeWebApps, len(containers)/1000, kib/1024)
			if kib/1024 > limitMiB {
				t.Errorf("got a peak RSS of %d MiB, want at most %d", kib/1024, limitMiB)
			}
		})
	}
}
