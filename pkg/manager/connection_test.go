package manager

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"net/http/httptrace"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// recordedConn records that it was closed.
type recordedConn struct {
	net.Conn
	closed bool
}

func (c *recordedConn) Close() error {
	c.closed = true
	return nil
}

// over returns a transport that reports the given connection to each request's httptrace, like
// http.Transport.
func over(connection net.Conn, next roundtrip.Func) roundtrip.Func {
	return func(r *http.Request) (*http.Response, error) {
		if trace := httptrace.ContextClientTrace(r.Context()); trace != nil && trace.GotConn != nil {
			trace.GotConn(httptrace.GotConnInfo{Conn: connection})
		}
		return next(r)
	}
}

// hangingBody delivers nothing until its context ends.
type hangingBody struct{ ctx context.Context }

func (b hangingBody) Read([]byte) (int, error) {
	<-b.ctx.Done()
	return 0, b.ctx.Err()
}

func (hangingBody) Close() error { return nil }

func TestOnlyAFailureOfTheServerClosesTheConnectionOfALeaseRequest(t *testing.T) {
	status := func(code int32) roundtrip.Func {
		return func(*http.Request) (*http.Response, error) { return failure(code, "") }
	}
	noResponse := func(r *http.Request) (*http.Response, error) {
		<-r.Context().Done()
		return nil, r.Context().Err()
	}
	noBody := func(r *http.Request) (*http.Response, error) {
		return &http.Response{StatusCode: http.StatusOK, Body: hangingBody{r.Context()}}, nil
	}
	tests := []struct {
		name        string
		server      roundtrip.Func
		cancelAfter time.Duration
		wantClosed  bool
	}{
		{"no response", noResponse, time.Minute, true},
		{"no body", noBody, time.Minute, true},
		{"500", status(http.StatusInternalServerError), time.Minute, true},
		{"504", status(http.StatusGatewayTimeout), time.Minute, true},
		{"403", status(http.StatusForbidden), time.Minute, false},
		{"429", status(http.StatusTooManyRequests), time.Minute, false},
		{"canceled by the caller", noResponse, time.Second, false},
	}
	clients := map[string]func(context.Context, *Manager){
		"election": func(ctx context.Context, m *Manager) { m.election.Elector().Run(ctx) },
		"canary":   func(ctx context.Context, m *Manager) { m.canary.Run(ctx) },
	}
	for _, test := range tests {
		for client, run := range clients {
			t.Run(client+"/"+test.name, func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					connection, o := &recordedConn{}, parseOptions(t)
					o.Config = &rest.Config{Host: "http://apiserver", Transport: over(connection, test.server)}
					m, err := New(o)
					if err != nil {
						t.Fatal(err)
					}
					ctx, cancel := context.WithCancel(t.Context())
					time.AfterFunc(test.cancelAfter, cancel)

					run(ctx, m)

					if connection.closed != test.wantClosed {
						t.Errorf("got a closed connection: %t, want %t", connection.closed, test.wantClosed)
					}
				})
			})
		}
	}
}

func TestSilentWatchOfTheCanaryIsReopened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		r := startReplica(t, server)
		server.reject(func(r request) bool { return r.isWatch && r.resource == "leases" }) // silences the watch that is open
		server.reject(nil)

		advance(watchDeadline)

		if got := time.Since(r.canary.LastObserved()); got > time.Minute {
			t.Errorf("got the latest write observed %v ago, want the one that was made while the watch was silent", got)
		}
	})
}

func TestDrainingReconcileReachesItsCluster(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		w.Header().Set("Content-Type", "application/json")
		switch {
		case r.URL.Query().Has("watch"):
			<-r.Context().Done()
		case r.Method == http.MethodGet:
			fmt.Fprint(w, `{"metadata": {"resourceVersion": "1"}, "items": [{"metadata": {"name": "worker"}}]}`)
		default:
			fmt.Fprint(w, `{"apiVersion": "v1", "kind": "ConfigMap"}`)
		}
	}))
	defer server.Close()
	config := &rest.Config{Host: server.URL}
	m, err := New(&Options{Name: "test", Config: config, DisableLeaderElection: true, DisableCanary: true})
	checkError(t, "New", err, "")
	ctx, stop := context.WithTimeout(t.Context(), time.Minute)
	defer stop()
	west, err := m.AddCluster(ctx, "west", config)
	checkError(t, "AddCluster", err, "")
	client := coreclient.NewForConfigOrDie(west.ClientConfig())
	err = m.Add(ctx, "node", controller.Options{}, func(s *shared.Scope, q *controller.Queue) (Controller, error) {
		nodes := shared.ClusterWide[*corev1.Node](s.In(west), corev1.SchemeGroupVersion.WithResource("nodes"), shared.Options{})
		nodes.AddEventHandler(q.EnqueueSelf())
		return Controller{Primary: nodes, Reconcile: func(ctx context.Context, _ cache.ObjectName) (controller.Result, error) {
			stop()
			_, err := client.ConfigMaps("a").Create(ctx, &corev1.ConfigMap{}, metav1.CreateOptions{})
			checkError(t, "a write during the graceful shutdown", err, "")
			return controller.Result{}, nil
		}}, nil
	})
	checkError(t, "Add", err, "")
	checkError(t, "Run", m.Run(ctx), "")
}

func TestLeaseErrorClosesOnlyTheConnectionOfTheManager(t *testing.T) {
	endLogs := make(chan struct{})
	server := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if strings.Contains(r.URL.Path, "/leases") {
			http.Error(w, "etcdserver: leader changed", http.StatusInternalServerError)
			return
		}
		w.(http.Flusher).Flush()
		<-endLogs
	}))
	server.EnableHTTP2 = true
	server.StartTLS()
	t.Cleanup(server.Close)
	config := &rest.Config{Host: server.URL, TLSClientConfig: rest.TLSClientConfig{Insecure: true}}
	m, err := New(&Options{Name: "test", Config: config, LeaderElectionNamespace: "system"})
	checkError(t, "New", err, "")
	openLogs := func(config *rest.Config) io.Reader {
		logs, err := coreclient.NewForConfigOrDie(config).Pods("a").GetLogs("b", &corev1.PodLogOptions{}).Stream(t.Context())
		checkError(t, "open the logs", err, "")
		return logs
	}
	ofHost, ofManager := openLogs(config), openLogs(m.Config)

	var running sync.WaitGroup
	running.Go(func() { checkError(t, "Run", m.Run(t.Context()), "") })
	t.Cleanup(running.Wait)

	if _, err := io.ReadAll(ofManager); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a client that is built from m.Config: got the error %v, want a closed connection", err)
	}
	close(endLogs)
	_, err = io.ReadAll(ofHost)
	checkError(t, "a client of the host program", err, "")
}
