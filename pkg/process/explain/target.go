package explain

import (
	"cmp"
	"sync"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection"
	"k8s.io/utils/lru"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// Target describes a controller whose objects a [Handler] explains. Pass it to [Handler.Add].
type Target struct {
	// Resource is the primary resource, which the keys in Queue refer to. Leave it empty if the
	// keys refer to something outside Kubernetes.
	Resource schema.GroupVersionResource
	// Factory is the Factory of the cluster that contains the primary objects. If it is nil, the
	// objects are in the cluster of the config that was passed to [NewHandler].
	Factory *shared.Factory
	// Queue is the controller's work queue.
	Queue *controller.Queue
	// Informers lists the informers that the controller needs in order to reconcile. The Handler
	// reads a primary object from the first informer that matches Resource, Factory and the
	// object's namespace.
	Informers []*informer.Informer
	// ShardLease returns the namespace and name of a shard's leader election Lease. The shard "" is
	// the default shard. The Handler reads the Lease to report whether another shard is running. It
	// skips this check if ShardLease is nil or if the process does not use leader election.
	ShardLease func(shard string) cache.ObjectName
	// Pausable is true if the controller skips paused objects. See runner.Controller.Pausable.
	Pausable bool
	// NeedsReconcile reports whether the current spec of an object has yet to be reconciled, and
	// since when that has been true or false. A Runner sets it. If it is nil, an object counts as
	// converged only if its status has the current observed generation.
	NeedsReconcile func(metav1.Object) (_ bool, since time.Time)
}

// process holds the leader elector, the informer monitor and the clients that all controllers of a
// Handler share.
type process struct {
	leader  *leaderelection.LeaderElector // nil without leader election
	monitor *informer.Monitor
	clients clients // the clients for the local cluster
}

// clients holds the typed client and the dynamic client for one cluster.
type clients struct {
	kube    kubernetes.Interface
	dynamic dynamic.Interface
}

func newClients(config *rest.Config) (clients, error) {
	kube, err := kubernetes.NewForConfig(config)
	if err != nil {
		return clients{}, err
	}
	dynamicClient, err := dynamic.NewForConfig(config)
	if err != nil {
		return clients{}, err
	}
	return clients{kube: kube, dynamic: dynamicClient}, nil
}

// maxLiveResults is the maximum number of queryLive results that are cached for each controller.
const maxLiveResults = 1000

// addedTarget wraps a Target with the clients and cached query results that the Handler
// needs to explain the controller's objects.
type addedTarget struct {
	Target
	process  process
	required sets.Set[*informer.Informer] // the elements of Target.Informers

	// objectClients returns the clients for the cluster that contains the primary objects. The
	// clients for another cluster are created on first use.
	objectClients func() (clients, error)

	// liveResults caches recent results of queryLive, so that the web page's object list shows the
	// same verdict as /debug/explain. The cache key is an objectVersion, so a result is no longer
	// used after its object changes.
	liveResults *lru.Cache
}

func newAddedTarget(c Target, p process) *addedTarget {
	t := &addedTarget{Target: c, process: p, required: sets.New(c.Informers...), liveResults: lru.New(maxLiveResults)}
	t.objectClients = sync.OnceValues(func() (clients, error) {
		if t.cluster() == "" {
			return p.clients, nil
		}
		return newClients(c.Factory.ClientConfig())
	})
	return t
}

type objectVersion struct {
	key     cache.ObjectName
	version string
}

// rememberLive caches live, which is a result of queryLive, for the current resourceVersion of o.
func (t *addedTarget) rememberLive(key cache.ObjectName, o metav1.Object, live diagnosis) {
	version := objectVersion{key, o.GetResourceVersion()}
	// Healthy objects must not push the findings for other objects out of the cache. A recent
	// restart of a pod is a finding that has only advice.
	if live.Stage == "" && live.Do == "" {
		t.liveResults.Remove(version)
		return
	}
	// The web page's object list does not show steps.
	live.Steps = nil
	// Sanitizing also limits the size of the cached result.
	t.liveResults.Add(version, live.sanitized())
}

// rememberedLive returns the cached result of the last API server query (see queryLive) for o. It
// returns the zero diagnosis if no result is cached for the current resourceVersion of o.
func (t *addedTarget) rememberedLive(key cache.ObjectName, o metav1.Object) diagnosis {
	if live, found := t.liveResults.Get(objectVersion{key, o.GetResourceVersion()}); found {
		return live.(diagnosis)
	}
	return diagnosis{}
}

// name returns the controller's resource and group, such as "deployments.apps". If the controller
// has no resource, it returns the name of the controller's queue.
func (t *addedTarget) name() string {
	return cmp.Or(t.Resource.GroupResource().String(), t.Queue.Name())
}

// cluster returns the name of the cluster that contains the controller's objects, or "" for the
// local cluster.
func (t *addedTarget) cluster() string {
	if t.Factory == nil {
		return ""
	}
	return t.Factory.Cluster()
}

// primaryInformer returns the informer that caches the controller's primary objects in the given
// namespace, or nil if there is none. If several informers match, it returns the first.
func (t *addedTarget) primaryInformer(namespace string) *informer.Informer {
	for _, i := range t.Informers {
		if t.isPrimary(i) && (i.Namespace() == "" || i.Namespace() == namespace) {
			return i
		}
	}
	return nil
}

func (t *addedTarget) isPrimary(i *informer.Informer) bool {
	return i.Resource() == t.Resource && i.Cluster() == t.cluster()
}

// primaryInformers returns the informers that cache the controller's primary objects, one for each
// watched namespace.
func (t *addedTarget) primaryInformers() (primary []*informer.Informer) {
	watched := sets.New[string]()
	for _, i := range t.Informers {
		if t.isPrimary(i) && !watched.HasAny(metav1.NamespaceAll, i.Namespace()) {
			watched.Insert(i.Namespace())
			primary = append(primary, i)
		}
	}
	return primary
}

// objects returns all of the controller's primary objects from the cache. An object that cannot be
// decoded is represented by an *informer.UndecodableError.
func (t *addedTarget) objects() (all []informer.Object) {
	for _, i := range t.primaryInformers() {
		all = append(all, i.Items()...)
	}
	return all
}

// object returns the cached primary object with the given key, or nil if it is not cached. An
// object that cannot be decoded is represented by an *informer.UndecodableError.
func (t *addedTarget) object(key cache.ObjectName) metav1.Object {
	i := t.primaryInformer(key.Namespace)
	if i == nil {
		return nil
	}
	// Do not use the indexer, which blocks while an index function hangs.
	return i.Item(key)
}
