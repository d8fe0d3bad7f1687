package website

import (
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/acme/shop/pkg/generated/clientset/versioned/fake"
)

// TestTutorial copies this test into the project. Another finalizer can outlast ours, and each later event then calls finalize.
func TestCleanupEndsWithOurFinalizer(t *testing.T) {
	c := &Controller{Custom: fake.NewSimpleClientset()}
	for finalizer, want := range map[string]int32{cleanupFinalizer: 1, "example.com/other": 0} {
		cleanups.Store(0)

		err := c.finalize(t.Context(), &metav1.ObjectMeta{Namespace: "default", Name: "a", Finalizers: []string{finalizer}})

		if got := cleanups.Load(); err != nil || got != want {
			t.Errorf("with the finalizer %s: got %d cleanups and the error %v, want %d", finalizer, got, err, want)
		}
	}
}
