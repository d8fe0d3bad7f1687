package process

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"log/slog"
	"os"
	"runtime"
	"runtime/debug"
	"strconv"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
)

// Init parses the command line, and applies the settings that affect the whole process. Call it
// once in main, instead of flag.Parse and klog.InitFlags. o must come from [NewOptions] with the
// same flags. Register your own flags before the call.
//
// Init adds these flags, and panics like any FlagSet if one of their names is taken:
//
//   - --logging-format selects text or json, and -v sets klog's verbosity.
//   - --version prints o.Name and o.Version, and exits the process. --help exits too.
//
// If the environment variable MEMORY_LIMIT holds the container's memory limit in bytes, Init sets
// Go's soft memory limit to 75% of that value. GOMEMLIMIT takes precedence.
//
// If a flag or MEMORY_LIMIT is invalid, Init returns an error of one line that names it.
func Init(o *Options, flags *flag.FlagSet) error {
	logFormat := flags.String("logging-format", "text", "log format: text or json")
	verbosity := flags.Int("v", 0, "log verbosity: 2 logs each child object that is applied, and 4 also logs each reconcile")
	printVersion := flags.Bool("version", false, "print the version and exit")

	// By default, a FlagSet would bury an error below the whole usage.
	flags.Init(o.Name, flag.ContinueOnError)
	flags.SetOutput(io.Discard)
	err := flags.Parse(os.Args[1:])
	switch {
	case errors.Is(err, flag.ErrHelp):
		flags.SetOutput(os.Stdout)
		flags.PrintDefaults()
		os.Exit(0)
	case err != nil:
		return err
	case *printVersion:
		fmt.Println(o.Name, o.Version, runtime.Version())
		os.Exit(0)
	case flags.NArg() > 0:
		return fmt.Errorf("%q is not a flag", flags.Arg(0))
	}

	if err := setUpLogging(*logFormat, *verbosity); err != nil {
		return err
	}
	if err := setSoftMemoryLimit(); err != nil {
		return err
	}
	return o.Validate()
}

// setUpLogging configures klog, whose settings are global.
func setUpLogging(format string, verbosity int) error {
	// klog's verbosity can only be set through klog's flags. They are registered in a separate
	// FlagSet, to keep klog's dozen other flags off the command line.
	klogFlags := flag.NewFlagSet("klog", flag.ContinueOnError)
	klog.InitFlags(klogFlags)
	if err := klogFlags.Set("v", strconv.Itoa(verbosity)); err != nil {
		return fmt.Errorf("-v: %w", err)
	}
	switch format {
	case "text":
		// klog writes text by default.
	case "json":
		level := slog.Level(-verbosity) // in slog, a lower level is more verbose
		handler := slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: level})
		klog.SetLoggerWithOptions(logr.FromSlogHandler(handler), klog.ContextualLogger(true))
	default:
		return fmt.Errorf("--logging-format=%s: want text or json", format)
	}
	return nil
}

// softLimitShare is the part of the container's memory limit that the Go runtime aims to stay
// below. The rest is headroom for the binary, and for what is allocated during a garbage
// collection. See https://go.dev/doc/gc-guide#Memory_limit.
const softLimitShare = 0.75

// setSoftMemoryLimit makes the Go runtime collect garbage before the container runs out of memory.
// It reads the container's limit, in bytes, from the environment variable MEMORY_LIMIT. It does
// nothing if that variable is unset, or if the user has set GOMEMLIMIT.
//
// The manifests do not set GOMEMLIMIT, because the downward API cannot provide a percentage of the
// container's limit.
func setSoftMemoryLimit() error {
	value := os.Getenv("MEMORY_LIMIT")
	if value == "" || os.Getenv("GOMEMLIMIT") != "" {
		return nil
	}
	limit, err := strconv.ParseInt(value, 10, 64)
	if err != nil || limit <= 0 {
		return fmt.Errorf("MEMORY_LIMIT=%s: want a number of bytes, such as 536870912", value)
	}
	debug.SetMemoryLimit(int64(softLimitShare * float64(limit)))
	return nil
}

// buildVersion returns the version that the go command has recorded for the main module. In a Git
// repository, that is a tag, or a pseudo-version that ends with the commit. It returns "dev" if no
// version was recorded, as with "go run".
func buildVersion() string {
	if build, ok := debug.ReadBuildInfo(); ok && build.Main.Version != "" && build.Main.Version != "(devel)" {
		return build.Main.Version
	}
	return "dev"
}
