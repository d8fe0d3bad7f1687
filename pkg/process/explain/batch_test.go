package explain

import (
	"testing"
	"testing/synctest"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/cache"
)

// A controller batches a source because that source is busy, so the key almost always has events that wait.
func TestReadyObjectConvergesDuringAStreamOfBatchedEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		app := webApp("web", ready)
		f := start(t, setup{cached: []any{app}, live: map[string]any{webPath: app}})
		f.runWorkers(t, 0)
		toWeb := func(metav1.Object) []cache.ObjectName { return []cache.ObjectName{cache.MetaObjectToName(app)} }
		handler := f.queue.EnqueueMapped(toWeb).Batch(5*time.Second, nil)

		verdicts := map[verdict]int{}
		for range 100 {
			handler.OnAdd(&metav1.ObjectMeta{Name: "busy"}, false)
			time.Sleep(100 * time.Millisecond)
			verdicts[f.explainWeb(t).Verdict]++
			time.Sleep(200 * time.Millisecond)
		}

		if verdicts[converged] == 0 {
			t.Errorf("got the verdicts %v in 30 seconds, want converged among them", verdicts)
		}
	})
}
