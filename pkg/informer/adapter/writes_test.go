package adapter

import (
	"testing"
	"testing/synctest"

	"k8s.io/apimachinery/pkg/labels"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

// The factory copies its config. Its informers must still count as created with that config.
func TestFactoryShowsTheFirstWriteWithoutARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, monitor := testapi.NewServer(), &informer.Monitor{}
		server.Put(t, "configmaps", testapi.ConfigMap("prod", "old")) // "0" is no valid resourceVersion
		config := monitor.ReadYourWrites(testapi.Config(server))
		factory, err := NewDynamicFactory(config, informer.Options{Monitor: monitor})
		testapi.CheckError(t, "NewDynamicFactory", err, "")
		lister := factory.ForResource(configMaps).Lister()
		factory.Start(t.Context().Done())
		synctest.Wait()
		reads := 0
		server.Reject(func(r testapi.Request) bool {
			if r.Name == "a" { // a create has no name in its URL
				reads++
			}
			return false
		})

		testapi.CheckError(t, "the write", testapi.Write(t.Context(), config, "a"), "")

		if objects, _ := lister.List(labels.Everything()); len(objects) != 2 || reads != 0 {
			t.Errorf("got %d objects after %d reads, want 2 objects and no read", len(objects), reads)
		}
	})
}
