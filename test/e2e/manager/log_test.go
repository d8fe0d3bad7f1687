package manager

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// A log store such as Elasticsearch rejects a line in which a key has another type than before.
func TestEachKeyOfTheJSONLogHasOneType(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	proxy := f.StartProxy(f.ControlPlane.Config())
	// After a 5xx response, the canary would close the connection that the leader's other writes use.
	proxy.Add(faultproxy.Rule{Method: http.MethodPut, URL: "-canary", Status: http.StatusForbidden})
	flags := []string{"--logging-format=json", "-v=4", "--watch-canary-interval=1s", e2e.LongLeaseFlag}
	leader := f.RunBinary(f.KubeconfigOf(proxy.Config()), flags...)
	f.CreateApp()
	f.WaitForCondition("Ready", "False RollingOut")
	f.CorruptApp("1")
	f.WaitForEvent("Undecodable")
	standby := f.RunBinary(f.ControlPlane.KubeconfigFile(), append(flags, "--namespaces=default")...)
	poll.Eventually(t, "the log", func() error {
		return e2e.Contains(leader.Log()+standby.Log(), "Applied child", "Cannot write the canary Lease", "Sharing a Lease")
	})
	f.Must(errors.Join(standby.Terminate(), leader.Terminate()))

	types := map[string]string{}
	for line := range strings.Lines(leader.Log() + standby.Log()) {
		var entry map[string]any
		f.Check("the line "+line, json.Unmarshal([]byte(line), &entry))
		for key, value := range entry {
			if value == nil {
				continue
			}
			got := fmt.Sprintf("%T", value)
			if want, found := types[key]; found && got != want {
				t.Errorf("got the type %s for the key %q, want %s as before: %s", got, key, want, line)
			}
			types[key] = got
		}
	}
}
