package explain

import (
	"cmp"
	"fmt"
	"iter"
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

// recentUsage adds up the worker time of the last usagePeriod, by namespace and by key. Keys for
// which isShown returns false count only toward the total.
func recentUsage(recent iter.Seq[controller.Outcome], entries []controller.Entry, isShown func(cache.ObjectName) bool) (u workerUsage) {
	byNamespace := map[string]time.Duration{}
	byKey := map[string]time.Duration{}
	u.Period, u.Total = visitWorkerTime(recent, entries, func(key cache.ObjectName, duration time.Duration) {
		if isShown(key) {
			byNamespace[namespaceLabel(key)] += duration
			byKey[key.String()] += duration
		}
	})
	u.Namespaces = largestConsumers(byNamespace, u.Total)
	u.Keys = largestConsumers(byKey, u.Total)
	return u
}

// busiestNamespace returns the namespace that has used the most worker time, and the length of the
// measured period. The consumer is zero if no reconcile ran during the period.
func busiestNamespace(recent iter.Seq[controller.Outcome], entries []controller.Entry) (consumer, time.Duration) {
	byNamespace := map[string]time.Duration{}
	period, total := visitWorkerTime(recent, entries, func(key cache.ObjectName, duration time.Duration) {
		byNamespace[namespaceLabel(key)] += duration
	})
	if total == 0 {
		return consumer{}, period
	}
	return largestConsumers(byNamespace, total)[0], period
}

// meanDuration returns the mean duration of the reconciles that have ended within the given period
// before now. It returns false if there are none.
func meanDuration(recent iter.Seq[controller.Outcome], period time.Duration) (time.Duration, bool) {
	var total time.Duration
	var count int
	for o := range recent {
		if time.Since(o.StartTime.Add(o.Duration)) <= period {
			total += o.Duration
			count++
		}
	}
	return total / time.Duration(max(count, 1)), count > 0
}

func namespaceLabel(key cache.ObjectName) string { return cmp.Or(key.Namespace, "(cluster-scoped)") }

// visitWorkerTime calls visit with the time that each finished or running reconcile took during the
// last usagePeriod. It returns the length of the measured period, and the sum of the times.
//
// The queue keeps a limited number of outcomes. If that history is full, the period starts no
// earlier than the end of the oldest outcome, because earlier reconciles are unknown.
func visitWorkerTime(recent iter.Seq[controller.Outcome], entries []controller.Entry,
	visit func(cache.ObjectName, time.Duration)) (period, total time.Duration) {
	now := time.Now()
	period = usagePeriod
	var outcomes int
	var oldestEnd time.Time
	for o := range recent {
		if outcomes++; outcomes == 1 {
			oldestEnd = o.StartTime.Add(o.Duration)
		}
	}
	if outcomes == controller.HistorySize {
		period = min(period, now.Sub(oldestEnd))
	}

	add := func(key cache.ObjectName, start time.Time, duration time.Duration) {
		beforePeriod := max(now.Sub(start)-period, 0)
		if duration -= beforePeriod; duration > 0 {
			total += duration
			visit(key, duration)
		}
	}
	for o := range recent {
		add(o.Key, o.StartTime, o.Duration)
	}
	for _, e := range entries {
		// Skip a reconcile that has just finished, because it is already among the outcomes.
		if e.State == controller.StateProcessing && e.Last.StartTime.Before(e.Since) {
			add(e.Key, e.Since, now.Sub(e.Since))
		}
	}
	return period, total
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
