package process

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
	"github.com/steadwatch/steadwatch/pkg/process/election"
)

// putLease stores the released Lease of a process with the given flags.
func putLease(t *testing.T, server *testapi.Server, namespace string, args ...string) {
	o := parseOptions(t, args...)
	lease := testapi.LeaseHeldBy("")
	lease.Namespace, lease.Name, lease.Labels = namespace, o.Lease(o.Shard).Name, o.LeaseLabels()
	lease.Annotations = map[string]string{election.SelectionAnnotation: o.Selection()}
	server.Put(t, "leases", lease)
}

// startCheck runs CheckLeaseNamespace for a process whose kubeconfig names the namespace dev.
func startCheck(t *testing.T, server http.RoundTripper, args ...string) (_ *testapi.Process, logged func() string) {
	t.Helper()
	dir := t.TempDir()
	writeFiles(t, dir, map[string][]byte{"kubeconfig": []byte(strings.ReplaceAll(kubeconfig, "from-kubeconfig", "dev"))})
	o := parseOptions(t, append(args, "--kubeconfig="+dir+"/kubeconfig")...)
	o.Config = testapi.Config(server)
	config, err := o.LoadConfig()
	if err != nil {
		t.Fatal(err)
	}
	ctx, logged := testapi.WithLog(t.Context())
	return testapi.Start(ctx, t, func(ctx context.Context) error { return o.CheckLeaseNamespace(ctx, config) }), logged
}

func TestCheckLeaseNamespace(t *testing.T) {
	const share = "share the Lease with --leader-election-namespace=system"
	tests := []struct {
		name            string
		installed, args string // the flags of the installed process and of this one
		serviceHost     string
		localRun        string
		want            string
	}{
		{name: "the same objects", want: share},
		{name: "the same shard", installed: "--shard=blue", args: "--shard=blue", want: share},
		{name: "the same namespaces", installed: "--namespaces=a,b", args: "--namespaces=b,a", want: share},
		{name: "fewer namespaces", args: "--namespaces=dev", want: "separate namespace with --leader-election-namespace=NAMESPACE"},
		{name: "another shard", args: "--shard=blue"},
		{name: "the flag names the kubeconfig's namespace", args: "--leader-election-namespace=dev"},
		{name: "no election", args: "--leader-elect=false"},
		{name: "in a pod", serviceHost: "set"},
		{name: "in a workspace that is a pod", serviceHost: "set", localRun: "true", want: share},
	}
	for _, test := range tests {
		t.Setenv("KUBERNETES_SERVICE_HOST", test.serviceHost)
		t.Setenv("STEADWATCH_LOCAL_RUN", test.localRun)
		testapi.RunInBubble(t, test.name, func(t *testing.T) {
			server := testapi.NewServer()
			putLease(t, server, "system", strings.Fields(test.installed)...)
			stranger := testapi.LeaseHeldBy("stranger") // has the name, but not the label
			stranger.Namespace = "unrelated"
			server.Put(t, "leases", stranger)

			check, _ := startCheck(t, server, strings.Fields(test.args)...)

			testapi.CheckError(t, "CheckLeaseNamespace", check.Result(), test.want)
		})
	}
}

// Any Lease can be the forged one, so the flag may name a namespace only if no other has the Lease.
func TestCheckLeaseNamespaceNeverChoosesAmongLeases(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	var many []string
	for n := range 25 {
		many = append(many, fmt.Sprint("tenant-", n))
	}
	for namespaces, want := range map[string]string{
		"":                      "",
		"dev":                   "",
		"system":                "system",
		"dev tenant":            "NAMESPACE",
		"system tenant":         "NAMESPACE",
		"dev system tenant":     "NAMESPACE",
		strings.Join(many, " "): "NAMESPACE",
	} {
		testapi.RunInBubble(t, fmt.Sprintf("%.20s", namespaces), func(t *testing.T) {
			server := testapi.NewServer()
			for namespace := range strings.FieldsSeq(namespaces) {
				putLease(t, server, namespace)
			}

			check, _ := startCheck(t, server)

			err := check.Result()
			if want == "" {
				testapi.CheckError(t, "CheckLeaseNamespace", err, "")
				return
			}
			message := fmt.Sprint(err)
			flags := regexp.MustCompile(`--leader-election-namespace=(\S*)`).FindAllStringSubmatch(message, -1)
			if len(flags) != 1 || flags[0][1] != want || strings.Count(message, "tenant") > maxNamedNamespaces {
				t.Errorf("got %q, want a short error with only the flag --leader-election-namespace=%s", message, want)
			}
		})
	}
}

func TestCheckLeaseNamespaceWithoutAList(t *testing.T) {
	t.Setenv("KUBERNETES_SERVICE_HOST", "")
	testapi.RunInBubble(t, "a forbidden list is logged", func(t *testing.T) {
		server := testapi.NewServer()
		server.Reject(testapi.IsForLeases)

		check, logged := startCheck(t, server)

		testapi.CheckError(t, "CheckLeaseNamespace", check.Result(), "")
		if !strings.Contains(logged(), "Not allowed to list Leases") {
			t.Errorf("got the log %q, want a line about the permission", logged())
		}
	})
	testapi.RunInBubble(t, "an outage is waited out", func(t *testing.T) {
		server := testapi.NewServer()
		putLease(t, server, "system")
		var isUp atomic.Bool
		check, logged := startCheck(t, roundtrip.Func(func(r *http.Request) (*http.Response, error) {
			if !isUp.Load() {
				return testapi.Failure(http.StatusServiceUnavailable, metav1.StatusReasonServiceUnavailable)
			}
			return server.RoundTrip(r)
		}))
		testapi.Advance(30 * time.Second)
		isUp.Store(true)
		testapi.Advance(leaseListRetryInterval)

		testapi.CheckError(t, "CheckLeaseNamespace", check.Result(), "refusing to start")
		if got := strings.Count(logged(), "Cannot look for the Lease"); got != 1 {
			t.Errorf("got %d errors in the log, want 1", got)
		}
	})
}
