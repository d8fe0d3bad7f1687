package election_test

import (
	"context"
	"errors"
	"flag"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/process"
	"github.com/steadwatch/steadwatch/pkg/process/election"
)

// The tests in this file combine an Election with package process, which imports this package.

// newElection returns the config and the Election of a process with the given options.
func newElection(t *testing.T, o *process.Options) (*rest.Config, *election.Election) {
	t.Helper()
	o.Name, o.LeaderElectionNamespace = "test", "system"
	config, err := o.LoadConfig()
	if err != nil {
		t.Fatal(err)
	}
	e, err := election.New(config, election.Options{Lease: o.Lease(o.Shard)})
	if err != nil {
		t.Fatal(err)
	}
	return config, e
}

// kubectl steadwatch uses the labels of the Lease to find the leader that reconciles an object.
func TestLeaseHasTheLabelsThatThePluginReads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		o := process.NewOptions("test", flag.NewFlagSet("test", flag.ContinueOnError))
		o.Config, o.Shard = testapi.Config(server), "blue"
		_, e := newElection(t, o)
		e.AddLabels(o.LeaseLabels(v1alpha1.SchemeGroupVersion.WithResource("webapps")))
		e.AddLabels(o.LeaseLabels(corev1.SchemeGroupVersion.WithResource("pods")))

		stop := e.Start(t.Context())
		defer stop()
		synctest.Wait()

		want := map[string]string{
			"steadwatch.tejo.dev/manager":    "test",
			"steadwatch.tejo.dev/debug-port": "8082",
			apis.ShardLabel:                  "blue",
			"platform.tejo.dev/webapps":      "reconciled",
			"core/pods":                      "reconciled",
		}
		if diff := cmp.Diff(want, server.List("leases")[0].GetLabels()); diff != "" {
			t.Errorf("labels (-want +got):\n%s", diff)
		}
	})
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
	loaded, e := newElection(t, &process.Options{Config: config})
	openLogs := func(config *rest.Config) io.Reader {
		logs, err := coreclient.NewForConfigOrDie(config).Pods("a").GetLogs("b", &corev1.PodLogOptions{}).Stream(t.Context())
		testapi.CheckError(t, "open the logs", err, "")
		return logs
	}
	ofHost, ofProcess := openLogs(config), openLogs(loaded)

	release := e.Start(t.Context())
	defer release()

	if _, err := io.ReadAll(ofProcess); err == nil || errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("a client that is built from LoadConfig: got the error %v, want a closed connection", err)
	}
	close(endLogs)
	_, err := io.ReadAll(ofHost)
	testapi.CheckError(t, "a client of the host program", err, "")
}
