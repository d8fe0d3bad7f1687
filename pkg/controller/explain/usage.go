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
	"github.com/steadwatch/steadwatch/pkg/controller/status"
)

const (
	usagePeriod  = 5 * time.Minute // how far usage looks back at most
	topConsumers = 5               // how many namespaces and keys it names
)

// workerUsage says who has used the workers lately.
type workerUsage struct {
	Period           time.Duration // that ends now
	Total            time.Duration // of all keys, also those that are not shown
	Namespaces, Keys []consumer    // the largest first
}

type consumer struct {
	Name    string
	Time    time.Duration
	Percent int // of Total
}

// recentUsage adds up the finished and the running reconciles. The queue keeps a limited number of outcomes, so the period
// begins no earlier than the oldest of them ended: what ran before that is not known.
func recentUsage(recent []controller.Outcome, entries []controller.Entry, isShown func(cache.ObjectName) bool) workerUsage {
	now := time.Now()
	u := workerUsage{Period: usagePeriod}
	if len(recent) == controller.HistorySize {
		u.Period = min(u.Period, now.Sub(recent[0].StartTime)-recent[0].Duration)
	}

	byNamespace, byKey := map[string]time.Duration{}, map[string]time.Duration{}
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
		if e.State == controller.Processing && e.Last.StartTime.Before(e.Since) { // or else it is among the outcomes already
			add(e.Key, e.Since, now.Sub(e.Since))
		}
	}
	u.Namespaces, u.Keys = largestConsumers(byNamespace, u.Total), largestConsumers(byKey, u.Total)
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

// String returns a table, or "" if nothing has run.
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

// round keeps milliseconds only below 10 seconds.
func round(d time.Duration) time.Duration {
	if d < 10*time.Second {
		return d.Round(time.Millisecond)
	}
	return d.Round(time.Second)
}
