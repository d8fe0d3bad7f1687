package explain

import (
	"cmp"
	"context"
	"errors"
	"path"
	"sync"
	"sync/atomic"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/util/json"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/internal/statusfield"
	"github.com/steadwatch/steadwatch/pkg/internal/wire"
)

// apiReader reads from the API server for one controller, during one request to the Handler. It
// remembers what has timed out, so that a request about many objects waits for that only once. It
// is safe for concurrent use.
type apiReader struct {
	*addedTarget
	objectReads, podReads, leaseReads breaker
	lateInformers                     sync.Map // the informers that did not catch up in time
	holders                           sync.Map // for each shard, a function that returns its leader
}

// breaker stops the requests for a resource after one of them has timed out.
type breaker struct{ timeout atomic.Pointer[error] }

// readInTime calls read with liveTimeout, unless b has seen a timeout. It gives up on a request
// that ignores its timeout, which a hanging credential plugin causes. After an error, read can
// therefore still be running.
func readInTime[T any](ctx context.Context, b *breaker, read func(context.Context) (T, error)) (zero T, err error) {
	if timeout := b.timeout.Load(); timeout != nil {
		return zero, *timeout
	}
	ctx, cancel := context.WithTimeout(ctx, liveTimeout)
	defer cancel()
	var result T
	done := make(chan error, 1)
	go func() {
		var err error
		result, err = read(ctx)
		done <- err
	}()
	select {
	case err = <-done:
	case <-time.After(liveTimeout + time.Second):
		err = context.DeadlineExceeded
	}
	if err == nil {
		return result, nil
	}
	if errors.Is(ctx.Err(), context.DeadlineExceeded) {
		b.timeout.Store(new(err))
	}
	return zero, err
}

// readPages calls readPage with each continue token of a list, starting with "".
func readPages(ctx context.Context, b *breaker, readPage func(ctx context.Context, token string) (next string, _ error)) error {
	token := ""
	for {
		next, err := readInTime(ctx, b, func(ctx context.Context) (string, error) { return readPage(ctx, token) })
		if next == "" {
			return err
		}
		token = next
	}
}

// readHolder returns the leader of a shard, or "" if there is none. It reads each Lease once.
func (r *apiReader) readHolder(ctx context.Context, shard string) (string, error) {
	read, _ := r.holders.LoadOrStore(shard, sync.OnceValues(func() (string, error) {
		return readInTime(ctx, &r.leaseReads, func(ctx context.Context) (string, error) {
			return queryHolder(ctx, r.process.clients.kube, r.ShardLease(shard))
		})
	}))
	return read.(func() (string, error))()
}

// liveObject holds what queryLive needs of an object. The zero value is an absent object.
type liveObject struct {
	version string
	labels  labels.Set
	verdict verdict // according to the status
	// podSelector is status.selector, or "" if the status is outdated.
	podSelector string
}

func newLiveObject(o metav1.Object) liveObject {
	d := diagnoseStatus(controller.Entry{}, o)
	live := liveObject{version: o.GetResourceVersion(), labels: o.GetLabels(), verdict: d.Verdict}
	if d.Stage == atStatus {
		live.podSelector = statusfield.Selector(o)
	}
	return live
}

const (
	// maxGets is the highest number of objects that are read without trying a list.
	maxGets = 5
	// listedPerSubject is how many objects a list may return for each object that was asked about.
	listedPerSubject = 20
	pageSize         = 500
	// maxGetsAfterList is the highest number of objects that a list leaves to single reads. These
	// run one after another, and the kubectl plugin waits for only a minute.
	maxGetsAfterList = 25
)

