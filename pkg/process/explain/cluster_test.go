package explain

import (
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// The clients for another cluster are created on first use, when a file of its config can be gone.
func TestClusterWithoutClientsIsExplainedFromTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := start(t, setup{cached: []any{webApp("web", notReady)}, options: informer.Options{Cluster: "remote"}})
		remote := &rest.Config{Host: "https://remote"}
		remote.CAFile = filepath.Join(t.TempDir(), "deleted.crt")
		f.handler = newHandler(t, &rest.Config{Host: "http://apiserver", Transport: f.server}, nil, Target{
			Resource: webAppResource, Queue: f.queue, Informers: []*informer.Informer{f.informer},
			Factory: shared.NewFactory(remote, shared.FactoryOptions{Cluster: "remote"}),
		})
		check := func(request, got string) {
			if !strings.HasPrefix(got, "blocked: "+notReady.Message) || !strings.Contains(got, "deleted.crt") {
				t.Errorf("%s: got\n%s\nwant the verdict from the cache, and the missing file", request, got)
			}
		}

		check("one object", serve(f.handler, http.MethodGet, "/debug/explain?key=prod/web").Body.String())
		check("an object that the client has read", f.explainMany(t, "text", []subject{{cache.NewObjectName("prod", "web"), "5", true}})[0])
	})
}
