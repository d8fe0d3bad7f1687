package system

import (
	"fmt"
	"testing"
	"time"

	kstatus "github.com/fluxcd/cli-utils/pkg/kstatus/status"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/controlplane"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
)

// TestRollouts runs on a control plane where Deployments get pods.
func TestRollouts(t *testing.T) {
	t.Parallel()
	control := controlplane.ForTest(t, controlplane.Config{Full: true})
	if err := control.ApplyFile(t.Context(), "../../manifests/crd"); err != nil {
		t.Fatal(err)
	}
	for name, test := range map[string]func(*fixture){
		"the default preStop hook is restricted, and ends within the drain": (*fixture).checkDefaultPreStopHook,
		"a full quota fails a rollout only at its deadline":                 (*fixture).checkRolloutUnderFullQuota,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, control)
			f.startControllers()
			test(f)
		})
	}
}

func (f *fixture) checkDefaultPreStopHook() {
	f.must(f.control.Apply(f.Context(), fmt.Appendf(nil,
		"{apiVersion: v1, kind: Namespace, metadata: {name: %s, labels: {pod-security.kubernetes.io/enforce: restricted}}}", f.ns)))
	f.createApp()
	f.waitForCondition("Stalled", "True FailedCreate") // so the level is enforced

	f.patchApp(`{"template": {"spec": {"containers": [{"name": "app", "securityContext": {"runAsNonRoot": true,
		"allowPrivilegeEscalation": false, "capabilities": {"drop": ["ALL"]}, "seccompProfile": {"type": "RuntimeDefault"}}}]}}}`)

	f.waitForCondition("Ready", "True Available")
	pods, err := f.kube.CoreV1().Pods(f.ns).List(f.Context(), metav1.ListOptions{})
	f.must(err)
	pod := pods.Items[0].Spec
	f.check("the lifecycle of a pod", equal(toJSON(pod.Containers[0].Lifecycle), `{"preStop":{"sleep":{"seconds":5}}}`))
	// The hook counts against the grace period.
	gracePeriod := time.Duration(*pod.TerminationGracePeriodSeconds) * time.Second
	if drain := f.getApp().Spec.DrainTimeout.Duration; gracePeriod > drain {
		f.Errorf("got the drainTimeout %s, want at least the grace period, %s", drain, gracePeriod)
	}
}

func (f *fixture) checkRolloutUnderFullQuota() {
	f.createApp()
	f.waitForCondition("Ready", "True Available")
	f.limitPodsTo(2)

	f.patchApp(`{"image": "web:2"}`)

	poll.Eventually(f, "the quota to be the cause", func() error {
		return contains(f.waitForCondition("Ready", "False FailedCreate"), "exceeded quota: small")
	})
	f.expectKstatus(kstatus.InProgressStatus)

	f.patchApp(`{"progressDeadlineSeconds": 1}`)
	f.check("the message", contains(f.waitForCondition("Ready", "False ProgressDeadlineExceeded"), "exceeded quota: small"))
	f.expectKstatus(kstatus.FailedStatus)
}
