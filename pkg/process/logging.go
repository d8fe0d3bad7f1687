package process

import (
	"flag"
	"fmt"
	"log/slog"
	"os"
	"strconv"

	"github.com/go-logr/logr"
	"k8s.io/klog/v2"
)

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
