package explain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/util/resourceversion"
	"k8s.io/apimachinery/pkg/util/wait"
	"k8s.io/client-go/kubernetes"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/tools/leaderelection/resourcelock"

	"github.com/steadwatch/steadwatch/pkg/apis"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
)

const (
	// liveTimeout limits the duration of one request to the API server, and the total duration of
	// queryLive for a request about one object.
	liveTimeout = 5 * time.Second
	// catchUpTimeout is how long to wait for the cache to catch up with the API server.
	catchUpTimeout = 2 * time.Second
	// catchUpInterval is how often the cache is compared with the API server's response meanwhile.
	catchUpInterval = 50 * time.Millisecond
)

// liveResult is what queryLive has found out about one object.
type liveResult struct {
	diagnosis // the zero value if there is no finding
	err       error
}

// subject is an object that a request asks about. The other fields say what the client has just
// read from the API server, and are optional. The kubectl plugin depends on the JSON form.
type subject struct {
	cache.ObjectName
	ResourceVersion string
	HasSelector     bool // whether status.selector is a string that is not empty
}

// isCachedAs reports whether the cached object o can take the place of a read. A cache can leave
// out the selector.
func (s subject) isCachedAs(o metav1.Object) bool {
	return s.ResourceVersion != "" && s.ResourceVersion == versionOf(o) && s.HasSelector == (statusfield.Selector(o) != "")
}

// queryLive asks the API server about objects of one namespace, to find problems that the cache
// cannot show. It checks whether the informer's selectors exclude an object, whether the cache
// missed a change, and whether an object's pods have problems. subjects must not be empty.
func (r *apiReader) queryLive(ctx context.Context, subjects []subject) map[cache.ObjectName]liveResult {
	namespace := subjects[0].Namespace
	results := map[cache.ObjectName]liveResult{}
	if r.primaryInformer(namespace) == nil {
		return results
	}
	objects := map[cache.ObjectName]liveObject{}
	var unconfirmed []cache.ObjectName
	for _, s := range subjects {
		if o := r.object(s.ObjectName); s.isCachedAs(o) {
			objects[s.ObjectName] = newLiveObject(o)
		} else {
			unconfirmed = append(unconfirmed, s.ObjectName)
		}
	}
	if len(unconfirmed) > 0 {
		var read map[cache.ObjectName]liveObject
		read, results = r.checkCache(ctx, unconfirmed, listedPerSubject*len(subjects))
		maps.Copy(objects, read)
	}
	maps.DeleteFunc(objects, func(key cache.ObjectName, live liveObject) bool {
		return results[key].Verdict != "" || live.podSelector == ""
	})
	// The cache is current for these objects. That refutes an earlier finding about the cache, even
	// if the query of their pods fails.
	for key := range objects {
		if o := r.object(key); o != nil && r.rememberedLive(key, o).Stage == atCache {
			r.rememberLive(key, o, diagnosis{})
		}
	}
	maps.Copy(results, r.queryPods(ctx, namespace, objects))
	return results
}

// checkCache reads objects of one namespace, and compares them with the cache. It returns the
// objects that exist, and the findings. maxListed is passed to readObjects.
func (r *apiReader) checkCache(ctx context.Context, keys []cache.ObjectName,
	maxListed int) (map[cache.ObjectName]liveObject, map[cache.ObjectName]liveResult) {
	results := map[cache.ObjectName]liveResult{}
	primary := r.primaryInformer(keys[0].Namespace)
	cachedBefore := map[cache.ObjectName]string{}
	for _, key := range keys {
		cachedBefore[key] = versionOf(r.object(key))
	}
	objects, err := r.readObjects(ctx, keys, maxListed)
	if err != nil {
		for _, key := range keys {
			results[key] = liveResult{err: r.describeGetError(err)}
		}
		return nil, results
	}

	hasCaughtUp := func(key cache.ObjectName) bool {
		return isCurrent(cachedBefore[key], versionOf(r.object(key)), objects[key].version)
	}
	var selected []cache.ObjectName
	for _, key := range keys {
		if live, exists := objects[key]; exists {
			results[key] = r.compare(ctx, key, live, cachedBefore[key])
		}
		if results[key].Verdict == "" {
			selected = append(selected, key)
		}
	}
	if behind := r.awaitCache(ctx, primary, selected, hasCaughtUp); len(behind) > 0 && !errors.Is(ctx.Err(), context.Canceled) {
		d := diagnoseMissedChange(primary)
		for _, key := range behind {
			results[key] = liveResult{diagnosis: d}
		}
	}
	return objects, results
}

