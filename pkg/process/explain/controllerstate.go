package explain

import (
	"cmp"
	"iter"
	"slices"
	"strings"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/process/internal/stall"
)

// controllerState is a copy of the state of a controller's leader election, informers and work
// queue at one point in time. It does not contain the cached objects.
type controllerState struct {
	resource string
	cluster  string
	// external is true if the queue's keys refer to something outside Kubernetes. Such a controller
	// has no primary informer.
	external bool
	pausable bool

	// standby is the diagnosis of every object while this process is not the leader. It is the zero
	// value on the leader.
	standby diagnosis
	// watches describes the informers that the controller requires.
	watches []watchStatus
	// otherWatches describes the other informers in the process. It includes only informers that
	// are stale or that watch another cluster.
	otherWatches []watchStatus
	// neededWatches caches the results of watchesFor.
	neededWatches map[string][]watchStatus
	entries       map[cache.ObjectName]controller.Entry
	options       controller.Options
	// running holds the entries that hold a worker, oldest first.
	running   []controller.Entry
	runningIn map[string][]controller.Entry // the same entries, by namespace
	queued    int                           // the number of keys that wait for a worker
	// meanReconcile returns the mean duration of the latest reconciles, or false if there are none.
	meanReconcile func() (time.Duration, bool)
	// position belongs to the key that was passed to snapshotFor.
	position controller.Position
	recent   iter.Seq[controller.Outcome]
	queue    stall.QueueState
	// needsReconcile is Target.NeedsReconcile, and can be nil.
	needsReconcile func(metav1.Object) (bool, time.Time)
}

// watchStatus holds the status of one informer.
type watchStatus struct {
	informer.Status
	// Error is the message of Status.Err for the web page. It is "" while the cache is syncing.
	Error string
	// NotInstalled is true if the resource is optional and its CRD is missing.
	NotInstalled bool
	// affects reports whether the objects in a namespace depend on this informer.
	affects func(namespace string) bool
}

func newWatchStatus(i *informer.Informer, status informer.Status) watchStatus {
	w := watchStatus{Status: status, NotInstalled: i.CRDNotInstalled(), affects: i.IsNeededFor}
	if w.Err != nil && !w.Syncing {
		w.Error = cmp.Or(w.Err.Error(), "an error without a message")
	}
	return w
}

// location returns a message suffix that says where the informer watches, such as " in namespace
// system in cluster west". It omits the namespace if it equals the given namespace, and omits the
// cluster if it is the local cluster.
func (w watchStatus) location(namespace string) string {
	var location string
	if w.Namespace != "" && w.Namespace != namespace {
		location += " in namespace " + w.Namespace
	}
	if w.Cluster != "" {
		location += " in cluster " + w.Cluster
	}
	return location
}

// snapshot returns a snapshot with which every object can be diagnosed.
func (t *addedTarget) snapshot() *controllerState {
	s := t.newSnapshot(func(i *informer.Informer) (informer.Status, bool) { return i.Status(), true })
	entries := t.Queue.Entries()
	s.entries = make(map[cache.ObjectName]controller.Entry, len(entries))
	for _, e := range entries {
		s.entries[e.Key] = e
	}
	return s
}

// snapshotFor returns a snapshot with which only the object with the given key can be diagnosed.
// Its cost does not depend on the number of other objects.
func (t *addedTarget) snapshotFor(key cache.ObjectName) *controllerState {
	s := t.newSnapshot(func(i *informer.Informer) (informer.Status, bool) {
		if !i.IsNeededFor(key.Namespace) {
			return informer.Status{}, false
		}
		return i.StatusFor(key), true
	})
	entry, position := t.Queue.Lookup(key)
	s.entries = map[cache.ObjectName]controller.Entry{key: entry}
	s.position = position
	return s
}

// newSnapshot returns a snapshot without entries. It includes the informers for which statusOf
// returns true.
func (t *addedTarget) newSnapshot(statusOf func(*informer.Informer) (informer.Status, bool)) *controllerState {
	s := &controllerState{
		resource:       t.name(),
		cluster:        t.cluster(),
		external:       t.Resource.Empty(),
		pausable:       t.Pausable,
		needsReconcile: t.NeedsReconcile,
		standby:        diagnoseStandby(t.process.leader),
	}
	for _, i := range t.Informers {
		if status, isIncluded := statusOf(i); isIncluded {
			s.watches = append(s.watches, newWatchStatus(i, status))
		}
	}
	for _, i := range t.process.monitor.Informers() {
		if t.required.Has(i) {
			continue
		}
		if status, isIncluded := statusOf(i); isIncluded && (status.Err != nil || status.Cluster != "") {
			s.otherWatches = append(s.otherWatches, newWatchStatus(i, status))
		}
	}
	// A process that has just started has not seen the Lease yet.
	isSyncing := slices.ContainsFunc(s.watches, func(w watchStatus) bool { return w.Syncing })
	hasError := slices.ContainsFunc(s.watches, func(w watchStatus) bool { return w.Error != "" })
	if s.standby.Verdict == broken && isSyncing && !hasError {
		s.standby = diagnoseStart(atLeader)
	}
	activity := t.Queue.Activity()
	s.options = t.Queue.Options()
	s.running = activity.Running
	s.runningIn = map[string][]controller.Entry{}
	for _, e := range s.running {
		s.runningIn[e.Key.Namespace] = append(s.runningIn[e.Key.Namespace], e)
	}
	s.queued = t.Queue.Len()
	s.recent = t.Queue.RecentSeq()
	s.meanReconcile = sync.OnceValues(func() (time.Duration, bool) { return meanDuration(s.recent, longWait) })
	s.queue = stall.NewQueueState(time.Now(), s.options, activity, s.recent)
	return s
}

// watchesFor returns the elements of s.watches that the objects in a namespace depend on.
func (s *controllerState) watchesFor(namespace string) []watchStatus {
	needed, isCached := s.neededWatches[namespace]
	if isCached {
		return needed
	}
	for _, w := range s.watches {
		if w.affects(namespace) {
			needed = append(needed, w)
		}
	}
	if s.neededWatches == nil {
		s.neededWatches = map[string][]watchStatus{}
	}
	s.neededWatches[namespace] = needed
	return needed
}

// diagnoseStandby returns a diagnosis that says that this process is not the leader, and names the
// leader if there is one. It returns the zero diagnosis if this process is the leader or does not
// use leader election.
func diagnoseStandby(leader *leaderelection.LeaderElector) diagnosis {
	if leader == nil || leader.IsLeader() {
		return diagnosis{}
	}
	pod, _, _ := strings.Cut(leader.GetLeader(), "_")
	if pod == "" {
		return diagnosis{Verdict: broken, Stage: atLeader, Why: "there is no leader", Do: "Check the log of each replica."}
	}
	return diagnosis{Verdict: unknown, Stage: atLeader, Why: "this process is a standby, and the leader is " + pod,
		Do: "Ask the leader."}
}
