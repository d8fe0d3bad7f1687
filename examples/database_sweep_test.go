//go:build long

package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/testing/sweep"
)

// This test follows docs/guides/external-system.md, for a system that makes up IDs and whose reads lag.
func TestSweepDatabase(t *testing.T) {
	t.Parallel()
	scenario := newScenario("--cloud-url=http://127.0.0.1:$PORT2", "--cloud-window=4s", "--installation=sweep", "--namespaces=$NAMESPACE")
	scenario.Actor = serveFakeCloud
	scenario.External = &sweep.External{
		Listen: "127.0.0.1:$PORT2", URL: "http://127.0.0.1:$PORT1", State: "/state",
		Faults: []sweep.ExternalFault{sweep.StaleReads, sweep.Throttling},
	}
	ready := func(generation string) string {
		return object("Database", `status: {conditions: [{type: Ready, status: "True", observedGeneration: `+generation+`}]}`)
	}
	scenario.Steps = []sweep.Step{
		{Apply: object("Database", "spec: {region: eu, size: small}"), Want: ready("1")},
		{Patch: object("Database", "spec: {size: large, passwordVersion: second}"), Want: ready("2")},
		{Delete: object("Database", ""), Gone: object("Database", "")},
	}
	sweep.Test(t, scenario)
}

// serveFakeCloud runs the cloud of one run of a sweep.
func serveFakeCloud(ctx context.Context, config *rest.Config) error {
	type instance struct {
		ID           string `json:"id"`
		UID          string `json:"uid"`
		Size         string `json:"size"`
		PasswordHash string `json:"passwordHash"`
		CanLogIn     bool   `json:"canLogIn"` // with the password in the Secret
	}
	config = rest.CopyConfig(config)
	config.QPS = -1
	secrets, system := kubernetes.NewForConfigOrDie(config).CoreV1().Secrets(sweep.Namespace(ctx)), newFakeCloud(1500*time.Millisecond)
	mux := http.NewServeMux()
	mux.Handle("/", system)
	mux.HandleFunc("GET /state", func(w http.ResponseWriter, r *http.Request) {
		secret, err := secrets.Get(r.Context(), "shop", metav1.GetOptions{})
		system.mu.Lock()
		defer system.mu.Unlock()
		instances := []instance{}
		for _, i := range system.instances {
			password := system.passwords[i.ID]
			canLogIn := err == nil && password != "" && password == string(secret.Data["password"])
			hash := fmt.Sprintf("%x", sha256.Sum256([]byte(password)))
			instances = append(instances, instance{i.ID, string(i.UID), i.Size, hash, canLogIn})
		}
		_ = json.NewEncoder(w).Encode(map[string][]instance{"instances": instances})
	})
	server := &http.Server{Addr: sweep.Expand(ctx, "127.0.0.1:$PORT1"), Handler: mux, ReadHeaderTimeout: time.Minute}
	context.AfterFunc(ctx, func() { _ = server.Close() })
	return server.ListenAndServe()
}
