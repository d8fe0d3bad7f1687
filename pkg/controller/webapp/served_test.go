package webapp

import (
	"testing"

	corev1 "k8s.io/api/core/v1"
)

func TestEveryReadyPodMustDeclareTheTarget(t *testing.T) {
	ports := resolvePorts(newApp(`{ports: [{port: 80, targetPort: mesh}]}`).Spec)
	const (
		mesh     = `{name: mesh, ports: [{name: mesh, containerPort: 15000}]`
		injected = `{spec: {containers: [{name: app}], initContainers: [` + mesh + `, restartPolicy: Always}]}}`
	)
	for name, test := range map[string]struct{ pods, wantReason string }{
		"all pods":               {`[` + injected + `, ` + injected + `]`, ""},
		"only some pods":         {`[` + injected + `, {spec: {containers: [{name: app}]}}]`, reasonPortNotDeclared},
		"only an init container": {`[{spec: {containers: [{name: app}], initContainers: [` + mesh + `}]}}]`, reasonPortNotDeclared},
	} {
		t.Run(name, func(t *testing.T) {
			if got := undeclaredPortState(ports, parse[[]corev1.Pod](test.pods)); got.Reason() != test.wantReason {
				t.Errorf("got %v, want the reason %q", got, test.wantReason)
			}
		})
	}
}
