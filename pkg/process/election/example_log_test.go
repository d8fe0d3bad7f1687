package election_test

import (
	"strings"
	"testing"

	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// docs/guides/embed.md quotes the example.
func TestInformersOfTheExampleUseTheLoggerOfTheContext(t *testing.T) {
	logger := ktesting.NewLogger(ktesting.NopTL{}, ktesting.NewConfig(ktesting.BufferLogs(true), ktesting.Verbosity(3)))

	err := run(klog.NewContext(t.Context(), logger), testapi.Config(testapi.NewServer()))

	testapi.CheckError(t, "run", err, "there is no ConfigMap")
	if got := logger.GetSink().(ktesting.Underlier).GetBuffer().String(); !strings.Contains(got, `resource="configmaps"`) {
		t.Errorf("got the log %q, want a line of the informer", got)
	}
}