// readObjects returns those objects with the given keys that exist. They must be in one namespace.
// For more than a few keys, it first lists a part of the namespace (see listObjects). It gets the
// remaining objects one by one.
func (r *apiReader) readObjects(ctx context.Context, keys []cache.ObjectName, maxListed int) (map[cache.ObjectName]liveObject, error) {
	clients, err := r.objectClients()
	if err != nil {
		return nil, err
	}
	objects := map[cache.ObjectName]liveObject{}
	if len(keys) > maxGets {
		var isComplete bool
		objects, isComplete, err = r.listObjects(ctx, clients.kube.CoreV1().RESTClient(), keys, maxListed)
		if err != nil || isComplete {
			return objects, err
		}
	}
	for _, key := range keys {
		if _, isListed := objects[key]; isListed {
			continue
		}
		o, err := readInTime(ctx, &r.objectReads, func(ctx context.Context) (*unstructured.Unstructured, error) {
			return clients.dynamic.Resource(r.Resource).Namespace(key.Namespace).Get(ctx, key.Name, metav1.GetOptions{})
		})
		if err == nil {
			objects[key] = newLiveObject(o)
		} else if !apierrors.IsNotFound(err) {
			return nil, err
		}
	}
	return objects, nil
}

// listObjects looks for keys among the first maxListed objects of their namespace, rounded up to a
// whole page. It continues while more than maxGetsAfterList keys are missing. It also reports
// whether it has seen the whole namespace. It decodes one object at a time, because the dynamic
// client would hold a whole page in memory.
func (r *apiReader) listObjects(ctx context.Context, client rest.Interface, keys []cache.ObjectName,
	maxListed int) (map[cache.ObjectName]liveObject, bool, error) {
	prefix := path.Join("/apis", r.Resource.Group, r.Resource.Version)
	if r.Resource.Group == "" {
		prefix = path.Join("/api", r.Resource.Version)
	}
	namespace, wanted := keys[0].Namespace, sets.New(keys...)
	objects := map[cache.ObjectName]liveObject{}
	limit := min(maxListed, pageSize)
	var isComplete bool
	err := readPages(ctx, &r.objectReads, func(ctx context.Context, token string) (string, error) {
		body, err := client.Get().AbsPath(prefix).NamespaceIfScoped(namespace, namespace != "").Resource(r.Resource.Resource).
			SetHeader("Accept", runtime.ContentTypeJSON).
			VersionedParams(&metav1.ListOptions{Limit: int64(limit), Continue: token}, metav1.ParameterCodec).Stream(ctx)
		if err != nil {
			return "", err
		}
		defer body.Close()
		var decodeErr error
		list, readErr := wire.ReadList(body, func(raw wire.Raw) {
			o, err := decodeWithoutSpec(raw.Data)
			decodeErr = cmp.Or(decodeErr, err)
			if key := cache.MetaObjectToName(o); wanted.Has(key) {
				objects[key] = newLiveObject(o)
			}
		})
		isComplete = list.Continue == ""
		if maxListed -= limit; maxListed <= 0 && len(wanted)-len(objects) <= maxGetsAfterList {
			return "", cmp.Or(decodeErr, readErr)
		}
		return list.Continue, cmp.Or(decodeErr, readErr)
	})
	if err != nil {
		return nil, false, err
	}
	return objects, isComplete, nil
}

// decodeWithoutSpec decodes the status of an object, and the metadata that newLiveObject reads.
func decodeWithoutSpec(data []byte) (*unstructured.Unstructured, error) {
	var item struct {
		Metadata struct {
			Namespace         string            `json:"namespace"`
			Name              string            `json:"name"`
			ResourceVersion   string            `json:"resourceVersion"`
			Generation        int64             `json:"generation"`
			DeletionTimestamp *metav1.Time      `json:"deletionTimestamp"`
			Labels            map[string]string `json:"labels"`
			Finalizers        []string          `json:"finalizers"`
		} `json:"metadata"`
		Status any `json:"status"`
	}
	err := json.Unmarshal(data, &item)
	o := &unstructured.Unstructured{Object: map[string]any{"status": item.Status}}
	o.SetNamespace(item.Metadata.Namespace)
	o.SetName(item.Metadata.Name)
	o.SetResourceVersion(item.Metadata.ResourceVersion)
	o.SetGeneration(item.Metadata.Generation)
	o.SetDeletionTimestamp(item.Metadata.DeletionTimestamp)
	o.SetLabels(item.Metadata.Labels)
	o.SetFinalizers(item.Metadata.Finalizers)
	return o, err
}
