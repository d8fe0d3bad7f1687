//go:build long

package migrate

import (
	"net/http"
	"testing"

	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
)

// A watch goes silent on a connection that still responds to pings. Plain controller-runtime never notices.
func TestSilentWatchIsReopened(t *testing.T) {
	f := newRouteFixture(t)
	f.createRoute("early", "1s")
	proxy, err := faultproxy.Start(f.config)
	must(t, err)
	t.Cleanup(proxy.Close)

	options := cache.Options{DefaultNamespaces: map[string]cache.Config{f.namespace: {}}}
	ownConnection := proxy.Config()
	ownConnection.Proxy = http.ProxyFromEnvironment // client-go shares connections otherwise
	plain := startRouteOperator(t, ownConnection, options)
	options.NewInformer = adapter.NewInformerFunc(proxy.Config(), adapter.CacheOptions{})
	ours := startRouteOperator(t, proxy.Config(), options)

	// Only an open watch can deliver a change that follows the list.
	for _, timeout := range []string{"1s", "2s"} {
		f.setTimeout("early", timeout)
		for _, o := range []*routeOperator{plain, ours} {
			o.waitUntilRead(f.key("early"), timeout)
		}
	}

	proxy.Add(faultproxy.Rule{URL: "watch=true", OpenWatchesOnly: true, Freeze: true})
	f.createRoute("late", "3s")
	ours.waitUntilRead(f.key("late"), "3s")
	if got := plain.lastRead(f.key("late")); got != "" {
		t.Errorf("plain controller-runtime has read %q, want no reconcile", got)
	}
}
