package informer

import (
	"context"
	"math/rand/v2"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/tools/cache"
)

// The tests in this file put the same faults to our informer and to client-go's.

const ours, clientGo = "steadwatch", "client-go"

func newInformerOf(t *testing.T, library string, server *fakeServer) cache.SharedIndexInformer {
	if library == ours {
		return newTestInformer[*Widget](t, server.config(), widgets, Options{}).Informer
	}
	client := dynamic.NewForConfigOrDie(server.config()).Resource(widgets)
	return cache.NewSharedIndexInformer(withoutWatchList{&cache.ListWatch{ // which the fake server does not have
		ListWithContextFunc:  func(ctx context.Context, o metav1.ListOptions) (runtime.Object, error) { return client.List(ctx, o) },
		WatchFuncWithContext: client.Watch,
	}}, &unstructured.Unstructured{}, 0, nil)
}

// Each round is like a rolling restart of the API servers: a few watches of a quiet resource fail, some seconds apart.
func TestRecoveryFromPassingFaultsIsAsFastAsClientGo(t *testing.T) {
	seed := newSeed(t)
	status := `{"apiVersion":"v1","kind":"Status","status":"Failure",`
	expired := event("ERROR", status+`"reason":"Expired","code":410}`)
	faults := [][]string{{expired}, {endOfWatch}, {endOfWatch, expired}, {event("ERROR", status+`"code":500}`)}}

	waited := map[string]time.Duration{}
	for _, library := range []string{ours, clientGo} {
		runInBubble(t, library, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			server := newFakeServer(t, always(widgetList(10)))
			i := newInformerOf(t, library, server)
			go i.RunWithContext(logToTest(t.Context(), t))

			for range 100 {
				advance(3 * time.Minute) // resets the Reflector's backoff
				server.send(bookmark(10), endOfWatch)
				for range 1 + random.IntN(3) {
					advance(time.Duration(3+random.IntN(12)) * time.Second)
					start := time.Now()
					server.send(faults[random.IntN(len(faults))]...)
					server.send(noData)
					waited[library] += time.Since(start)
					if i, ok := i.(*Informer); ok {
						testInformer[*Widget]{i, t}.wantStatusError("")
					}
				}
			}
		})
	}
	// Both have the Reflector's backoff, whose jitter makes the sums differ by a few percent.
	if got, limit := waited[ours], waited[clientGo]*5/4; got == 0 || got > limit {
		t.Errorf("got no watch for %v in all, want at most %v, as client-go had none for %v", got, limit, waited[clientGo])
	}
}
