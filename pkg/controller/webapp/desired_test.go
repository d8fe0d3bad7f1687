package webapp

import (
	"encoding/json"
	"fmt"
	"maps"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/steadwatch/steadwatch/pkg/informer"
)

func TestPorts(t *testing.T) {
	template := func(ports string) string {
		return `template: {spec: {containers: [{name: a, ports: [` + ports + `]}]}}`
	}
	const (
		admin = `{name: admin, containerPort: 9000, protocol: TCP},`
		http  = `{name: http, containerPort: 3000, protocol: TCP},`
	)
	for name, test := range map[string]struct{ spec, want string }{
		"default":                  {``, "8080 8080->http"},
		"port":                     {`port: 81`, "81 81->http"},
		"another Service port":     {`ports: [{port: 80, targetPort: http}]`, "8080 80->http"},
		"template without ports":   {template(""), "8080 8080->http"},
		"first port":               {template(admin), "9000 9000->admin"},
		"http is preferred":        {template(admin + http), "9000 3000 3000->http"},
		"unnamed port":             {template(`{containerPort: 5, protocol: TCP}`), "5 5->5"},
		"UDP is not exposed":       {template(`{containerPort: 5, protocol: UDP},` + admin), "5 9000 9000->admin"},
		"port is added":            {`port: 81, ` + template(admin), "9000 81 81->http"},
		"port is already declared": {`port: 9000, ` + template(admin), "9000 9000->admin"},
		"template and ports":       {`ports: [{port: 80}], ` + template(""), "80->80"},
	} {
		app := newApp("{" + test.spec + "}")
		var got []string // the container's ports, then the Service's
		for _, port := range desiredPod(app.Spec).Containers[0].Ports {
			got = append(got, fmt.Sprint(*port.ContainerPort))
		}
		for _, port := range desiredService(app).Spec.Ports {
			got = append(got, fmt.Sprint(*port.Port, "->", port.TargetPort))
		}
		if strings.Join(got, " ") != test.want {
			t.Errorf("%s: got %v, want %s", name, got, test.want)
		}
	}
}

func TestConfigMapRefs(t *testing.T) {
	got := configMapRefs(newApp(`{configRef: a, template: {spec: {
  initContainers: [{envFrom: [{configMapRef: {name: b}}, {secretRef: {name: secret}}]}],
  containers: [{}, {env: [{value: x}, {valueFrom: {configMapKeyRef: {name: c, optional: true}}}]}],
  volumes: [{configMap: {name: a, optional: true}}, {configMap: {name: d}}, {projected: {sources: [{configMap: {name: e}}]}}]}}}`))
	if want := map[string]bool{"a": true, "b": true, "c": false, "d": true, "e": true}; !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestHugeForeignObjectsAreCachedSmall(t *testing.T) {
	huge := strings.Repeat("x", 10_000)
	pairs := map[string]string{webAppLabel: "web", huge: huge}
	metadata := metav1.ObjectMeta{Name: "web", Labels: pairs, Annotations: pairs, Finalizers: []string{huge},
		OwnerReferences: []metav1.OwnerReference{{Kind: "WebApp", Name: huge, Controller: new(true)}},
		ManagedFields:   []metav1.ManagedFieldsEntry{{Manager: fieldManager, FieldsV1: metav1.NewFieldsV1(`{"f:` + huge + `":{}}`)}}}
	deployment := &appsv1.Deployment{ObjectMeta: metadata}
	deployment.Spec.Template.Labels, deployment.Spec.Selector = pairs, &metav1.LabelSelector{MatchLabels: pairs}
	deployment.Status.Conditions = []appsv1.DeploymentCondition{{Message: huge}}
	for o, transform := range map[informer.Object]func(informer.Object){
		deployment: trimDeployment,
		&corev1.Service{ObjectMeta: metadata, Spec: corev1.ServiceSpec{Selector: pairs}}: trimService,
		&corev1.ConfigMap{ObjectMeta: metadata, Data: pairs}:                             hashConfigMap,
	} {
		transform(o)
		if data, err := json.Marshal(o); err != nil || len(data) > 500 {
			t.Errorf("%T: %d bytes, %v", o, len(data), err)
		}
	}
}
