package podstatus

import (
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"
)

func TestDisruptionsAreRecentRestartsAndEvictions(t *testing.T) {
	restarted := func(ready, exit string) string {
		return `[{name: a, ready: ` + ready + `, restartCount: 7, lastState: {terminated: {` + exit + `}}}]`
	}
	const (
		oom       = `reason: OOMKilled, exitCode: 137, finishedAt: RECENTLY`
		notReady  = `conditions: [{type: Ready, status: "False", lastTransitionTime: RECENTLY}]`
		always    = `spec: {restartPolicy: Always}, `
		deleted   = `metadata: {deletionTimestamp: RECENTLY}, `
		disrupted = `conditions: [{type: DisruptionTarget, status: "True", lastTransitionTime: RECENTLY, reason: `
	)
	for name, test := range map[string]struct{ pod, want string }{
		"a restart": {
			`status: {containerStatuses: ` + restarted("true", oom) + `}`,
			"restart 7: exits with code 137: OOMKilled (container a of pod web-1).",
		},
		"a restart of a sidecar": {
			`spec: {initContainers: [{name: a, restartPolicy: Always}]}, status: {initContainerStatuses: ` + restarted("true", oom) + `}`,
			"restart 7: exits with code 137: OOMKilled (sidecar container a of pod web-1).",
		},
		"node pressure": {
			always + `status: {phase: Failed, reason: Evicted, ` + disrupted + `TerminationByKubelet, message: Low on memory.}]}`,
			"evicted: TerminationByKubelet (pod web-1). Low on memory.",
		},
		"a drain": {
			deleted + `status: {phase: Running, ` + disrupted + `EvictionByEvictionAPI}]}`,
			"evicted: EvictionByEvictionAPI (pod web-1).",
		},
		"a full emptyDir": {
			always + `status: {phase: Failed, reason: Evicted, message: Usage exceeds the limit., ` + notReady + `}`,
			"evicted (pod web-1). Usage exceeds the limit.",
		},
		"an eviction with exit code 0": {always + `status: {phase: Succeeded, ` + notReady + `}`, "evicted (pod web-1)."},
		"a node without room": {
			always + `status: {phase: Failed, reason: OutOfcpu, ` + notReady + `}`,
			"stopped by the kubelet: OutOfcpu (pod web-1).",
		},

		"a restart long ago":              {pod: `status: {containerStatuses: ` + restarted("true", `finishedAt: LONGAGO`) + `}`},
		"a restart that is still a cause": {pod: `status: {containerStatuses: ` + restarted("false", oom) + `}`},
		"an init container's second try":  {pod: `status: {initContainerStatuses: ` + restarted("true", oom) + `}`},
		"an old pod of a rollout":         {pod: deleted + always + `status: {phase: Succeeded, ` + notReady + `}`},
		"the pod of a Job":                {pod: `spec: {restartPolicy: Never}, status: {phase: Succeeded, ` + notReady + `}`},
	} {
		t.Run(name, func(t *testing.T) {
			ago := func(d time.Duration) string { return time.Now().Add(-d).Format(`"` + time.RFC3339 + `"`) }
			text := strings.NewReplacer("RECENTLY", ago(time.Minute), "LONGAGO", ago(time.Hour)).Replace("{" + test.pod + "}")
			var pod corev1.Pod
			if err := yaml.UnmarshalStrict([]byte(text), &pod); err != nil {
				t.Fatal(err)
			}
			pod.Namespace, pod.Name = "prod", "web-1"

			disruptions, err := Disruptions(t.Context(), serve(encode(t, pod)), "prod", "")
			if err != nil {
				t.Fatal(err)
			}

			var got string
			for _, p := range disruptions {
				got += p.String()
			}
			if got != test.want {
				t.Errorf("got %q, want %q", got, test.want)
			}
		})
	}
}
