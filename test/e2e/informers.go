package e2e

import (
	"sync"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
)

// RunInformer runs an informer until the test ends, and then waits for it to stop.
func (f *Fixture) RunInformer(i *informer.Informer) {
	var running sync.WaitGroup
	running.Go(func() { i.RunWithContext(f.Context()) })
	f.Cleanup(running.Wait)
}

// SyncedInformer runs an informer until the test ends, and waits for it to sync.
func SyncedInformer[T informer.Type](f *Fixture, config *rest.Config, r schema.GroupVersionResource,
	o informer.Options) *informer.Informer {
	f.Helper()
	i, err := informer.New[T](config, r, o)
	f.Must(err)
	f.RunInformer(i)
	poll.Eventually(f, "the cache to sync", func() error { return i.Status().Err })
	return i
}
