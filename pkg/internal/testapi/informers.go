package testapi

import (
	"context"
	"fmt"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"
)

// RunInBubble runs a subtest on a fake clock.
func RunInBubble(t *testing.T, name string, test func(*testing.T)) {
	t.Run(name, func(t *testing.T) { synctest.Test(t, test) })
}

// WatchEvent returns one frame of a watch.
func WatchEvent(eventType, object string) string {
	return fmt.Sprintf(`{"type":%q,"object":%s}`+"\n", eventType, object)
}

// LogToTest returns a context whose log is shown only if the test fails, or with -v.
func LogToTest(ctx context.Context, t *testing.T) context.Context {
	return klog.NewContext(ctx, ktesting.NewLogger(t, ktesting.NewConfig(ktesting.Verbosity(0))))
}

// Recorder collects what callbacks have received.
type Recorder struct {
	T *testing.T

	mu    sync.Mutex
	lines []string
}

// Record adds a line. It is safe for concurrent use.
func (r *Recorder) Record(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.lines = append(r.lines, line)
}

// Take returns what was recorded since its last call.
func (r *Recorder) Take() (lines []string) {
	synctest.Wait()
	r.mu.Lock()
	defer r.mu.Unlock()
	lines = r.lines
	r.lines = nil
	return lines
}

// Want fails the test unless Take returns the given lines.
func (r *Recorder) Want(want ...string) {
	r.T.Helper()
	if diff := cmp.Diff(want, r.Take()); diff != "" {
		r.T.Fatalf("callbacks have received (-want +got):\n%s", diff)
	}
}
