package explain

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

const (
	usagePeriod  = 5 * time.Minute // the longest period that a workerUsage covers
	topConsumers = 5               // how many namespaces and keys a workerUsage lists
)

// workerUsage reports which namespaces and keys recently used the most time on a controller's
// workers.
type workerUsage struct {
	Period           time.Duration // the length of the measured period, which ends now
	Total            time.Duration // the worker time of all keys, including unlisted keys
	Namespaces, Keys []consumer    // sorted by time, largest first
}

// consumer holds the worker time that one namespace or one key used.
type consumer struct {
	Name    string
	Time    time.Duration
	Percent int // Time as a percentage of workerUsage.Total
}

// recentUsage adds up the time that finished and running reconciles took during the last
// usagePeriod, by namespace and by key. Keys for which isShown returns false count only toward the
// total.
//
// The queue keeps a limited number of outcomes. If that history is full, the period starts no
// earlier than the end of the oldest outcome, because earlier reconciles are unknown.
func recentUsage(recent []controller.Outcome, entries []controller.Entry, isShown func(cache.ObjectName) bool) workerUsage {
	now := time.Now()
	u := workerUsage{Period: usagePeriod}
	if len(recent) == controller.HistorySize {
		u.Period = min(u.Period, now.Sub(recent[0].StartTime)-recent[0].Duration)
	}

	byNamespace := map[string]time.Duration{}
	byKey := map[string]time.Duration{}
	add := func(key cache.ObjectName, start time.Time, duration time.Duration) {
		beforePeriod := max(now.Sub(start)-u.Period, 0)
		duration -= beforePeriod
		if duration <= 0 {
			return
		}
		u.Total += duration
		if isShown(key) {
			byNamespace[cmp.Or(key.Namespace, "(cluster-scoped)")] += duration
			byKey[key.String()] += duration
		}
	}
	for _, o := range recent {
		add(o.Key, o.StartTime, o.Duration)
	}
	for _, e := range entries {
		// Skip a reconcile that has just finished, because it is already among the outcomes.
		if e.State == controller.StateProcessing && e.Last.StartTime.Before(e.Since) {
			add(e.Key, e.Since, now.Sub(e.Since))
		}
	}
	u.Namespaces = largestConsumers(byNamespace, u.Total)
	u.Keys = largestConsumers(byKey, u.Total)
	return u
}

func largestConsumers(times map[string]time.Duration, total time.Duration) (consumers []consumer) {
	for name, t := range times {
		consumers = append(consumers, consumer{Name: name, Time: t, Percent: int(math.Round(100 * t.Seconds() / total.Seconds()))})
	}
	slices.SortFunc(consumers, func(a, b consumer) int { return cmp.Or(cmp.Compare(b.Time, a.Time), cmp.Compare(a.Name, b.Name)) })
	consumers = consumers[:min(len(consumers), topConsumers)]
	for n := range consumers {
		consumers[n].Name = status.Sanitize(consumers[n].Name)
	}
	return consumers
}

// String formats the worker time as a table. It returns "" if no reconcile ran during the period.
func (u workerUsage) String() string {
	if u.Total == 0 {
		return ""
	}
	var text strings.Builder
	fmt.Fprintf(&text, "Worker time in the last %s: %s\n", round(u.Period), round(u.Total))
	table := tabwriter.NewWriter(&text, 0, 0, 2, ' ', 0)
	for _, c := range u.Namespaces {
		fmt.Fprintf(table, "namespace\t%s\t%3d%%\t%s\n", c.Name, c.Percent, round(c.Time))
	}
	for _, c := range u.Keys {
		fmt.Fprintf(table, "key\t%s\t%3d%%\t%s\n", c.Name, c.Percent, round(c.Time))
	}
	_ = table.Flush() // a strings.Builder never fails
	return text.String()
}

// round rounds d for display: to milliseconds if d is less than 10 seconds, and to seconds
// otherwise.
func round(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(time.Second)
}
