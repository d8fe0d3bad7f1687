package shared

import (
	"strings"
	"testing"
	"testing/synctest"

	"k8s.io/client-go/tools/cache"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestSecondCacheForAnIndexIsLoggedOnce(t *testing.T) {
	indexed := func(name string) Options {
		return Options{Indexers: cache.Indexers{name: cache.MetaNamespaceIndexFunc}}
	}
	same, transformed := indexed("x"), indexed("x")
	transformed.Transform = informer.StripManagedFields
	for name, test := range map[string]struct {
		beforeStart, afterStart []Options
		want                    int
	}{
		"the index comes first":  {beforeStart: []Options{indexed("x"), {}}, want: 1},
		"the index comes second": {beforeStart: []Options{{}, indexed("x")}, want: 1},
		"after the start":        {beforeStart: []Options{{}}, afterStart: []Options{indexed("x")}, want: 1},
		"many maps":              {beforeStart: []Options{indexed("x"), indexed("x")}, afterStart: []Options{indexed("y"), {}}, want: 1},
		"the same map":           {beforeStart: []Options{same, same}},
		"another selector":       {beforeStart: []Options{{LabelSelector: "a"}, indexed("x")}},
		"a transform":            {beforeStart: []Options{{}, transformed}},
	} {
		testapi.RunInBubble(t, name, func(t *testing.T) {
			logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
			f := NewFactory(testapi.Config(serverWith(t)), FactoryOptions{})
			for _, o := range test.beforeStart {
				Namespaced[*Widget](f.NewScope(t.Context()), widgetResource, o)
			}
			f.Start(klog.NewContext(t.Context(), logger))
			for _, o := range test.afterStart {
				Namespaced[*Widget](f.NewScope(t.Context()), widgetResource, o)
			}
			synctest.Wait()

			log := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
			for _, part := range []string{"Caching a resource twice", `resource="widgets.example.com" indexes=["x"]`, "AddIndexers"} {
				if got := strings.Count(log, part); got != test.want {
					t.Errorf("got %q %d times, want %d, in the log:\n%s", part, got, test.want, log)
				}
			}
		})
	}
}

func TestAddedIndexSharesTheCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f := runningFactory(t, serverWith(t, "a"), FactoryOptions{})
		Namespaced[*Widget](f.NewScope(t.Context()), widgetResource, Options{})
		indexer := Namespaced[*Widget](f.NewScope(t.Context()), widgetResource, Options{}).GetIndexer()
		synctest.Wait()

		testapi.CheckError(t, "AddIndexers", indexer.AddIndexers(cache.Indexers{"x": cache.MetaNamespaceIndexFunc}), "")

		if got, err := indexer.ByIndex("x", "n"); len(got) != 1 || len(f.informers()) != 1 {
			t.Errorf("got %v, the error %v and %d informers, want one object and one informer", got, err, len(f.informers()))
		}
	})
}
