package webapp

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestContainerAndServicePortsFollowTheSpec(t *testing.T) {
	template := func(ports ...string) string {
		return `template: {spec: {containers: [{name: a, ports: [` + strings.Join(ports, ", ") + `]}]}}`
	}
	const (
		admin   = `{name: admin, containerPort: 9000, protocol: TCP}`
		http    = `{name: http, containerPort: 3000, protocol: TCP}`
		unnamed = `{containerPort: 5, protocol: TCP}`
		udp     = `{containerPort: 5, protocol: UDP}`
	)
	for name, test := range map[string]struct {
		spec          string
		wantContainer []int32
		wantService   string // port->targetPort
	}{
		"default":                  {``, []int32{8080}, "8080->http"},
		"port":                     {`port: 81`, []int32{81}, "81->http"},
		"another Service port":     {`ports: [{port: 80, targetPort: http}]`, []int32{8080}, "80->http"},
		"template without ports":   {template(), []int32{8080}, "8080->http"},
		"first port":               {template(admin), []int32{9000}, "9000->admin"},
		"http is preferred":        {template(admin, http), []int32{9000, 3000}, "3000->http"},
		"unnamed port":             {template(unnamed), []int32{5}, "5->5"},
		"UDP is not exposed":       {template(udp, admin), []int32{5, 9000}, "9000->admin"},
		"port is added":            {`port: 81, ` + template(admin), []int32{9000, 81}, "81->http"},
		"port is already declared": {`port: 9000, ` + template(admin), []int32{9000}, "9000->admin"},
		"template and ports":       {`ports: [{port: 80}], ` + template(), nil, "80->80"},
	} {
		t.Run(name, func(t *testing.T) {
			app := newApp("{" + test.spec + "}")

			var containerPorts []int32
			for _, port := range desiredPod(app.Spec).Containers[0].Ports {
				containerPorts = append(containerPorts, *port.ContainerPort)
			}
			if diff := cmp.Diff(test.wantContainer, containerPorts); diff != "" {
				t.Errorf("ports of the container (-want +got):\n%s", diff)
			}

			var servicePorts []string
			for _, port := range desiredService(app).Spec.Ports {
				servicePorts = append(servicePorts, fmt.Sprint(*port.Port, "->", port.TargetPort))
			}
			if diff := cmp.Diff([]string{test.wantService}, servicePorts); diff != "" {
				t.Errorf("ports of the Service (-want +got):\n%s", diff)
			}
		})
	}
}

func TestConfigMapIsRequiredUnlessAllItsReferencesAreOptional(t *testing.T) {
	app := newApp(`
configRef: also-optional
template:
  spec:
    initContainers:
    - envFrom:
      - configMapRef: {name: env-from}
      - secretRef: {name: secret}
    containers:
    - {}
    - env:
      - value: x
      - valueFrom: {configMapKeyRef: {name: optional-key, optional: true}}
    volumes:
    - configMap: {name: also-optional, optional: true}
    - configMap: {name: volume}
    - projected: {sources: [{configMap: {name: projected}}]}`)

	want := map[string]bool{"also-optional": true, "env-from": true, "optional-key": false, "volume": true, "projected": true}
	if diff := cmp.Diff(want, configMapRefs(app)); diff != "" {
		t.Errorf("whether each ConfigMap is required (-want +got):\n%s", diff)
	}
}

func TestHugeForeignObjectsAreCachedSmall(t *testing.T) {
	const maxBytes = 500
	huge := strings.Repeat("x", 10_000)
	hugeMap := map[string]string{webAppLabel: "web", huge: huge}
	metadata := metav1.ObjectMeta{
		Name:            "web",
		Labels:          hugeMap,
		Annotations:     hugeMap,
		Finalizers:      []string{huge},
		OwnerReferences: []metav1.OwnerReference{{Kind: "WebApp", Name: huge, Controller: new(true)}},
		ManagedFields:   []metav1.ManagedFieldsEntry{{Manager: fieldManager, FieldsV1: metav1.NewFieldsV1(`{"f:` + huge + `":{}}`)}},
	}
	deployment := &appsv1.Deployment{ObjectMeta: metadata}
	deployment.Spec.Selector = &metav1.LabelSelector{MatchLabels: hugeMap}
	deployment.Spec.Template.Labels = hugeMap
	deployment.Status.Conditions = []appsv1.DeploymentCondition{{Message: huge}}

	for name, test := range map[string]struct {
		object    informer.Object
		transform func(informer.Object)
	}{
		"Deployment": {deployment, trimDeployment},
		"Service":    {&corev1.Service{ObjectMeta: metadata, Spec: corev1.ServiceSpec{Selector: hugeMap}}, trimService},
		"ConfigMap":  {&corev1.ConfigMap{ObjectMeta: metadata, Data: hugeMap}, hashConfigMap},
	} {
		t.Run(name, func(t *testing.T) {
			test.transform(test.object)

			data, err := json.Marshal(test.object)
			if err != nil {
				t.Fatal(err)
			}
			if len(data) > maxBytes {
				t.Errorf("got %d bytes of JSON, want at most %d", len(data), maxBytes)
			}
		})
	}
}
