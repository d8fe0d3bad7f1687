package explain

import (
	"slices"
	"strings"

	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// snapshot is the state of a controller at one moment, without its objects.
type snapshot struct {
	resource string
	cluster  string
	external bool // the keys name something outside Kubernetes, so there is no primary informer

	standby      diagnosis     // zero if this process is the leader
	watches      []watchStatus // of the informers that the controller requires
	otherWatches []watchStatus // of the process's other informers, if they are stale or of another cluster
	entries      map[cache.ObjectName]controller.Entry
}

// watchStatus is the status of one informer.
type watchStatus struct {
	informer.Status
	affects func(namespace string) bool // whether the objects of a namespace need this informer
}

// location returns a suffix such as " in namespace system in cluster west". It leaves out an object's own namespace, and the
// process's own cluster.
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

func (v *controllerView) snapshot() *snapshot {
	s := &snapshot{
		resource: v.name(),
		cluster:  v.cluster(),
		external: v.Resource.Empty(),
		standby:  diagnoseStandby(v.process.leader),
		entries:  map[cache.ObjectName]controller.Entry{},
	}
	for _, i := range v.Informers {
		s.watches = append(s.watches, watchStatus{Status: i.Status(), affects: i.IsNeededFor})
	}
	for _, i := range v.process.monitor.Informers() {
		if slices.Contains(v.Informers, i) {
			continue
		}
		if status := i.Status(); status.Error != "" || status.Cluster != "" {
			s.otherWatches = append(s.otherWatches, watchStatus{Status: status, affects: i.IsNeededFor})
		}
	}
	for _, e := range v.Queue.Entries() {
		s.entries[e.Key] = e
	}
	return s
}

// diagnoseStandby returns the diagnosis of all objects while this process is not the leader, and otherwise zero.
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
