package process

import (
	"flag"
	"os"
	"testing"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestMain(m *testing.M) {
	testapi.DisableErrorBackoff()
	os.Exit(m.Run())
}

// parseOptions returns the options of a process named test.
func parseOptions(t *testing.T, args ...string) *Options {
	t.Helper()
	flags := flag.NewFlagSet("test", flag.ContinueOnError)
	o := NewOptions("test", flags)
	if err := flags.Parse(args); err != nil {
		t.Fatal(err)
	}
	return o
}
