package testapi

import (
	"context"
	"errors"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"
	utilruntime "k8s.io/apimachinery/pkg/util/runtime"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"
)

// DisableErrorBackoff keeps only the error handler of client-go that logs. The other handler sleeps
// until 1 ms after the previous error, and with a fake clock that time can be years away. Call it
// in TestMain.
func DisableErrorBackoff() { utilruntime.ErrorHandlers = utilruntime.ErrorHandlers[:1] }

// Advance advances the fake clock, and then waits until all other goroutines are blocked.
func Advance(d time.Duration) {
	time.Sleep(d)
	synctest.Wait()
}

// CheckError checks that err contains want, or is nil if want is empty.
func CheckError(t *testing.T, what string, err error, want string) {
	t.Helper()
	if want == "" && err != nil {
		t.Errorf("%s: got the error %q, want none", what, err)
	}
	if want != "" && (err == nil || !strings.Contains(err.Error(), want)) {
		t.Errorf("%s: got the error %v, want one with %q", what, err, want)
	}
}

// WithLog returns a context with a logger, and a function that returns what has been logged so far.
func WithLog(ctx context.Context) (_ context.Context, logged func() string) {
	logger := ktesting.NewLogger(ktesting.NopTL{}, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(0)))
	return klog.NewContext(ctx, logger), logger.GetSink().(ktesting.Underlier).GetBuffer().String
}

// ErrRunning is the result of a Process that has not returned.
var ErrRunning = errors.New("has not returned")

// Process is the main function of a process that runs in the background.
type Process struct {
	Cancel context.CancelFunc // cancels the context of the function
	Done   chan struct{}      // closed when the function has returned
	err    error
}

// Start calls run in the background, and gives it a second to get to work. The test waits for run
// at its end, so ctx must be derived from t.Context.
func Start(ctx context.Context, t *testing.T, run func(context.Context) error) *Process {
	p := &Process{Done: make(chan struct{})}
	ctx, p.Cancel = context.WithCancel(ctx)
	go func() {
		defer close(p.Done)
		p.err = run(ctx)
	}()
	t.Cleanup(func() { <-p.Done })
	Advance(time.Second)
	return p
}

// Result returns what the function has returned, or ErrRunning.
func (p *Process) Result() error {
	synctest.Wait()
	select {
	case <-p.Done:
		return p.err
	default:
		return ErrRunning
	}
}

// Endpoints checks the responses of a handler that serves probes, metrics or debug endpoints.
type Endpoints struct {
	T       *testing.T
	Handler http.Handler
}

// Get calls the handler with a request for localhost.
func (e Endpoints) Get(path string) *httptest.ResponseRecorder {
	response := httptest.NewRecorder()
	e.Handler.ServeHTTP(response, httptest.NewRequest(http.MethodGet, "http://localhost"+path, nil))
	return response
}

// CheckBody checks whether the response for path contains text.
func (e Endpoints) CheckBody(path, text string, want bool) {
	e.T.Helper()
	if body := e.Get(path).Body.String(); strings.Contains(body, text) != want {
		e.T.Errorf("%s: got %q, want that it contains %q to be %t", path, body, text, want)
	}
}

// CheckProbe checks that a probe fails because of the named check. If the name is empty, the probe
// must pass.
func (e Endpoints) CheckProbe(when, path, wantFailing string) {
	e.T.Helper()
	response := e.Get(path)
	wantCode := http.StatusOK
	wantText := "ok"
	if wantFailing != "" {
		wantCode = http.StatusServiceUnavailable
		wantText = "[-]" + wantFailing + " failed"
	}
	if response.Code != wantCode || !strings.Contains(response.Body.String(), wantText) {
		e.T.Errorf("%s: %s responds with %d and %q, want %d and %q", when, path, response.Code, response.Body, wantCode, wantText)
	}
}

// CheckMetrics compares some series of /metrics. A value of "" means that the series is absent.
func (e Endpoints) CheckMetrics(when string, want map[string]string) {
	e.T.Helper()
	response := e.Get("/metrics")
	if response.Code != http.StatusOK {
		e.T.Fatalf("%s: /metrics responds with %d and %q, want 200", when, response.Code, response.Body)
	}
	got := map[string]string{}
	for series := range want {
		_, after, _ := strings.Cut(response.Body.String(), "\n"+series+" ")
		got[series], _, _ = strings.Cut(after, "\n")
	}
	if diff := cmp.Diff(want, got); diff != "" {
		e.T.Errorf("%s: metrics (-want +got):\n%s", when, diff)
	}
}
