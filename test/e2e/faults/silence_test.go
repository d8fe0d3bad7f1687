//go:build long

package faults

import (
	"flag"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

var silenceDuration = flag.Duration("silence", 4*time.Minute, "for how long TestSilence makes changes after the watches go silent")

// silentWatches is a fault of TestSilence.
type silentWatches struct {
	name     string
	rule     faultproxy.Rule
	affected int           // the number of informers, starting with the first
	most     time.Duration // how long a change may wait
}

// TestSilence measures how long a change takes to reach one of 20 informers when watches go silent. There is no canary.
func TestSilence(t *testing.T) {
	control := e2e.SharedControlPlane(t)
	resources := installKinds(e2e.NewFixture(t, control), 20)
	t.Parallel()
	faults := []silentWatches{
		{"one watch", faultproxy.Rule{URL: "/" + resources[0].Resource + "?", OpenWatchesOnly: true, Freeze: true}, 1, 75 * time.Second},
		{
			"one connection, which responds to pings",
			faultproxy.Rule{URL: "/" + resources[0].Resource + "?", WholeConnection: true, Freeze: true}, 1, 75 * time.Second,
		},
		{"all watches, new ones too", faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true}, len(resources), 170 * time.Second},
	}
	// The wait depends on how old a watch is when it goes silent.
	runs := []struct {
		library library
		age     time.Duration
	}{{steadwatch, time.Second}, {steadwatch, 30 * time.Second}, {steadwatch, 61 * time.Second}, {clientGo, time.Second}}

	rows := make([]string, len(faults)*len(runs))
	var subtests sync.WaitGroup // all at once, whatever -parallel says
	for n := range rows {
		fault, run := faults[n/len(runs)], runs[n%len(runs)]
		subtests.Go(func() {
			t.Run(fmt.Sprint(fault.name, "/", run.library, "/", run.age), func(t *testing.T) {
				f := e2e.NewFixture(t, control)
				proxy := f.StartProxy(control.Config())
				informers := startInformers(f, run.library, proxy.Config(), resources, f.Namespace)
				time.Sleep(run.age)
				proxy.Add(fault.rule)
				limit := fault.most + 30*time.Second
				longest := slices.Max(timeChanges(f, resources[:fault.affected], informers, limit))
				result := e2e.Seconds(longest)
				if longest > limit {
					result = "more than " + e2e.Seconds(limit)
				}
				rows[n] = fmt.Sprintf("| %s | %s | %s | %s |", fault.name, run.library, run.age, result)
				if run.library == steadwatch && longest > fault.most {
					t.Errorf("a change waited for %s, want at most %s", result, fault.most)
				}
				if i, isOurs := informers[0].(*informer.Informer); isOurs && fault.affected == 1 {
					f.Check("relists", e2e.Equal(i.Status().ForcedRelists, 0))
				}
			})
		})
	}
	subtests.Wait()
	t.Log("\n| silent | informers | after | longest wait |\n| --- | --- | --- | --- |\n" + strings.Join(rows, "\n"))
}

// timeChanges immediately creates one object of each resource, and then creates another object
// every two seconds. It returns how long each object took to reach its informer. The time is
// greater than limit if the object did not arrive.
func timeChanges(f *e2e.Fixture, resources []schema.GroupVersionResource, informers []cache.SharedIndexInformer,
	limit time.Duration) []time.Duration {
	waits := make([]time.Duration, len(resources)+int(*silenceDuration/(2*time.Second)))
	var waiting sync.WaitGroup
	defer waiting.Wait()
	for n := range waits {
		if n >= len(resources) {
			time.Sleep(2 * time.Second)
		}
		which, name := n%len(resources), fmt.Sprint("change-", n)
		_, err := objects(f, resources[which]).Create(f.Context(), newObject(resources[which], name), metav1.CreateOptions{})
		f.Must(err)
		waiting.Go(func() { waits[n], _ = e2e.TimeUntil(limit, isCached(f, informers[which], name)) })
	}
	return waits
}
