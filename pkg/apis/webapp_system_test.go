package apis_test

import (
	"strings"
	"testing"

	platform "github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/generated/clientset/versioned"
)

func TestWebAppTemplateSchema(t *testing.T) {
	control := withCRDs(t)
	namespace := control.Namespace(t)
	client := versioned.NewForConfigOrDie(control.Config()).PlatformV1alpha1().RESTClient()
	container := func(fields string) string {
		return `template: {spec: {containers: [{name: a, image: a, ` + fields + `}]}}`
	}
	podLabels := func(labels string) string { return `template: {metadata: {labels: {` + labels + `}}}` }
	cpu := func(value string) string { return container(`resources: {limits: {cpu: ` + value + `}}`) }
	created := func(value string) string {
		return `image: a, template: {metadata: {creationTimestamp: "` + value + `"}}`
	}
	tolerations := func(n int) string {
		return `image: a, template: {spec: {containers: [], tolerations: [` + strings.Repeat("{},", n) + `]}}`
	}
	const (
		httpPort = `ports: [{name: http, containerPort: 80}]`
		admitted = ""
	)

	for name, test := range map[string]struct{ spec, wantRejection string }{
		"only a template":               {container(""), admitted},
		"image and port match it":       {`image: a, port: 80, ` + container(httpPort), admitted},
		"template with only labels":     {`image: a, port: 80, ` + podLabels(`a: b`), admitted},
		"template without containers":   {`image: a, port: 80, template: {spec: {containers: []}}`, admitted},
		"neither image nor template":    {`replicas: 1`, "spec.image: Required"},
		"container without an image":    {`template: {spec: {containers: [{name: a}]}}`, "spec.image: Required"},
		"image contradicts it":          {`image: b, ` + container(""), "contradicts spec.template.spec.containers[0].image"},
		"port contradicts it":           {`port: 81, ` + container(httpPort), "spec.port: Invalid"},
		"label of another WebApp":       {`image: a, ` + podLabels(`platform.tejo.dev/webapp: other`), "spec.template.metadata.labels"},
		"named targetPort":              {`image: a, ports: [{port: 80, targetPort: http}]`, admitted},
		"two ports without names":       {`image: a, ports: [{port: 80}, {port: 81}]`, "unique name"},
		"targetPort overflows":          {`image: a, ports: [{port: 80, targetPort: 4294967296}]`, "spec.ports[0].targetPort"},
		"port of a probe overflows":     {container(`livenessProbe: {tcpSocket: {port: 4294967296}}`), "tcpSocket.port"},
		"duplicate variable":            {container(`env: [{name: A}, {name: A}]`), "Duplicate value"},
		"quantity as a fraction":        {cpu(`0.5`), admitted},
		"quantity as an integer":        {cpu(`2`), admitted},
		"quantity with a suffix":        {cpu(`500m`), admitted},
		"quantity, huge exponent":       {cpu(`"1e999999999"`), "limits.cpu"},
		"quantity, fractional exponent": {cpu(`"1e1.5"`), "limits.cpu"},
		"quantity as a word":            {cpu(`half`), "limits.cpu"},
		"quantity as a bool":            {cpu(`true`), "limits.cpu"},
		"quantity as an empty map":      {cpu(`{}`), "limits.cpu"},
		"quantity as a map":             {cpu(`{a: b}`), "limits.cpu"},
		"quantity as an empty list":     {cpu(`[]`), "limits.cpu"},
		"quantity as a list":            {cpu(`[1]`), "limits.cpu"},

		"timestamp":               {created("2026-01-31T10:00:00.5+01:00"), admitted},
		"timestamp in lowercase":  {created("2026-01-31t10:00:00z"), "creationTimestamp"},
		"timestamp, no such day":  {created("2026-02-30T10:00:00Z"), "creationTimestamp"},
		"timestamp, leap second":  {created("2026-01-31T23:59:60Z"), "creationTimestamp"},
		"timestamp, no such zone": {created("2026-01-31T10:00:00+25:00"), "creationTimestamp"},

		"many tolerations":             {tolerations(256), admitted},
		"too many tolerations":         {tolerations(257), "spec.template.spec.tolerations: Too many"},
		"nodePort":                     {`image: a, service: {type: NodePort}, ports: [{port: 80, nodePort: 30080}]`, admitted},
		"nodePort without a type":      {`image: a, ports: [{port: 80, nodePort: 30080}]`, "nodePort requires spec.service.type"},
		"ExternalName":                 {`image: a, service: {type: ExternalName}`, "spec.service.type: Unsupported value"},
		"externalIPs":                  {`image: a, service: {externalIPs: [1.2.3.4]}`, `unknown field "spec.service.externalIPs"`},
		"label of the selector":        {`image: a, service: {labels: {platform.tejo.dev/webapp: b}}`, "spec.service.labels"},
		"label of a shard":             {`image: a, service: {labels: {steadwatch.tejo.dev/shard: b}}`, "spec.service.labels"},
		"annotation of the controller": {`image: a, service: {annotations: {steadwatch.tejo.dev/a: b}}`, "spec.service.annotations"},
		"rolling update":               {`image: a, strategy: {rollingUpdate: {maxSurge: 50%, maxUnavailable: 0}}`, admitted},
		"surge in words":               {`image: a, strategy: {rollingUpdate: {maxSurge: half}}`, "spec.strategy.rollingUpdate.maxSurge"},
		"unknown strategy":             {`image: a, strategy: {type: Canary}`, "spec.strategy.type: Unsupported value"},
		"Recreate with a surge":        {`image: a, strategy: {type: Recreate, rollingUpdate: {maxSurge: 1}}`, "Remove rollingUpdate"},
		"ready after the deadline":     {`image: a, minReadySeconds: 600`, "must be greater than minReadySeconds"},
	} {
		t.Run(name, func(t *testing.T) {
			body := "apiVersion: platform.tejo.dev/v1alpha1\nkind: WebApp\nmetadata: {name: web}\nspec: {" + test.spec + "}"

			err := client.Post().
				Namespace(namespace).
				Resource("webapps").
				Param("dryRun", "All").
				Param("fieldValidation", "Strict"). // as kubectl does
				SetHeader("Content-Type", "application/yaml").
				Body([]byte(body)).
				Do(t.Context()).
				Into(&platform.WebApp{})

			switch {
			case test.wantRejection == admitted && err != nil:
				t.Errorf("got error %v, want the WebApp admitted and decoded", err)
			case test.wantRejection != admitted && (err == nil || !strings.Contains(err.Error(), test.wantRejection)):
				t.Errorf("got error %v, want a rejection with %q", err, test.wantRejection)
			}
		})
	}
}
