package informer

import (
	"context"
	"net"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"
	"k8s.io/client-go/util/flowcontrol"
)

// A timeout for calls is none for watches.
func TestConfigTimeout(t *testing.T) {
	a := newAPI(t, func(int) string { return widgetList(10) })
	c := a.config()
	c.Timeout = time.Second
	c.RateLimiter = flowcontrol.NewFakeNeverRateLimiter() // used up by somebody else
	i := start[*Widget](t, c, widgets, Options{})
	eventually(t, "sync", i.HasSynced)
	time.Sleep(3500 * time.Millisecond)
	if n := a.count(true); n != 1 {
		t.Errorf("%d watches", n)
	}
}

func TestConfigDial(t *testing.T) {
	a := newAPI(t, func(int) string { return widgetList(10) })
	c := a.config()
	c.Dial = func(ctx context.Context, network, _ string) (net.Conn, error) {
		return (&net.Dialer{}).DialContext(ctx, network, a.Listener.Addr().String())
	}
	c.Host = "https://only.reachable.by.dial"
	i := start[*Widget](t, c, widgets, Options{})
	eventually(t, "sync", i.HasSynced)
}

func TestConfigProxy(t *testing.T) {
	a := newAPI(t, func(int) string { return widgetList(10) })
	c := a.config()
	var asked atomic.Int32

	c.Proxy = func(*http.Request) (*url.URL, error) { asked.Add(1); return nil, nil }
	i := start[*Widget](t, c, widgets, Options{})
	eventually(t, "sync", i.HasSynced)
	if asked.Load() == 0 {
		t.Error("not asked")
	}
}

// Each way to authenticate reaches the API server with the list and the watch.
func TestConfigCredentials(t *testing.T) {
	token := t.TempDir() + "/token"
	if err := os.WriteFile(token, []byte("secret"), 0o600); err != nil {
		t.Fatal(err)
	}
	plugin := t.TempDir() + "/plugin"
	if err := os.WriteFile(plugin, []byte(`#!/bin/sh
echo '{"apiVersion":"client.authentication.k8s.io/v1","kind":"ExecCredential","status":{"token":"secret"}}'
`), 0o700); err != nil {
		t.Fatal(err)
	}
	for name, set := range map[string]func(*rest.Config){
		"token": func(c *rest.Config) { c.BearerToken = "secret" },
		"file":  func(c *rest.Config) { c.BearerTokenFile = token },
		"exec": func(c *rest.Config) {
			c.ExecProvider = &clientcmdapi.ExecConfig{Command: plugin, APIVersion: "client.authentication.k8s.io/v1", InteractiveMode: clientcmdapi.NeverExecInteractiveMode}
		},
		"wrap": func(c *rest.Config) {
			c.Wrap(func(next http.RoundTripper) http.RoundTripper {
				return roundTripperFunc(func(r *http.Request) (*http.Response, error) {
					r = r.Clone(r.Context())
					r.Header.Set("Authorization", "Bearer secret")
					return next.RoundTrip(r)
				})
			})
		},
	} {
		t.Run(name, func(t *testing.T) {
			a := newAPI(t, func(int) string { return widgetList(10) })
			a.status = func(r *http.Request) (int, string) {
				if r.Header.Get("Authorization") != "Bearer secret" {
					return 401, `{"kind":"Status","apiVersion":"v1","status":"Failure","reason":"Unauthorized","code":401}`
				}
				return 0, ""
			}
			c := a.config()
			set(c)
			i := start[*Widget](t, c, widgets, Options{})
			eventually(t, "sync", i.HasSynced)
			a.frames <- event("ADDED", widget("a", "u", 11, validSpec))
			eventually(t, "event", func() bool { _, err := i.Get(key("a")); return err == nil })
		})
	}
}

func TestConfigHTTP1(t *testing.T) {
	a := newAPI(t, func(int) string { return widgetList(10) })
	c := a.config()
	c.NextProtos = []string{"http/1.1"}
	i := start[*Widget](t, c, widgets, Options{})
	eventually(t, "sync", i.HasSynced)
	a.frames <- event("ADDED", widget("a", "u", 11, validSpec))
	eventually(t, "event", func() bool { _, err := i.Get(key("a")); return err == nil })
	a.mu.Lock()
	defer a.mu.Unlock()
	if p := a.requests[0].Proto; !strings.HasPrefix(p, "HTTP/1.1") {
		t.Error(p)
	}
}

func TestConfigTransport(t *testing.T) {
	a := newAPI(t, func(int) string { return widgetList(10) })
	c := &rest.Config{Host: a.URL, Transport: a.Client().Transport}
	i := start[*Widget](t, c, widgets, Options{})
	eventually(t, "sync", i.HasSynced)
	a.frames <- event("ADDED", widget("a", "u", 11, validSpec))
	eventually(t, "event", func() bool { _, err := i.Get(key("a")); return err == nil })
}
