//go:build long

package operator

import (
	"net/http"
	"testing"
	"time"

	"sigs.k8s.io/controller-runtime/pkg/cache"

	"github.com/steadwatch/steadwatch/hack/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// A watch that stands still, over a connection that answers pings. client-go waits for ever.
func TestFrozen(t *testing.T) {
	t.Parallel()
	create(t, "frozen", map[string]string{"early": "1s"})
	proxy, err := faultproxy.Start(admin)
	if err != nil {
		t.Fatal(err)
	}
	defer proxy.Close()
	options := cache.Options{DefaultNamespaces: map[string]cache.Config{"frozen": {}}}
	apart, guarded := proxy.Config(), proxy.Config()
	apart.Proxy = http.ProxyFromEnvironment // client-go shares connections otherwise
	guarded.Wrap(informer.WatchIdleTimeout)
	plain, wrapped := start(t, apart, options), start(t, guarded, options)
	options.NewInformer = informer.NewInformerFunc(proxy.Config(), informer.Options{})
	ours := start(t, proxy.Config(), options)
	for _, o := range []*operator{plain, wrapped, ours} {
		if !within(10*time.Second, func() bool { return o.saw("early") == "1s" }) {
			t.Fatal("not reconciled")
		}
	}
	time.Sleep(time.Second) // until all watch
	proxy.Add(faultproxy.Rule{URL: "watch=true", Open: true, Freeze: true})
	create(t, "frozen", map[string]string{"late": "2s"})
	began := time.Now()
	for name, o := range map[string]*operator{"config.Wrap": wrapped, "NewInformer": ours} {
		if !within(100*time.Second, func() bool { return o.saw("late") == "2s" }) {
			t.Error(name, "has not heard of it")
		}
		t.Log(name, "has heard of it after", time.Since(began).Round(time.Second))
	}
	if plain.saw("late") != "" {
		t.Error("plain controller-runtime has heard of it")
	}
}
