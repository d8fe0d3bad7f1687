package process

import (
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

var webApps = v1alpha1.SchemeGroupVersion.WithResource("webapps")

func TestShardDecidesTheSelectorAndTheLease(t *testing.T) {
	tests := []struct{ name, shard, selector, wantSelector, wantLease string }{
		{name: "default shard", wantSelector: "!" + apis.ShardLabel, wantLease: "test"},
		{name: "named shard", shard: "blue", wantSelector: apis.ShardLabel + "=blue", wantLease: "test-shard-blue"},
		{
			name:         "named shard and a selector",
			shard:        "blue",
			selector:     "team=shop",
			wantSelector: "team=shop," + apis.ShardLabel + "=blue",
			wantLease:    "test-shard-blue",
		},
		{name: "all shards", shard: "*", selector: "team=shop", wantSelector: "team=shop", wantLease: "test"},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			o := parseOptions(t, "--shard="+test.shard)
			requested := shared.Options{LabelSelector: test.selector, Sharded: true}
			factory := shared.NewFactory(&rest.Config{}, shared.FactoryOptions{ShardLabelSelector: o.ShardLabelSelector()})
			scope := factory.NewScope(t.Context())
			options := shared.Namespaced[*v1alpha1.WebApp](scope, webApps, requested).Informers()[0].ListOptions()
			if options.LabelSelector != test.wantSelector {
				t.Errorf("got the selector %q, want %q", options.LabelSelector, test.wantSelector)
			}
			if got := o.Lease(o.Shard).Name; got != test.wantLease {
				t.Errorf("got the Lease %s, want %s", got, test.wantLease)
			}

			other := parseOptions(t, "--shard=green", "--leader-election-namespace=system")
			if got, want := other.Lease(test.shard).String(), "system/"+test.wantLease; got != want {
				t.Errorf("another shard looks for the Lease %s, want %s", got, want)
			}
		})
	}
}

func TestOnlyANamedShardLabelsItsMetrics(t *testing.T) {
	for shard, want := range map[string]map[string]string{"": nil, "*": nil, "blue": {"shard": "blue"}} {
		if diff := cmp.Diff(want, parseOptions(t, "--shard="+shard).MetricLabels()); diff != "" {
			t.Errorf("--shard=%s: labels (-want +got):\n%s", shard, diff)
		}
	}
}

func TestSelectionIsEqualOnlyForTheSameObjects(t *testing.T) {
	for _, test := range []struct {
		a, b      string
		wantEqual bool
	}{
		{"--namespaces=a,b", "--namespaces=b,a", true},
		{"--namespaces=a,b", "--namespaces=a,b,a", true},
		{"--namespaces=a,b", "--namespaces=a", false},
		{"--namespaces=a", "--namespaces=", false},
		{"--shard=*", "--shard=", false},
	} {
		a, b := parseOptions(t, test.a).Selection(), parseOptions(t, test.b).Selection()
		if (a == b) != test.wantEqual {
			t.Errorf("%s and %s: got the selections %q and %q, want them equal: %t",
				test.a, test.b, a, b, test.wantEqual)
		}
	}
}

func TestLeaseLabels(t *testing.T) {
	const name, port = "steadwatch.tejo.dev/manager", "steadwatch.tejo.dev/debug-port"
	pods := corev1.SchemeGroupVersion.WithResource("pods")
	tooLong := corev1.SchemeGroupVersion.WithResource(strings.Repeat("x", 64))
	for _, test := range []struct {
		flag       string
		reconciled []schema.GroupVersionResource
		want       map[string]string
	}{
		{"--shard=blue", nil, map[string]string{name: "test", port: "8082", apis.ShardLabel: "blue"}},
		{"--shard=*", nil, map[string]string{name: "test", port: "8082"}},
		{"--debug-bind-address=0", nil, map[string]string{name: "test", port: ""}},
		{
			"--debug-bind-address=:9000", []schema.GroupVersionResource{webApps, pods, tooLong},
			map[string]string{
				name:                        "test",
				port:                        "9000",
				"platform.tejo.dev/webapps": "reconciled",
				"core/pods":                 "reconciled",
			},
		},
	} {
		if diff := cmp.Diff(test.want, parseOptions(t, test.flag).LeaseLabels(test.reconciled...)); diff != "" {
			t.Errorf("%s: labels (-want +got):\n%s", test.flag, diff)
		}
	}
}

func TestLeaseIsInTheNamespaceOfTheKubeconfigWithoutLoadConfig(t *testing.T) {
	dir := t.TempDir()
	writeFiles(t, dir, map[string][]byte{"kubeconfig": []byte(`
current-context: test
contexts: [{name: test, context: {cluster: test, namespace: team}}]
clusters: [{name: test, cluster: {server: "https://localhost"}}]`)})

	if got := (&Options{Name: "test", Kubeconfig: dir + "/kubeconfig"}).Lease("").String(); got != "team/test" {
		t.Errorf("got the Lease %s, want team/test", got)
	}
}
