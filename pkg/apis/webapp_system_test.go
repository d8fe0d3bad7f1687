package apis_test

import (
	"os"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	platform "github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
)

const webAppCRD = "../../manifests/crd/platform.tejo.dev_webapps.yaml"

// Client-side apply stores the whole object in an annotation, and annotations are limited to 256 KiB.
func TestWebAppCRDFitsClientSideApply(t *testing.T) {
	data, err := os.ReadFile(webAppCRD)
	if err == nil {
		data, err = yaml.YAMLToJSON(data)
	}
	if err != nil || len(data) > 200<<10 {
		t.Errorf("%d bytes, %v", len(data), err)
	}
}

func TestWebAppTemplateSchema(t *testing.T) {
	control := plane.ForTest(t)
	if err := control.ApplyFile(t.Context(), webAppCRD); err != nil {
		t.Fatal(err)
	}
	client := versioned.NewForConfigOrDie(control.Config()).PlatformV1alpha1().RESTClient()
	container := func(fields string) string {
		return `template: {spec: {containers: [{name: a, image: a, ` + fields + `}]}}`
	}
	cpu := func(value string) string { return container(`resources: {limits: {cpu: ` + value + `}}`) }
	const http = `ports: [{name: http, containerPort: 80}]`

	for _, test := range []struct{ spec, rejected string }{
		{container(""), ""},
		{`image: a, port: 80, ` + container(http), ""},
		{`image: a, port: 80, template: {metadata: {labels: {a: b}}}`, ""},
		{`image: a, port: 80, template: {spec: {containers: []}}`, ""},
		{`replicas: 1`, "spec.image: Required"},
		{`template: {spec: {containers: [{name: a}]}}`, "spec.image: Required"},
		{`image: b, ` + container(""), "contradicts spec.template.spec.containers[0].image"},
		{`port: 81, ` + container(http), "spec.port: Invalid"},
		{`image: a, template: {metadata: {labels: {platform.tejo.dev/webapp: other}}}`, "spec.template.metadata.labels"},
		{`image: a, ports: [{port: 80, targetPort: http}]`, ""},
		{`image: a, ports: [{port: 80}, {port: 81}]`, "unique name"},
		{`image: a, ports: [{port: 80, targetPort: 4294967296}]`, "spec.ports[0].targetPort"},
		{container(`livenessProbe: {tcpSocket: {port: 4294967296}}`), "tcpSocket.port"},
		{container(`env: [{name: A}, {name: A}]`), "Duplicate value"},
		{cpu(`0.5`), ""},
		{cpu(`2`), ""},
		{cpu(`500m`), ""},
		{cpu(`"1e999999999"`), "limits.cpu"},
		{cpu(`"1e1.5"`), "limits.cpu"},
		{cpu(`half`), "limits.cpu"},
		{cpu(`true`), "limits.cpu"},
		{cpu(`{}`), "limits.cpu"},
		{cpu(`{a: b}`), "limits.cpu"},
		{cpu(`[]`), "limits.cpu"},
		{cpu(`[1]`), "limits.cpu"},
	} {
		body := "apiVersion: platform.tejo.dev/v1alpha1\nkind: WebApp\nmetadata: {name: web}\nspec: {" + test.spec + "}"
		var app platform.WebApp
		err := client.Post().Namespace("default").Resource("webapps").Param("dryRun", "All").
			SetHeader("Content-Type", "application/yaml").Body([]byte(body)).Do(t.Context()).Into(&app)
		if (err == nil) != (test.rejected == "") || err != nil && !strings.Contains(err.Error(), test.rejected) {
			t.Errorf("%s: got %v, want %q", test.spec, err, test.rejected)
		}
	}
}
