//go:build long

package manager

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"k8s.io/client-go/rest"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestExplainNamesAHungCredentialPlugin(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	// The plugin hangs while this file exists. Its token has already expired, so it runs for each request.
	hang := filepath.Join(t.TempDir(), "hang")
	const apiVersion = "client.authentication.k8s.io/v1"
	o := f.ManagerOptions()
	// The open watch needs no credential, and would otherwise keep working for up to an hour.
	o.WatchIdleTimeout = 10 * time.Second
	credential := fmt.Sprintf(`{"apiVersion": %q, "kind": "ExecCredential",
		"status": {"token": %q, "expirationTimestamp": "2000-01-01T00:00:00Z"}}`, apiVersion, o.Config.BearerToken)
	o.Config = rest.AnonymousClientConfig(o.Config)
	o.Config.ExecProvider = &clientcmdapi.ExecConfig{
		APIVersion: apiVersion, InteractiveMode: clientcmdapi.NeverExecInteractiveMode,
		Command: "sh", Args: []string{"-c", `while [ -e "$0" ]; do sleep 1; done; echo "$1"`, hang, credential},
	}
	url := runMiswired(f, o, func(apps *shared.Informer[*v1alpha1.WebApp], queue *controller.Queue) {
		apps.AddEventHandler(queue.EnqueueSelf())
	})

	f.Must(os.WriteFile(hang, nil, 0o600))
	defer os.Remove(hang)

	poll.EventuallyWithin(t, 10*time.Minute, "the explanation", func() error {
		return e2e.Contains(e2e.HTTPGet(url), "broken: ", "a credential plugin")
	})
}
