package webapp

import (
	"fmt"
	"os"
	"testing"
	"testing/fstest"

	"github.com/steadwatch/steadwatch/pkg/testing/controlplane"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// copiedWebApp returns a WebApp whose pod template and whose claim template have the given metadata.
func copiedWebApp(namespace, metadata string) []byte {
	return fmt.Appendf(nil, `
apiVersion: platform.tejo.dev/v1alpha1
kind: WebApp
metadata: {name: web, namespace: %s}
spec:
  template:
    metadata: {%[2]s}
    spec:
      containers: [{name: app, image: "web:1"}]
      volumes:
      - name: scratch
        ephemeral:
          volumeClaimTemplate:
            metadata: {%[2]s}
            spec: {accessModes: [ReadWriteOnce], resources: {requests: {storage: 1Gi}}}`, namespace, metadata)
}

// A template that was exported before Kubernetes 1.34 has "creationTimestamp: null".
func TestCreationTimestampOfACopiedTemplateCausesNoRollout(t *testing.T) {
	t.Parallel()
	for name, apply := range map[string]func(*e2e.Fixture, []byte){
		"server-side apply": func(f *e2e.Fixture, manifest []byte) { f.Must(f.ControlPlane.Apply(f.Context(), manifest)) },
		"Helm":              applyWithHelm,
	} {
		t.Run(name, func(t *testing.T) {
			f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
			f.StartControllers()
			for _, metadata := range []string{
				"creationTimestamp: null",
				`creationTimestamp: "2026-01-01T00:00:00Z"`,
				`creationTimestamp: "9999-12-31T23:59:59-23:00"`, // in UTC, this year has five digits
				"labels: {}",
				"creationTimestamp: null",
			} {
				apply(f, copiedWebApp(f.Namespace, metadata))

				f.RollOut()
				f.WaitForCondition("Ready", "True Available")
				d := f.WaitForDeployment("the image", e2e.HasImage("web:1"))
				f.Check("the Deployment's generation with "+metadata, e2e.Equal(d.Generation, 1))
			}
		})
	}
}

func applyWithHelm(f *e2e.Fixture, manifest []byte) {
	chart := f.TempDir()
	f.Must(os.CopyFS(chart, fstest.MapFS{
		"Chart.yaml":            {Data: []byte("{apiVersion: v2, name: web, version: 1.0.0}")},
		"templates/webapp.yaml": {Data: manifest},
	}))
	e2e.Output(f, f.AsAdmin(controlplane.Binary(f, "helm"), "upgrade", "--install", "web", chart, "--namespace="+f.Namespace))
}
