// Package footest contains the test logic for the example in examples/migrate.
package footest

import (
	"context"
	"fmt"
	"regexp"
	"sync"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"example.com/platform/generated/clientset/versioned"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// CheckOutput tests that the controller started by run prints every change to a Foo. The test's API
// server holds a Foo that cannot be decoded, which would prevent a client-go informer from syncing.
// run must return nil when its context is canceled.
func CheckOutput(t *testing.T, run func(context.Context, *rest.Config, func(string, ...any)) error) {
	ctx := t.Context()
	cp := controlplane.ForTest(t, controlplane.Config{})
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	store := func(name, replicas string) { // writes directly to etcd to bypass validation
		_, err := cp.EtcdPut(ctx, "/registry/example.com/foos/default/"+name, fmt.Appendf(nil, `{
			"apiVersion": "example.com/v1", "kind": "Foo",
			"metadata": {"namespace": "default", "name": %[1]q, "uid": %[1]q},
			"spec": {"deploymentName": "web", "replicas": %s}}`, name, replicas))
		must(err)
	}
	must(cp.ApplyFile(ctx, "../manifests/crd/example.com_foos.yaml"))
	store("bad", `"many"`)
	store("good", "1")

	var out output
	result := make(chan error)
	go func() { result <- run(ctx, cp.Config(), out.printf) }()
	t.Cleanup(func() { must(<-result) })

	out.waitFor(t, "default/good wants 1 replicas")
	out.waitFor(t, "default/bad is requeued: .*many")
	store("bad", "2")
	out.waitFor(t, "default/bad wants 2 replicas")
	must(versioned.NewForConfigOrDie(cp.Config()).ExampleV1().Foos("default").Delete(ctx, "good", metav1.DeleteOptions{}))
	out.waitFor(t, "default/good is deleted")
}

type output struct {
	mu   sync.Mutex
	text string
}

func (o *output) printf(format string, args ...any) {
	o.mu.Lock()
	defer o.mu.Unlock()
	o.text += fmt.Sprintf(format, args...) + "\n"
}

func (o *output) waitFor(t *testing.T, pattern string) {
	t.Helper()
	poll.Eventually(t, "a line of output", func() error {
		o.mu.Lock()
		defer o.mu.Unlock()
		if !regexp.MustCompile(pattern).MatchString(o.text) {
			return fmt.Errorf("got %q, want a match of %q", o.text, pattern)
		}
		return nil
	})
}