// compare reports an object that the informer's selectors exclude, or whose cached version was
// ahead of the API server. Otherwise, it returns the zero value.
func (r *apiReader) compare(ctx context.Context, key cache.ObjectName, live liveObject, cachedBefore string) liveResult {
	primary := r.primaryInformer(key.Namespace)
	options := primary.ListOptions()
	unmatched := unmatchedLabels(options.LabelSelector, live.labels)
	if slices.Contains(unmatched, apis.ShardLabel) {
		d, err := r.queryShard(ctx, live.labels)
		return liveResult{d, err}
	}
	// Field selectors and shard selectors are not evaluated here. If such a selector is set and the
	// object is not cached, assume that the selector excludes the object.
	hasOtherSelector := options.FieldSelector != "" || options.ShardSelector != ""
	if len(unmatched) > 0 || (hasOtherSelector && r.object(key) == nil) {
		return liveResult{diagnosis: diagnosis{Verdict: unknown, Stage: atCache,
			Why: "the object exists, but does not match this controller's selectors",
			Do: fmt.Sprintf("Compare the object with the label selector %q and the field selector %q.",
				options.LabelSelector, options.FieldSelector)}}
	}
	// A cache can overtake a response. It cannot have been ahead before the request was sent.
	if isNewer(cachedBefore, live.version) {
		primary.CheckConsistency()
		return liveResult{diagnosis: diagnosis{Verdict: broken, Stage: atCache,
			Why: "the cache is stale: it has a version that the API server no longer has",
			Do:  "If etcd was restored, restart the API servers, and then this controller."}}
	}
	return liveResult{}
}

// describeGetError makes the error of a GET request for an object easier to understand. It replaces
// a timeout with a warning that the explanation might be out of date. If the object is in another
// cluster, it adds the name of that cluster.
func (t *addedTarget) describeGetError(err error) error {
	if errors.Is(err, context.DeadlineExceeded) {
		err = fmt.Errorf("no response within %s, so this explanation may be out of date", liveTimeout)
	}
	if t.cluster() != "" {
		return fmt.Errorf("cluster %s: %w", t.cluster(), err)
	}
	return err
}

// unmatchedLabels returns the label keys for which set does not satisfy the label selector. The
// result is empty if set matches the selector.
func unmatchedLabels(selector string, set labels.Set) (keys []string) {
	requirements, _ := labels.ParseToRequirements(selector) // already validated by the informer
	for _, r := range requirements {
		if !r.Matches(set) {
			keys = append(keys, r.Key())
		}
	}
	return keys
}

