package adapter

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http/httptrace"
	"net/url"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/apipath"
)

// NewInformerFunc returns a function for controller-runtime's cache.Options.NewInformer. o applies to every kind,
// except that the namespace, selectors, indexes and resync period come from controller-runtime.
//
// The informers connect with config. cache.Options.HTTPClient is not used: see docs/migrate.md. For a
// cache of another cluster than config's, the function logs an error and returns client-go's informer.
func NewInformerFunc(config *rest.Config, o informer.Options) func(cache.ListerWatcher, runtime.Object, time.Duration,
	cache.Indexers) cache.SharedIndexInformer {
	o.Monitor = cmp.Or(o.Monitor, &informer.Monitor{}) // the idle timeout depends on how many run
	return func(lw cache.ListerWatcher, example runtime.Object, resync time.Duration,
		indexers cache.Indexers) cache.SharedIndexInformer {
		o := o // the function may be called concurrently
		o.ResyncPeriod, o.Indexers = resync, indexers
		i, err := newInformerFor(lw, config, example, o)
		if err != nil {
			klog.Background().Error(err, "Falling back to client-go's informer", "type", fmt.Sprintf("%T", example))
			return cache.NewSharedIndexInformer(lw, example, resync, indexers)
		}
		return i
	}
}

// newInformerFor returns an Informer for the objects that lw lists. Only the URL of its request reveals which those are.
func newInformerFor(lw cache.ListerWatcher, config *rest.Config, example runtime.Object, o informer.Options) (*informer.Informer, error) {
	object, ok := example.(informer.Object)
	if !ok {
		return nil, errors.New("the type has no metadata")
	}
	address, err := listURLOf(lw)
	if err != nil {
		return nil, err
	}
	path, rawQuery, _ := strings.Cut(address, "?")
	query, err := url.ParseQuery(rawQuery)
	list, isList := apipath.ParseSuffix(path, func(p apipath.Path) bool { return p.Name == "" })
	isSameCluster := strings.Contains(path, strings.TrimSuffix(config.Host, "/")+"/")
	if err != nil || !isList || !isSameCluster {
		return nil, fmt.Errorf("%s is not the URL of a list at %s", path, config.Host)
	}
	o.Namespace, o.LabelSelector, o.FieldSelector = list.Namespace, query.Get("labelSelector"), query.Get("fieldSelector")
	return informer.NewFor(config, object, list.Resource, o)
}

// listURLOf starts a list, cancels it before it is sent, and takes the URL from the error.
func listURLOf(lw cache.ListerWatcher) (string, error) {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{ // HTTP/2 may call only one of them
		GetConn: func(string) { cancel() },
		GotConn: func(httptrace.GotConnInfo) { cancel() },
	})
	_, err := cache.ToListerWatcherWithContext(lw).ListWithContext(ctx, metav1.ListOptions{})
	request, ok := errors.AsType[*url.Error](err)
	if !ok {
		return "", fmt.Errorf("the ListerWatcher sends no HTTP request: %v", err) //nolint:errorlint // err may be nil
	}
	return request.URL, nil
}
