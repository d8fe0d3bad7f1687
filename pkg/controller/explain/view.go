package explain

import (
	"errors"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/utils/lru"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Controller describes one controller to a Handler.
type Controller struct {
	// Resource is what the keys of Queue name.
	Resource schema.GroupVersionResource
	// Queue is the controller's work queue.
	Queue *controller.Queue
	// Informers are all that the controller reads, including those of Resource.
	Informers []*informer.Informer
	// ShardLease returns the leader election Lease of a shard, where "" is the default shard. Without it or
	// without leader election, an explanation does not say whether another shard is running.
	ShardLease func(shard string) cache.ObjectName
}

// controllerView is a Controller with the state that is needed to explain its objects.
type controllerView struct {
	Controller
	leader  *leaderelection.LeaderElector // nil without leader election
	kube    kubernetes.Interface
	dynamic dynamic.Interface

	// live has recent results of queryLive, so that the page's list agrees with an explanation. The key is an
	// objectVersion, so a result no longer applies once its object has changed.
	live *lru.Cache
}

type objectVersion struct {
	key     cache.ObjectName
	version string
}

func (v *controllerView) name() string { return v.Resource.GroupResource().String() }

// primary returns the first informer of Resource that watches a namespace, or nil.
func (v *controllerView) primary(namespace string) *informer.Informer {
	for _, i := range v.Informers {
		if i.Resource() == v.Resource && (i.Namespace() == "" || i.Namespace() == namespace) {
			return i
		}
	}
	return nil
}

// objects returns the cached objects, with an *informer.UndecodableError for each that fails to decode.
func (v *controllerView) objects() (all []informer.Object) {
	for _, i := range v.Informers {
		if i == v.primary(i.Namespace()) {
			all = append(all, i.Items()...)
		}
	}
	return all
}

// object returns one of the objects, or nil.
func (v *controllerView) object(key cache.ObjectName) metav1.Object {
	i := v.primary(key.Namespace)
	if i == nil {
		return nil
	}
	item, _, err := i.GetIndexer().GetByKey(key.String())
	if undecodable, ok := errors.AsType[*informer.UndecodableError](err); ok {
		return undecodable
	}
	o, _ := item.(metav1.Object)
	return o
}

// snapshot is the state of a controller at one moment, without its objects.
type snapshot struct {
	resource string
	standby  diagnosis // of all objects, while this process is not the leader
	watches  []watch
	entries  map[cache.ObjectName]controller.Entry
}

// watch is the status of one informer.
type watch struct {
	informer.Status
	affects func(namespace string) bool
}

// location tells the cache apart from those of an object's own namespace.
func (w watch) location(namespace string) string {
	if w.Namespace == "" || w.Namespace == namespace {
		return ""
	}
	return " in namespace " + w.Namespace
}

func (v *controllerView) snapshot() *snapshot {
	s := &snapshot{resource: v.name(), standby: standby(v.leader), entries: map[cache.ObjectName]controller.Entry{}}
	for _, i := range v.Informers {
		s.watches = append(s.watches, watch{Status: i.Status(), affects: i.IsNeededFor})
	}
	for _, e := range v.Queue.Entries() {
		s.entries[e.Key] = e
	}
	return s
}

// standby is the diagnosis of all objects while this process is not the leader.
func standby(leader *leaderelection.LeaderElector) diagnosis {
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
