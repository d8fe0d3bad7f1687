package explain

import (
	"cmp"
	"errors"
	"slices"
	"strings"
	"sync"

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
	// Resource is what the keys of Queue name. It is empty if they name something outside Kubernetes.
	Resource schema.GroupVersionResource
	// Cluster is the Factory of the cluster in which those objects are. The default is the Handler's own cluster.
	Cluster *informer.Factory
	// Queue is the controller's work queue.
	Queue *controller.Queue
	// Informers are those without which it reconciles nothing. The first ones of Resource in Cluster have its objects.
	Informers []*informer.Informer
	// ShardLease returns the leader election Lease of a shard, where "" is the default shard. Without it or
	// without leader election, an explanation does not say whether another shard is running.
	ShardLease func(shard string) cache.ObjectName
}

// controllerView is a Controller with the state that is needed to explain its objects.
type controllerView struct {
	Controller
	handler *Handler

	otherCluster sync.Once // sets the three fields below
	kube         kubernetes.Interface
	dynamic      dynamic.Interface
	clientErr    error

	// live has recent results of queryLive, so that the page's list agrees with an explanation. The key is an
	// objectVersion, so a result no longer applies once its object has changed.
	live *lru.Cache
}

type objectVersion struct {
	key     cache.ObjectName
	version string
}

// name returns the resource, or else the name of the controller.
func (v *controllerView) name() string {
	return cmp.Or(v.Resource.GroupResource().String(), v.Queue.Name)
}

func (v *controllerView) cluster() string {
	if v.Cluster == nil {
		return ""
	}
	return v.Cluster.Cluster()
}

// clients returns those for the cluster of the objects.
func (v *controllerView) clients() (kubernetes.Interface, dynamic.Interface, error) {
	if v.cluster() == "" {
		return v.handler.kube, v.handler.dynamic, nil
	}
	v.otherCluster.Do(func() {
		config := v.Cluster.ClientConfig()
		var kubeErr, dynamicErr error
		v.kube, kubeErr = kubernetes.NewForConfig(config)
		v.dynamic, dynamicErr = dynamic.NewForConfig(config)
		v.clientErr = cmp.Or(kubeErr, dynamicErr)
	})
	return v.kube, v.dynamic, v.clientErr
}

// primary returns the first informer of Resource that watches a namespace, or nil.
func (v *controllerView) primary(namespace string) *informer.Informer {
	for _, i := range v.Informers {
		if i.Resource() == v.Resource && i.Cluster() == v.cluster() && (i.Namespace() == "" || i.Namespace() == namespace) {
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
	external bool      // its keys name no objects that it caches
	standby  diagnosis // of all objects, while this process is not the leader
	cluster  string
	watches  []watch
	others   []watch // that the controller does not require, if they are stale or of another cluster
	entries  map[cache.ObjectName]controller.Entry
}

// watch is the status of one informer.
type watch struct {
	informer.Status
	affects func(namespace string) bool
}

// location tells the cache apart from those of an object's own namespace, in the process's own cluster.
func (w watch) location(namespace string) string {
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
		standby:  standby(v.handler.leader),
		entries:  map[cache.ObjectName]controller.Entry{},
	}
	for _, i := range v.Informers {
		s.watches = append(s.watches, watch{Status: i.Status(), affects: i.IsNeededFor})
	}
	for _, i := range v.handler.monitor.Informers() {
		if slices.Contains(v.Informers, i) {
			continue
		}
		if status := i.Status(); status.Error != "" || status.Cluster != "" {
			s.others = append(s.others, watch{Status: status, affects: i.IsNeededFor})
		}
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
