package main

import (
	"net"
	"os"
	"strings"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
)

func TestMain(m *testing.M) {
	serveWebhookIfRequested()
	m.Run()
}

func TestOneWebhookRunsUntilDown(t *testing.T) {
	t.Chdir(t.TempDir())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must(os.Mkdir(dir, 0o700))
	must(os.WriteFile(dir+"/steadwatch-controlplane", nil, 0o600)) // lets Down remove the directory
	defer func() { must(controlplane.Down(dir)) }()
	const manifests = `# a header
---
kind: CustomResourceDefinition
spec: {conversion: {webhook: {clientConfig: {service: {path: /moves/a}}}}}
---
kind: Service`

	var first, second strings.Builder
	must(redirectConversion(strings.NewReader(manifests), &first))
	must(redirectConversion(strings.NewReader(manifests), &second))

	address, _, err := findWebhook()
	must(err)
	got := first.String()
	if got != second.String() || !strings.Contains(got, "url: https://"+address+"/moves/a") || !strings.Contains(got, "kind: Service") {
		t.Errorf("got %q and %q, want both objects twice, with the address %s", got, &second, address)
	}
	must(controlplane.Down(dir))
	if connection, err := net.Dial("tcp", address); err == nil {
		connection.Close()
		t.Error("got a connection after Down, want none")
	}
}
