package main

import (
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/manager"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

func TestClusterRefusesConnections(t *testing.T) {
	testOutage(t, func(proxy *faultproxy.Proxy) func() error {
		proxy.Close()
		return proxy.Restart
	})
}

func TestLifeOfACluster(t *testing.T) {
	h := start(t)
	deleteConfigMap := func(namespace, name string) {
		h.must(h.kube.CoreV1().ConfigMaps(namespace).Delete(t.Context(), name, metav1.DeleteOptions{}))
	}
	waitForNoConnection := func(c cluster) {
		poll.Eventually(t, "the connections to close", func() error {
			if got := c.proxy.Counts().OpenConnections; got != 0 {
				return fmt.Errorf("got %d, want 0", got)
			}
			return nil
		})
	}

	t.Log("Only a labeled ConfigMap is copied, and drift is reverted.")
	h.set(fleetNamespace, "private", "other", "1")
	h.set(fleetNamespace, "shared", sourceLabel, "1")
	east := h.join("east")
	h.waitForValues(values{"shared": "1"}, east)
	h.set(east.namespace, "shared", copyLabel, "drift")
	h.waitForValues(values{"shared": "1"}, east)
	deleteConfigMap(east.namespace, "shared")
	h.waitForValues(values{"shared": "1"}, east)

	t.Log("A copy goes with its source. An object that is not ours is neither changed nor deleted.")
	h.set(east.namespace, "taken", "other", "theirs")
	h.set(fleetNamespace, "taken", sourceLabel, "ours")
	poll.Eventually(t, "the name to be reported", func() error { return contains(h.explain("copy-to-east", "taken"), "already exists") })
	deleteConfigMap(fleetNamespace, "taken")
	deleteConfigMap(fleetNamespace, "shared")
	h.waitForValues(values{"taken": "theirs"}, east)

	t.Log("A changed Secret replaces the cluster.")
	moved := h.join("east")
	waitForNoConnection(east)
	h.set(fleetNamespace, "shared", sourceLabel, "2")
	h.waitForValues(values{"shared": "2"}, moved)
	h.waitForValues(values{"taken": "theirs"}, east)

	t.Log("A refused Secret is explained.")
	h.setSecret("bad", "users: [{name: u, user: {tokenFile: /token}}]")
	poll.Eventually(t, "the refusal", func() error { return contains(h.explain("clusters", "bad"), "tokenFile") })

	t.Log("A deleted Secret leaves no connection, metric series or controller.")
	h.must(contains(h.metrics(), moved.staleSeries(0)))
	if moved.proxy.Counts().OpenConnections == 0 {
		t.Error("got no connection to a cluster that is in use, want some")
	}
	h.must(h.kube.CoreV1().Secrets(fleetNamespace).Delete(t.Context(), "east", metav1.DeleteOptions{}))
	waitForNoConnection(moved)
	poll.Eventually(t, "the cluster to be forgotten", func() error {
		for line := range strings.Lines(h.metrics() + get(h.manager.DebugHandler(), "/debug/queue")) {
			if strings.Contains(line, `east"`) || strings.Contains(line, "copy-to-") || strings.Contains(line, "configmaps") {
				return fmt.Errorf("got %q, want nothing of the cluster", line)
			}
		}
		return nil
	})
}

// The files do not exist, so an attempt to read one would end in another error.
func TestKubeconfig(t *testing.T) {
	const secret, server = "hunter2", "server: 'https://east.example.com'"
	kubeconfig := func(cluster, user string) string {
		return fmt.Sprintf(`
current-context: c
contexts: [{name: c, context: {cluster: c, user: u}}]
clusters: [{name: c, cluster: {%s}}]
users: [{name: u, user: {%s}}]`, cluster, user)
	}
	for _, test := range []struct{ name, kubeconfig, want string }{
		{"a token", kubeconfig(server, "token: hunter2"), ""},
		{"exec", kubeconfig(server, "exec: {command: hunter2, apiVersion: client.authentication.k8s.io/v1beta1}"), "exec"},
		{"exec of an unused user", kubeconfig(server, "}}, {name: other, user: {exec: {command: hunter2}"), "exec"},
		{"an auth provider", kubeconfig(server, "auth-provider: {name: hunter2}"), "auth-provider"},
		{"a token file", kubeconfig(server, "tokenFile: /hunter2"), "tokenFile"},
		{"a certificate file", kubeconfig(server, "client-certificate: /hunter2, client-key-data: YQ=="), "client-certificate"},
		{"a key file", kubeconfig(server, "client-certificate-data: YQ==, client-key: /hunter2"), "client-key"},
		{"a CA file", kubeconfig(server+", certificate-authority: /hunter2", ""), "certificate-authority"},
		{"a password in the URL", kubeconfig("server: 'https://admin:hunter2@east.example.com'", ""), "https URL"},
		{"no TLS", kubeconfig("server: 'http://hunter2'", ""), "https URL"},
		{"an invalid proxy", kubeconfig(server+", proxy-url: 'ftp://admin:hunter2@proxy'", ""), "current-context"},
		{"an invalid CA", kubeconfig(server+", certificate-authority-data: YQ==", ""), "certificate or key"},
		{"an unknown context", "current-context: hunter2", "current-context"},
		{"invalid YAML", "token: *hunter2", "cannot be parsed"},
		{"another kind", "{apiVersion: v1, kind: hunter2}", "cannot be parsed"},
		{"nothing", "", "missing"},
	} {
		t.Run(test.name, func(t *testing.T) {
			m, err := manager.New(&manager.Options{
				Name:                    "test",
				Config:                  &rest.Config{},
				LeaderElectionNamespace: fleetNamespace,
			})
			if err != nil {
				t.Fatal(err)
			}
			err = (&fleet{manager: m}).add(t.Context(), "east", []byte(test.kubeconfig))
			got := fmt.Sprint(err)
			if (err == nil) != (test.want == "") || !strings.Contains(got, test.want) || strings.Contains(got, secret) {
				t.Errorf("got the error %v, want %q in it, and nothing from the Secret", err, test.want)
			}
		})
	}
}
