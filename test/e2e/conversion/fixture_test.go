package conversion

import (
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	apiextensionsv1 "k8s.io/apiextensions-apiserver/pkg/apis/apiextensions/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/yaml"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/conversion"
	"github.com/steadwatch/steadwatch/test/e2e"
)

func TestMain(m *testing.M) { e2e.Main(m) }

var versions = []string{"v1alpha1", "v1", "v2"}

// fixture holds a CRD from testdata/sites.yaml in a group of its own. It does not install the CRD.
type fixture struct {
	*e2e.Fixture
	client  dynamic.Interface
	crd     *unstructured.Unstructured
	group   string
	service types.NamespacedName
}

func newFixture(t *testing.T) *fixture {
	t.Parallel()
	f := &fixture{Fixture: e2e.NewFixture(t, e2e.SharedControlPlane(t))}
	f.client = dynamic.NewForConfigOrDie(f.ControlPlane.Config())
	f.group = f.Namespace + ".example.com"
	f.service = types.NamespacedName{Namespace: f.Namespace, Name: "conversion"}
	f.crd = &unstructured.Unstructured{Object: f.parse(strings.ReplaceAll(e2e.ReadFile(t, "testdata/sites.yaml"), "GROUP", f.group))}
	f.Must(conversion.Configure(f.crd, f.service))
	return f
}

// install applies the CRD, whose conversion the control plane then serves.
func (f *fixture) install() {
	f.Helper()
	f.Must(f.ControlPlane.Apply(f.Context(), []byte(e2e.ToJSON(f.crd))))
}

// installEarlierRelease applies a CRD that has only v1alpha1, and accepts any fields.
func (f *fixture) installEarlierRelease() {
	f.Helper()
	f.Must(f.ControlPlane.Apply(f.Context(), fmt.Appendf(nil, `
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: sites.%[1]s}
spec:
  group: %[1]s
  scope: Namespaced
  names: {kind: Site, plural: sites}
  versions:
  - {name: v1alpha1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}`,
		f.group)))
}

func (f *fixture) crds() dynamic.ResourceInterface {
	return f.client.Resource(apiextensionsv1.SchemeGroupVersion.WithResource("customresourcedefinitions"))
}

func (f *fixture) resource(version string) schema.GroupVersionResource {
	return schema.GroupVersionResource{Group: f.group, Version: version, Resource: "sites"}
}

func (f *fixture) sites(version string) dynamic.ResourceInterface {
	return f.client.Resource(f.resource(version)).Namespace(f.Namespace)
}

func (f *fixture) parse(text string) (object map[string]any) {
	f.Helper()
	f.Must(yaml.Unmarshal([]byte(text), &object))
	return object
}

// site returns an object with the given fields, which are in YAML.
func (f *fixture) site(version, name, fields string) *unstructured.Unstructured {
	f.Helper()
	site := &unstructured.Unstructured{Object: f.parse(fields)}
	site.SetGroupVersionKind(f.resource(version).GroupVersion().WithKind("Site"))
	site.SetName(name)
	return site
}

func (f *fixture) create(version, name, fields string) {
	f.Helper()
	_, err := f.sites(version).Create(f.Context(), f.site(version, name, fields), metav1.CreateOptions{})
	f.Must(err)
}

func (f *fixture) get(version, name string) *unstructured.Unstructured {
	f.Helper()
	site, err := f.sites(version).Get(f.Context(), name, metav1.GetOptions{})
	f.Must(err)
	return site
}

func (f *fixture) patch(version, name, patch string, subresources ...string) {
	f.Helper()
	body := []byte(e2e.ToJSON(f.parse(patch)))
	_, err := f.sites(version).Patch(f.Context(), name, types.MergePatchType, body, metav1.PatchOptions{}, subresources...)
	f.Must(err)
}

// expect reads an object in a version, and checks each top-level field that is in want.
func (f *fixture) expect(version, name, want string) {
	f.Helper()
	got := f.get(version, name)
	for field, content := range f.parse(want) {
		if diff := cmp.Diff(content, got.Object[field]); diff != "" {
			f.Errorf("the %s of %s in %s (-want +got):\n%s", field, name, version, diff)
		}
	}
}

// expectList lists the objects in each version, from the watch cache and from etcd.
func (f *fixture) expectList(count int) {
	f.Helper()
	for _, version := range versions {
		cached, err := f.sites(version).List(f.Context(), metav1.ListOptions{})
		f.Must(err)
		f.Check("the objects in "+version, e2e.Equal(len(cached.Items), count))
		exact := metav1.ListOptions{ResourceVersion: cached.GetResourceVersion(), ResourceVersionMatch: metav1.ResourceVersionMatchExact}
		stored, err := f.sites(version).List(f.Context(), exact)
		f.Must(err)
		f.Check("the objects of an exact list in "+version, e2e.Equal(len(stored.Items), count))
	}
}
