package migrate

import (
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/runtime"
	toolscache "k8s.io/client-go/tools/cache"
	"sigs.k8s.io/controller-runtime/pkg/cache"
	"sigs.k8s.io/controller-runtime/pkg/client"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/adapter"
)

// docs/guides/migrate.md quotes this function.

func keepClientGoForSecrets(options *cache.Options) {
	newInformer := options.NewInformer // the result of adapter.NewInformerFunc
	options.NewInformer = func(lw toolscache.ListerWatcher, example runtime.Object, resync time.Duration,
		indexers toolscache.Indexers) toolscache.SharedIndexInformer {
		if _, isSecret := example.(*corev1.Secret); isSecret {
			return toolscache.NewSharedIndexInformer(lw, example, resync, indexers)
		}
		return newInformer(lw, example, resync, indexers)
	}
}

func TestOneKindKeepsClientGosInformer(t *testing.T) {
	f := newRouteFixture(t)
	options := cache.Options{NewInformer: adapter.NewInformerFunc(f.config, adapter.CacheOptions{})}

	keepClientGoForSecrets(&options)

	c := startCache(t, f, options)
	for example, wantOurs := range map[client.Object]bool{&corev1.Secret{}: false, &corev1.ConfigMap{}: true} {
		i, err := c.GetInformer(withTimeout(t), example) // waits until the informer has synced
		must(t, err)
		if _, isOurs := i.(*informer.Informer); isOurs != wantOurs {
			t.Errorf("%T: got an informer of the type %T, want Steadwatch's: %t", example, i, wantOurs)
		}
	}
}