// queryShard diagnoses an object that belongs to a different shard than this process. If possible,
// it reads that shard's leader election Lease to find out whether the shard is running. If reading
// the Lease fails, queryShard returns a less specific diagnosis together with the error.
func (r *apiReader) queryShard(ctx context.Context, objectLabels labels.Set) (diagnosis, error) {
	shard, isLabeled := objectLabels[apis.ShardLabel]
	if isLabeled && shard == "" {
		return diagnosis{Verdict: blocked, Stage: atCache,
			Why: "no shard selects the object, because the label " + apis.ShardLabel + " is empty",
			Do:  "Remove that label, or set it to the name of a shard."}, nil
	}
	d := diagnosis{Verdict: unknown, Stage: atCache, Why: "it belongs to the default shard",
		Do: "Ask the leader of that shard. If there is none, start the shard or change the label " + apis.ShardLabel + "."}
	if isLabeled {
		d.Why = fmt.Sprintf("it belongs to shard %q", shard)
	}
	if r.ShardLease == nil || r.process.leader == nil {
		return d, nil
	}

	holder, err := r.readHolder(ctx, shard)
	if err != nil {
		return d, err
	}
	if holder != "" {
		d.Why += ", whose leader is " + holder
		d.Do = "Ask the leader of that shard."
		return d, nil
	}
	d.Verdict = blocked
	d.Why += ", which is not running"
	d.Do = "Start that shard, or change the label " + apis.ShardLabel + "."
	return d, nil
}

// queryHolder reads a Lease from the API server and returns the identity of its holder. It returns
// "" if the Lease does not exist, was released or has expired.
func queryHolder(ctx context.Context, kube kubernetes.Interface, key cache.ObjectName) (string, error) {
	lease, err := kube.CoordinationV1().Leases(key.Namespace).Get(ctx, key.Name, metav1.GetOptions{})
	if apierrors.IsNotFound(err) {
		return "", nil
	}
	if err != nil {
		return "", err
	}
	record := resourcelock.LeaseSpecToLeaderElectionRecord(&lease.Spec)
	if time.Since(record.RenewTime.Time) >= time.Duration(record.LeaseDurationSeconds)*time.Second {
		return "", nil
	}
	return record.HolderIdentity, nil
}

// isCurrent reports whether the cache has caught up with the API server. The arguments are
// resourceVersions, or "" for an absent object. cachedBefore is from before the request for live.
func isCurrent(cachedBefore, cached, live string) bool {
	wasDeletedSince := cachedBefore != "" && cached == ""
	wasCreatedSince := cachedBefore == "" && live == ""
	return cached == live || isNewer(cached, live) || wasDeletedSince || wasCreatedSince
}

// awaitCache waits until hasCaughtUp was true for each key, and returns the keys for which it was
// not. It waits for catchUpTimeout, but only briefly if primary has already used up that time.
func (r *apiReader) awaitCache(ctx context.Context, primary *informer.Informer, keys []cache.ObjectName,
	hasCaughtUp func(cache.ObjectName) bool) []cache.ObjectName {
	timeout := catchUpTimeout
	if _, isLate := r.lateInformers.Load(primary); isLate {
		timeout = 2 * catchUpInterval
	}
	err := wait.PollUntilContextTimeout(ctx, catchUpInterval, timeout, true, func(context.Context) (bool, error) {
		keys = slices.DeleteFunc(keys, hasCaughtUp)
		return len(keys) == 0, nil
	})
	if err != nil {
		r.lateInformers.Store(primary, true)
	}
	return keys
}

// diagnoseMissedChange reports that the cache of primary is stale, and starts a consistency check
// unless the watch is known to be late.
func diagnoseMissedChange(primary *informer.Informer) diagnosis {
	if primary.Status().Lag > 0 {
		return diagnosis{Verdict: progressing, Stage: atCache, Why: "the latest change is on its way, but the watch is behind"}
	}
	primary.CheckConsistency()
	return diagnosis{Verdict: broken, Stage: atCache, Why: "the cache is stale: it has missed the latest change",
		Do: "A consistency check has started, and will cause a relist unless the change arrives. Ask again in two minutes."}
}

// isNewer reports whether the resourceVersion a is newer than b. It is false if either is empty.
func isNewer(a, b string) bool {
	order, err := resourceversion.CompareResourceVersion(a, b)
	return err == nil && order > 0
}

func versionOf(o metav1.Object) string {
	if o == nil {
		return ""
	}
	return o.GetResourceVersion()
}
