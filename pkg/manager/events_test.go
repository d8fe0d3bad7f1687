package manager

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"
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

func TestEventForAnUnknownKindNamesTheSchemeAndLogsNoObject(t *testing.T) {
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
	sender := &eventSender{}
	defer sender.start(klog.NewContext(t.Context(), logger), &rest.Config{})()

	secret := &corev1.Secret{StringData: map[string]string{"password": "swordfish"}}
	recorder{sender: sender, scheme: runtime.NewScheme()}.Event(secret, corev1.EventTypeNormal, "Rotated", "")

	log := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
	if !strings.Contains(log, "the scheme lacks the kind") || strings.Contains(log, "swordfish") {
		t.Errorf("got the log %q, want it to name the scheme, and to contain no data", log)
	}
}
