package explain

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/duration"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

// step is one entry in the explanation of an object. It describes one stage of the controller, such
// as the cache or the queue. It is printed as a row with three columns, for example "✓ cache
// resourceVersion 5".
type step struct{ Mark, Stage, Text string }

// These are the values of step.Mark.
const (
	markPassed  = "✓" // the object has passed this stage
	markCurrent = "•" // the object is at this stage
	markWarning = "?" // a possible problem that does not affect the verdict
)

// These constants limit how many items a single step lists.
const (
	maxOtherCacheLines = 3
	maxHistoryEntries  = 4
	maxDisruptions     = 3
)

// String formats the diagnosis for a terminal. The first line shows the verdict and its cause. The
// steps follow, and the last line shows the advice.
func (d diagnosis) String() string {
	text := fmt.Sprintf("%s: %s\n\n", d.Verdict, d.Why)
	for _, s := range d.Steps {
		text += fmt.Sprintf("%s %-10s  %s\n", s.Mark, s.Stage, strings.ReplaceAll(s.Text, "\n", "\n              "))
	}
	return text + "\n→ " + d.Do + "\n"
}

// explain returns the full diagnosis of the object with the given key, including the Steps that
// describe each stage of the controller. If a query of the API server has failed, the error is
// reported as an additional step. explain reads the cache, for which queryLive has waited.
func (t *addedTarget) explain(key cache.ObjectName, result liveResult) diagnosis {
	live, liveErr := result.diagnosis, result.err
	s := t.snapshotFor(key)
	o := t.object(key)
	switch {
	case o == nil:
	case liveErr != nil && live.Stage == "": // a query that has failed refutes no earlier finding
		live = t.rememberedLive(key, o)
	default:
		t.rememberLive(key, o, live)
	}
	d := s.diagnose(key, o, live).sanitized()

	d.Steps = s.stepsUpTo(d, key, o)
	if d.Stage == atStatus || d.Stage == atPods {
		d.Steps = append(d.Steps, live.Steps...)
	}
	if stale := s.otherStaleCaches(key.Namespace, d.Why); stale != "" {
		d.Steps = append(d.Steps, step{markWarning, "elsewhere", stale})
	}
	if liveErr != nil {
		d.Steps = append(d.Steps, step{markWarning, "API server", status.Sanitize(liveErr.Error())})
	}
	return d
}

// stepsUpTo returns one step (a line of the explanation) for each stage that the object o has
// reached. The stages are leader, watch, cache, queue, worker and status, and the result ends at
// d.Stage. The last step is marked as current unless the object has converged.
func (s *controllerState) stepsUpTo(d diagnosis, key cache.ObjectName, o metav1.Object) []step {
	steps := []step{
		{markPassed, atLeader, cmp.Or(status.Sanitize(s.standby.Why), "this process is the leader")},
		{markPassed, atWatch, s.watchActivity(key.Namespace)},
		{markPassed, atCache, "resourceVersion " + cmp.Or(versionOf(o), "none")},
		{markPassed, atQueue, s.queueStep(key)},
		{markPassed, atWorker, s.describeReconciles(key)},
		{markPassed, atStatus, describeStatus(o)},
	}
	last := slices.IndexFunc(steps, func(s step) bool { return s.Stage == d.Stage })
	// The pods are the reason why the object is not Ready, so include the status step.
	if d.Stage == atPods {
		last = len(steps) - 1
	}
	if d.Verdict != converged {
		steps[last].Mark = markCurrent
	}
	return steps[:last+1]
}

// watchActivity returns a line that says how long ago each watch was last active, such as "webapps
// active 1s ago". It includes only the informers that objects in the given namespace depend on.
// Each watch that lags gets an additional line.
func (s *controllerState) watchActivity(namespace string) string {
	var all []string
	var lags string
	for _, w := range s.watches {
		if w.affects(namespace) {
			resource, _, _ := strings.Cut(w.Resource, ".") // without the group
			activity := " active " + age(w.LastWatchActivity) + " ago"
			if w.NotInstalled {
				activity = " not installed"
			} else if w.Syncing {
				activity = " syncing"
			}
			all = append(all, resource+w.location(namespace)+activity)
			if w.Lag >= time.Second {
				lags += "\n" + resource + w.location(namespace) + " at least " + duration.HumanDuration(w.Lag) + " behind"
			}
		}
	}
	return strings.Join(all, ", ") + lags
}

// otherStaleCaches returns one line for each stale cache in this process that the controller has
// not declared as required. These caches do not affect the verdict, because it is unknown whether a
// reconcile reads them. To avoid repetition, it omits a line that equals the given cause.
func (s *controllerState) otherStaleCaches(namespace, cause string) string {
	var lines []string
	for _, w := range s.otherWatches {
		if w.Err == nil || w.Syncing || !w.affects(namespace) {
			continue
		}
		if line := status.Sanitize(w.describeError(namespace)); line != cause && len(lines) < maxOtherCacheLines {
			lines = append(lines, line)
		}
	}
	return strings.Join(lines, "\n")
}

// describeReconciles describes the most recent reconciles of key, newest first. Each reconcile
// takes two lines: its outcome, and the events that triggered it. If the key is failing, an initial
// line says for how long.
func (s *controllerState) describeReconciles(key cache.ObjectName) string {
	var entries []string
	last := s.entries[key].Last
	if last.ConsecutiveFailures > 0 {
		entries = append(entries, fmt.Sprintf("failing for %s, attempts: %d", age(last.FailingSince), last.ConsecutiveFailures))
	}
	var outcomes []controller.Outcome
	for o := range s.recent {
		if o.Key == key {
			outcomes = append(outcomes, o)
		}
	}
	// The outcomes of other keys have pushed this key out of the queue's limited history.
	if len(outcomes) == 0 && last.Type != "" {
		outcomes = append(outcomes, last)
	}
	for _, o := range slices.Backward(outcomes) {
		if len(entries) < maxHistoryEntries {
			entries = append(entries, status.Sanitize(o.String())+"\n  triggered by: "+status.Sanitize(o.DescribeTriggers()))
		}
	}
	return cmp.Or(strings.Join(entries, "\n"), "no failure, and no recent reconcile")
}

// describeStatus says whether o is Ready and for how long, for example "not Ready for 5m". It
// returns "" if o is nil.
func describeStatus(o metav1.Object) string {
	if o == nil {
		return ""
	}
	ready := readyCondition(status.Conditions(o))
	switch {
	case ready.Type == "":
		return "has no Ready condition"
	case ready.Status == metav1.ConditionTrue:
		return "Ready for " + age(ready.LastTransitionTime.Time)
	case ready.Status == metav1.ConditionFalse:
		return "not Ready for " + age(ready.LastTransitionTime.Time)
	}
	return "readiness unknown for " + age(ready.LastTransitionTime.Time)
}

// age returns the time since t in kubectl's short format, such as "5m".
func age(t time.Time) string { return duration.HumanDuration(time.Since(t)) }
