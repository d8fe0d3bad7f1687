//go:build long && linux

package system

import (
	"flag"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
)

var largeWebApps = flag.Int("large-webapps", 3, "how many WebApps TestLargestWebAppsFitTheMemoryLimit stores")

// repeat returns a JSON list of items, in each of which # stands for its number in base 36.
func repeat(count int, item string) string {
	items := make([]string, count)
	for n := range items {
		items[n] = strings.ReplaceAll(item, "#", strconv.FormatInt(int64(n), 36))
	}
	return strings.Join(items, ",")
}

// Each template fills most of what the API server admits with what takes the most memory for a byte of JSON: strings in the WebApp,
// and variables in the managedFields of its Deployment. SECURITY.md gives the result.
func TestLargestWebAppsFitTheMemoryLimit(t *testing.T) {
	const limitMiB = 512 // of manifests/base/controller/deployment.yaml
	variables := `"image": "a", "env": [` + repeat(10_000, `{"name":"#"}`) + `]`
	for name, containers := range map[string]string{
		"empty strings": `{"name": "a", "args": [` + repeat(490_000, `""`) + `]}`,
		"variables":     `{"name": "a", ` + variables + `}, {"name": "b", ` + variables + `}`,
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, controlplane.ForTest(t, controlplane.Config{}))
			f.must(f.control.ApplyFile(t.Context(), "../../manifests/crd"))
			for n := range *largeWebApps { // directly in etcd, because the API server takes long to validate each
				key := fmt.Sprintf("/registry/platform.tejo.dev/webapps/%s/web-%d", f.ns, n)
				_, err := f.control.EtcdPut(t.Context(), key, fmt.Appendf(nil,
					`{"apiVersion": "platform.tejo.dev/v1alpha1", "kind": "WebApp",
					"metadata": {"namespace": %q, "name": "web-%d", "uid": "%[2]d", "generation": 1},
					"spec": {"image": "a", "template": {"spec": {"containers": [%s]}}}}`, f.ns, n, containers))
				f.must(err)
			}

			f.env = []string{fmt.Sprint("GOMEMLIMIT=", limitMiB, "MiB"), "GOGC=100"} // as in the Deployment
			p := f.runBinary(f.control.KubeconfigFile(), "--leader-elect=false", "--watch-canary-interval=0")
			for n := range *largeWebApps {
				await(t, fmt.Sprint("the status of web-", n), func() error {
					app, err := f.apps.Get(t.Context(), fmt.Sprint("web-", n), metav1.GetOptions{})
					f.must(err)
					return equal(app.Status.ObservedGeneration, 1)
				})
			}

			peak := regexp.MustCompile(`VmHWM:\s*(\d+) kB`).FindStringSubmatch(read(t, fmt.Sprintf("/proc/%d/status", p.Pid)))
			kib, err := strconv.Atoi(peak[1])
			f.must(err)
			t.Logf("%d WebApps of %d kB: peak RSS %d MiB", *largeWebApps, len(containers)/1000, kib/1024)
			if kib/1024 > limitMiB {
				t.Errorf("got a peak RSS of %d MiB, want at most %d", kib/1024, limitMiB)
			}
		})
	}
}
