package manager

import (
	"flag"

	"github.com/steadwatch/steadwatch/pkg/process"
)

// Options configures a Manager. Only Name is required. See [process.Options] for the fields.
//
// If your program only runs a Manager, create the Options with NewOptions. It also binds the
// command-line flags, and enables the HTTP endpoints and signal handling.
type Options = process.Options

// NewOptions returns Options with default values, and registers command-line flags for them in
// flags. See [process.NewOptions]. Call [InitProcess] next, to parse the flags.
func NewOptions(name string, flags *flag.FlagSet) *Options { return process.NewOptions(name, flags) }

// InitProcess parses the command line, and sets up the log and the memory limit. Call it once in
// main, instead of flag.Parse and klog.InitFlags. See [process.Init].
func InitProcess(o *Options, flags *flag.FlagSet) error { return process.Init(o, flags) }
