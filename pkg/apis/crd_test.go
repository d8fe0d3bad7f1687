package apis_test

import (
	"bytes"
	"os"
	"path/filepath"
	"testing"

	"k8s.io/apimachinery/pkg/runtime"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	platform "github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer/informertest"
)

// The known fields have a CEL rule, which informertest cannot evaluate. A pattern in its place would refuse the value with
// a regular expression for a message. TestWebAppSchema and TestApplicationRouteSchema try the rules on an API server.
func TestCRDsAdmitOnlyWhatDecodes(t *testing.T) {
	for _, test := range []struct {
		file   string
		object runtime.Object
		known  []string
	}{
		{"platform.tejo.dev_webapps.yaml", &platform.WebApp{}, []string{"spec.drainTimeout"}},
		{"networking.tejo.dev_applicationroutes.yaml", &networking.ApplicationRoute{}, []string{"spec.timeout"}},
	} {
		crd, err := os.ReadFile(filepath.Join("../../manifests/crd", test.file))
		if err != nil {
			t.Fatal(err)
		}
		// Kubernetes 1.33 does not enforce the format int32, so the CRDs must not count on it.
		file := filepath.Join(t.TempDir(), test.file)
		if err := os.WriteFile(file, bytes.ReplaceAll(crd, []byte("format: int32"), []byte("format: int64")), 0o600); err != nil {
			t.Fatal(err)
		}
		informertest.CheckCRD(t, file, test.object, test.known...)
	}
}
