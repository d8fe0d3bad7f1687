package manager

import (
	"slices"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
)

func TestFrequentEventDoesNotSuppressARareOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := newAPIServer()
		events := startReplica(t, server, "--leader-elect=false").NewRecorder(runtime.NewScheme())
		for n := range 30 { // client-go allows a burst of 25
			events.Eventf(webApp("prod", "web"), corev1.EventTypeNormal, "Available", "%d pods", n)
			advance(time.Second)
		}
		events.Event(webApp("prod", "web"), corev1.EventTypeNormal, "ReconcilePaused", "incident")
		advance(time.Second)

		isRare := func(e *unstructured.Unstructured) bool { return e.Object["reason"] == "ReconcilePaused" }
		if !slices.ContainsFunc(server.list("events"), isRare) {
			t.Error("got no Event with the reason ReconcilePaused, want one")
		}
	})
}
