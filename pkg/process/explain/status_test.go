package explain

import (
	"errors"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/reconcile/status"
)

func TestDiagnoseChecksWorkAndDeletions(t *testing.T) {
	const (
		doRetry   = "The controller retries with backoff. If the error persists, fix its cause."
		doAnother = "The result is final, and editing the object does not run the work again. Fix the cause, and create another object."
		doStays   = "The object was Ready at its last successful check, and stays Ready for a limited time. "
		unchecked = "the state could not be checked: 503"
	)
	after := func(states ...status.State) *v1alpha1.WebApp {
		app := webApp("web")
		for _, state := range states {
			status.Set(&app.Status.Conditions, generation, state)
		}
		return app
	}
	deleted := func(app *v1alpha1.WebApp) *v1alpha1.WebApp {
		app.DeletionTimestamp, app.Finalizers = new(metav1.Now()), []string{"example.com/dump"}
		return app
	}
	failing := func(outcome controller.OutcomeType) controller.Entry {
		return controller.Entry{Last: controller.Outcome{Type: outcome, Reason: "503", ConsecutiveFailures: 1}}
	}
	check := func(limit time.Duration) status.State {
		return status.Combine(status.Ready("Available", ""), status.CheckFailed(errors.New("503"), limit))
	}
	healthy, noSpace := status.Ready("Available", "it exists"), status.Failed("JobFailed", "no space")
	withoutPods := status.Combine(status.Progressing("RollingOut", "0 of 3"), status.CheckFailed(errors.New("503"), time.Hour))
	var idle controller.Entry
	batched := controller.Entry{State: controller.StateDelayed, Batched: true}

	for name, test := range map[string]struct {
		app            *v1alpha1.WebApp
		entry          controller.Entry
		verdict        verdict
		stage, why, do string
	}{
		"running":                    {after(status.Running("Dumping", "it runs")), idle, progressing, atStatus, "it runs", doWait},
		"succeeded":                  {after(status.Succeeded("Dumped", "3 GB")), idle, converged, atStatus, "3 GB", doNothing},
		"failed":                     {after(noSpace), idle, failed, atStatus, "no space", doAnother},
		"failed with terminal error": {after(noSpace), failing(controller.OutcomeTerminal), failed, atStatus, "no space", doAnother},
		"failed, and a later error":  {after(noSpace), failing(controller.OutcomeError), retrying, atWorker, "503", doRetry},
		"failed, during its cleanup": {deleted(after(noSpace)), controller.Entry{Last: controller.Outcome{Reason: "dropping"}},
			progressing, atQueue, "dropping", doWait},
		"a deletion is stuck": {deleted(after(healthy)), failing(controller.OutcomeError),
			retrying, atWorker, "deleted, but held by the finalizer example.com/dump: 503", doRetry},
		"a check fails": {after(healthy, check(time.Hour)), failing(controller.OutcomeError), retrying, atWorker, "503", doStays + doRetry},
		"a check failed before a restart": {after(healthy, check(time.Hour)), idle,
			retrying, atStatus, unchecked, doStays + "If the error persists, fix its cause."},
		"the limit has passed": {after(healthy, check(0)), failing(controller.OutcomeError),
			retrying, atWorker, "503", "The object might still work, but its readiness is unknown until a check succeeds. " + doRetry},
		"a check fails, and no pod is ready": {after(healthy, withoutPods), failing(controller.OutcomeError),
			retrying, atWorker, "503", doRetry},
		"no pod was ready before a restart": {after(healthy, withoutPods), idle,
			progressing, atStatus, "0 of 3; the state could not be checked: 503", doWait},
		"Ready, and an event waits": {after(healthy), batched,
			converged, atStatus, "it exists", doNothing},
		"a rollout, and an event waits": {after(status.Progressing("RollingOut", "1 of 3")), batched,
			progressing, atStatus, "1 of 3", doWait},
		"own conditions": {webApp("web", ready, isTrue("CheckFailing"), isTrue("Finished")), idle,
			converged, atStatus, ready.Message, doNothing},
	} {
		t.Run(name, func(t *testing.T) {
			want := diagnosis{Verdict: test.verdict, Stage: test.stage, Why: test.why, Do: test.do}
			checkDiagnosis(t, diagnoseWebApp(test.app, test.entry), want)
		})
	}
}
