package main

import (
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/steadwatch/steadwatch/pkg/manager"
)

const usage = `Runs a workload on Steadwatch's queue and on client-go's queue, using a fake clock, and compares the results.

  make simulate ARGS="--keys count=1000,takes=5ms --keys count=10,takes=30s,failing,namespace=b --workers 8"

All keys are enqueued at the start, in random order. Each --keys flag adds a group of keys, with these fields:

  count=N            how many keys (required)
  takes=5ms          how long a reconcile takes
  namespace=default  the namespace of the keys
  namespaces=1       spread the keys over this many namespaces
  priority=low       the initial priority of the keys: low (as after a restart), normal (as after a change
                     to a dependency) or high (as for new objects)
  every=DURATION     the RequeueAfter that each successful reconcile returns
  failing            every reconcile fails
  outage=DURATION    reconciles fail for this long from the start
  failure-takes=...  how long a failing reconcile takes (default: the value of takes)
  retry-after=...    the retry delay that a failing reconcile requests with controller.RetryAfter

While the workload runs, simulated users edit other objects in the namespaces of the first group (see --edit-interval).
client-go's queue gets the same number of workers and the same timeout, and runs twice: with its default rate limiter,
and with its own capped one, as the --retry flags set it. --queue-fifo gives Steadwatch's queue client-go's order.
A million reconciles take up to half a minute to simulate.
`

// These limits keep a mistyped value from using up the memory.
const (
	maxKeys     = 1_000_000
	maxWorkers  = 10_000
	maxDuration = 24 * time.Hour
	minTakes    = time.Millisecond
)

// config is the parsed command line.
type config struct {
	groups       []group
	settings     *manager.Options
	duration     time.Duration
	editInterval time.Duration
	editTakes    time.Duration
	seed         uint64
	plotFile     string
}

// parseFlags parses and validates the command line. For -h, it writes the usage to out and returns
// flag.ErrHelp.
func parseFlags(args []string, out io.Writer) (*config, error) {
	c := &config{}
	flags := flag.NewFlagSet("simulate", flag.ContinueOnError)
	var keys []string
	flags.Func("keys", "a group of keys, as `field=value,...`; may be repeated", func(value string) error {
		keys = append(keys, value)
		return nil
	})
	flags.DurationVar(&c.duration, "duration", 30*time.Minute, "how much time to simulate")
	flags.DurationVar(&c.editInterval, "edit-interval", 10*time.Second,
		"simulate one edit by a user per interval, at a random time within the interval; 0 disables edits")
	flags.DurationVar(&c.editTakes, "edit-takes", 5*time.Millisecond, "how long the reconcile of an edit takes")
	flags.Uint64Var(&c.seed, "seed", 1, "random seed for the order of the keys and the times of the edits; retry jitter is not seeded")
	flags.StringVar(&c.plotFile, "plot", "", "also draw the results into this .png or .svg `file`")

	c.settings = addSettingFlags(flags)

	flags.SetOutput(io.Discard) // Parse would print the long usage after each error
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		fmt.Fprint(out, usage+"\n")
		flags.SetOutput(out)
		flags.PrintDefaults()
		return nil, err
	case err != nil:
		return nil, fmt.Errorf("%w; -h lists the flags", err)
	case flags.NArg() > 0:
		return nil, fmt.Errorf("%q is not a flag: separate the fields of --keys with commas, without spaces", flags.Arg(0))
	}

	for _, value := range keys {
		g, err := parseGroup(value)
		if err != nil {
			return nil, fmt.Errorf("--keys %s: %w", value, err)
		}
		c.groups = append(c.groups, g)
	}
	return c, c.validate()
}

// addSettingFlags adds the manager's own flags for the queue, so that what works in a simulation
// can be copied to a Deployment.
func addSettingFlags(flags *flag.FlagSet) *manager.Options {
	managerFlags := new(flag.FlagSet)
	settings := manager.NewOptions("simulate", managerFlags)
	for _, name := range []string{
		"workers", "workers-per-namespace", "reconcile-timeout", "retry-base-delay", "retry-max-delay", "retry-qps", "retry-burst",
		"queue-fifo", "queue-share-high", "queue-share-normal", "queue-share-low", "queue-share-requeue",
	} {
		f := managerFlags.Lookup(name)
		flags.Var(f.Value, name, f.Usage+" (same as the manager's flag)")
	}
	return settings
}

func (c *config) validate() error {
	switch {
	case len(c.groups) == 0:
		return errors.New("--keys: want at least one group, such as --keys count=1000,takes=5ms; -h explains the fields")
	case c.keyCount() > maxKeys:
		return fmt.Errorf("--keys: want at most %d keys in all groups together", maxKeys)
	case c.settings.Workers > maxWorkers:
		return fmt.Errorf("--workers: want at most %d", maxWorkers)
	case c.duration < time.Second || c.duration > maxDuration:
		return fmt.Errorf("--duration=%s: want 1s to %s", c.duration, maxDuration)
	case c.editInterval != 0 && c.editInterval < 100*time.Millisecond:
		return fmt.Errorf("--edit-interval=%s: want at least 100ms, or 0 for no edits", c.editInterval)
	case c.settings.ReconcileTimeout < minTakes:
		return fmt.Errorf("--reconcile-timeout=%s: want at least %s", c.settings.ReconcileTimeout, minTakes)
	case c.editTakes < minTakes:
		return fmt.Errorf("--edit-takes=%s: want at least %s", c.editTakes, minTakes)
	}
	for _, g := range c.groups {
		if g.outage >= c.duration {
			return fmt.Errorf("--keys %s: the outage does not end within --duration=%s: increase --duration", g.flag, c.duration)
		}
	}
	if c.plotFile != "" {
		if !slices.Contains([]string{".png", ".svg"}, filepath.Ext(c.plotFile)) {
			return fmt.Errorf("--plot=%s: want a name that ends in .png or .svg", c.plotFile)
		}
		if _, err := os.Stat(filepath.Dir(c.plotFile)); err != nil {
			return fmt.Errorf("--plot=%s: want a directory that exists: %w", c.plotFile, err)
		}
	}
	return c.settings.Validate()
}

func (c *config) keyCount() (count int) {
	for _, g := range c.groups {
		count += g.count
	}
	return count
}
