package informer

import (
	"crypto/tls"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/flowcontrol"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// wantListAndWatch checks that an informer with this config syncs, and receives an event.
func wantListAndWatch(t *testing.T, server *fakeServer, config *rest.Config) {
	t.Helper()
	i := startWidgetInformer(t, config, Options{})
	i.wantSynced()
	server.send(event("ADDED", widget("a", "u", 11, validSpec)))
	i.wantObject("a", "version 11")
}

func TestConfigTimeoutAndRateLimiterDoNotApply(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		config := server.config()
		config.Timeout = time.Second
		config.RateLimiter = flowcontrol.NewFakeNeverRateLimiter() // as if other clients had used it up
		wantListAndWatch(t, server, config)

		advance(idleTimeout / 2)
		server.wantRequests(watchRequest, 1)
	})
}

func TestConfigDialIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		config := server.config()
		config.Host = "https://127.0.0.1:1" // nothing listens there
		config.Dial = server.network.dial
		wantListAndWatch(t, server, config)
	})
}

func TestConfigProxyIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		config := server.config()
		var calls atomic.Int32
		config.Proxy = func(*http.Request) (*url.URL, error) {
			calls.Add(1)
			return nil, nil // connect directly
		}
		wantListAndWatch(t, server, config)
		if calls.Load() == 0 {
			t.Error("got no call of the config's Proxy, want at least one")
		}
	})
}

func TestConfigTransportIsUsed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newFakeServer(t, always(widgetList(10)))
		transport := &http.Transport{
			DialContext:       server.network.dial,
			TLSClientConfig:   &tls.Config{InsecureSkipVerify: true},
			ForceAttemptHTTP2: true,
		}
		wantListAndWatch(t, server, &rest.Config{Host: server.config().Host, Transport: transport})
	})
}

func TestConfigCanChooseHTTP1(t *testing.T) {
	for protocol, want := range map[string]string{"http/1.1": "HTTP/1.1", "h2": "HTTP/2.0"} {
		testapi.RunInBubble(t, protocol, func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10)))
			config := server.config()
			config.NextProtos = []string{protocol}
			wantListAndWatch(t, server, config)
			for _, r := range server.received(listRequest, watchRequest) {
				if r.Proto != want {
					t.Errorf("got a %s over %s, want %s", kindOf(r.Request), r.Proto, want)
				}
			}
		})
	}
}

func TestConfigCredentialsAreSent(t *testing.T) {
	tokenFile := filepath.Join(t.TempDir(), "token")
	if err := os.WriteFile(tokenFile, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	plugin := &clientcmdapi.ExecConfig{
		Command:         "echo",
		Args:            []string{`{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"secret"}}`},
		APIVersion:      "client.authentication.k8s.io/v1",
		InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
	}
	addHeader := func(next http.RoundTripper) http.RoundTripper {
		return roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			r = r.Clone(r.Context())
			r.Header.Set("Authorization", "Bearer secret")
			return next.RoundTrip(r)
		})
	}

	for name, configure := range map[string]func(*rest.Config){
		"token":             func(c *rest.Config) { c.BearerToken = "secret" },
		"token file":        func(c *rest.Config) { c.BearerTokenFile = tokenFile },
		"exec plugin":       func(c *rest.Config) { c.ExecProvider = plugin },
		"wrapped transport": func(c *rest.Config) { c.Wrap(addHeader) },
	} {
		testapi.RunInBubble(t, name, func(t *testing.T) {
			server := newFakeServer(t, always(widgetList(10)))
			config := server.config()
			configure(config)
			wantListAndWatch(t, server, config)
			for _, r := range server.received(listRequest, watchRequest) {
				if got, want := r.Header.Get("Authorization"), "Bearer secret"; got != want {
					t.Errorf("got a %s with the authorization %q, want %q", kindOf(r.Request), got, want)
				}
			}
		})
	}
}
