package process

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/klog/v2"
	"k8s.io/klog/v2/ktesting"

	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func newEvents(t *testing.T, server *testapi.Server) *Events {
	t.Helper()
	events, err := NewEvents(testapi.Config(server), "test")
	if err != nil {
		t.Fatal(err)
	}
	return events
}

func TestFrequentEventDoesNotSuppressARareOne(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		sender := newEvents(t, server)
		defer sender.Start(t.Context())()
		events := sender.NewRecorder(runtime.NewScheme())
		for n := range 30 { // client-go allows a burst of 25
			events.Eventf(testapi.ConfigMap("prod", "web"), corev1.EventTypeNormal, "Available", "%d pods", n)
			testapi.Advance(time.Second)
		}
		events.Event(testapi.ConfigMap("prod", "web"), corev1.EventTypeNormal, "ReconcilePaused", "incident")
		testapi.Advance(time.Second)

		isRare := func(e *unstructured.Unstructured) bool { return e.Object["reason"] == "ReconcilePaused" }
		if !slices.ContainsFunc(server.List("events"), isRare) {
			t.Error("got no Event with the reason ReconcilePaused, want one")
		}
	})
}

func TestEventForAnUnknownKindNamesTheSchemeAndLogsNoObject(t *testing.T) {
	logger := ktesting.NewLogger(t, ktesting.NewConfig(ktesting.BufferLogs(true)))
	sender := newEvents(t, testapi.NewServer())
	defer sender.Start(klog.NewContext(t.Context(), logger))()

	secret := &corev1.Secret{StringData: map[string]string{"password": "swordfish"}}
	sender.NewRecorder(runtime.NewScheme()).Event(secret, corev1.EventTypeNormal, "Rotated", "")

	log := logger.GetSink().(ktesting.Underlier).GetBuffer().String()
	if !strings.Contains(log, "the scheme lacks the kind") || strings.Contains(log, "swordfish") {
		t.Errorf("got the log %q, want it to name the scheme, and to contain no data", log)
	}
}

func TestEventsAreSentOnlyBetweenStartAndStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server := testapi.NewServer()
		sender := newEvents(t, server)
		events := sender.NewRecorder(runtime.NewScheme())
		send := func(reason string) {
			events.Event(testapi.ConfigMap("prod", "web"), corev1.EventTypeNormal, reason, "")
			testapi.Advance(time.Second)
		}
		ctx, cancel := context.WithCancel(t.Context())

		send("Early")
		stop := sender.Start(ctx)
		cancel()
		send("DuringTheShutdown")
		stop()
		send("Late")

		if got := server.List("events"); len(got) != 1 || got[0].Object["reason"] != "DuringTheShutdown" {
			t.Errorf("got the Events %v, want only one with the reason DuringTheShutdown", got)
		}
	})
}
