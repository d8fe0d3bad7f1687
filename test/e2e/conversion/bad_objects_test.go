package conversion

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// siteV1 is the Go type of a controller for v1. kubectl prefers v2.
type siteV1 struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		CPU     int64  `json:"cpu"`
		Memory  string `json:"memory"`
		Options struct {
			Timeout metav1.Duration `json:"timeout"`
		} `json:"options"`
	} `json:"spec"`
}

func (s *siteV1) DeepCopyObject() runtime.Object { return new(*s) }

// badSites are the specs of objects that an earlier schema has let into v1alpha1.
var badSites = map[string]struct {
	stored       string
	placeholders []string // pairs for a strings.Replacer, which fill in the suggested command
	repaired     string
}{
	"wrong-value": {`{timeout: 1d, options: {}}`, []string{"<value>", "24h"}, `{timeout: 24h, options: {}}`},
	"no-place":    {`{limits: big}`, []string{`"<value>"`, `"1Gi"`, "<value>", "2"}, `{limits: {cpu: 2, memory: 1Gi}}`},
	"in-the-way":  {`{timeout: 5s, options: all}`, []string{"<value>", "5s"}, `{timeout: 5s, options: {}}`},
	"large": {
		`{limits: ` + strings.Repeat("x", 300<<10) + `}`, []string{`"<value>"`, `"1Gi"`, "<value>", "2"}, `{limits: {cpu: 2, memory: 1Gi}}`,
	},
}

func TestBadObjectIsReportedKeptAndRepaired(t *testing.T) {
	f := newFixture(t)
	f.installEarlierRelease()
	for name, site := range badSites {
		f.create("v1alpha1", name, "spec: "+site.stored)
	}
	f.install()
	f.expectList(len(badSites))
	i := e2e.SyncedInformer[*siteV1](f.Fixture, f.ControlPlane.Config(), f.resource("v1"), informer.Options{Namespace: f.Namespace})

	for name, site := range badSites {
		get := func() error {
			_, _, err := i.GetStore().GetByKey(f.Namespace + "/" + name)
			return err
		}
		undecodable, ok := errors.AsType[*informer.UndecodableError](get())
		if !ok {
			t.Fatalf("%s: got the error %v, want an UndecodableError", name, get())
		}
		t.Logf("%s: %.200s", name, undecodable.Error())

		// A controller writes a status and a finalizer in its own version.
		for _, version := range versions[1:] {
			f.patch(version, name, fmt.Sprintf(`status: {endpoint: {address: %s}}`, version), "status")
			f.patch(version, name, fmt.Sprintf(`metadata: {finalizers: [example.com/%s]}`, version))
			f.expect("v1alpha1", name, "spec: "+site.stored)
		}

		command := strings.NewReplacer(site.placeholders...).Replace(undecodable.Fix("sites." + f.group))
		e2e.Output(t, f.AsAdmin("sh", "-c", command))
		f.expect("v1alpha1", name, "spec: "+site.repaired)
		poll.Eventually(t, name+" to be decoded", get)
	}
}

func TestBadObjectIsReplacedAndDeletedInEachVersion(t *testing.T) {
	f := newFixture(t)
	f.installEarlierRelease()
	const spec = `spec: {timeout: 1d, limits: big, options: [all], ports: [7, {num: x}]}`
	for _, version := range versions {
		f.create("v1alpha1", "replaced-in-"+version, spec)
		f.create("v1alpha1", "deleted-in-"+version, spec)
	}
	f.install()

	for _, version := range versions {
		site := f.get(version, "replaced-in-"+version)
		site.Object["spec"] = f.parse(sameSite[version])["spec"]
		_, err := f.sites(version).Update(t.Context(), site, metav1.UpdateOptions{})
		f.Must(err)
		f.expect("v1alpha1", site.GetName(), "spec: "+e2e.ToJSON(f.parse(sameSite["v1alpha1"])["spec"]))
		f.Must(f.sites(version).Delete(t.Context(), "deleted-in-"+version, metav1.DeleteOptions{}))
	}
	f.expectList(len(versions))
}

// The API server stores objects with up to 10,000 levels, and a ConversionReview adds three levels.
func TestDeepestObjectDoesNotStopItsKind(t *testing.T) {
	t.Parallel()
	t.Run("that fits into a review", func(t *testing.T) { testDeepObject(t, 9997, false) })
	t.Run("that can be stored", func(t *testing.T) { testDeepObject(t, 10000, true) })
}

func testDeepObject(t *testing.T, levels int, exceedsReview bool) {
	f := newFixture(t)
	f.install()
	var nested any = "bottom"
	for range levels - 3 { // the other levels are the object, its spec and its values
		nested = []any{nested}
	}
	site := f.site("v1alpha1", "deep", "{}")
	site.Object["spec"] = map[string]any{"values": map[string]any{"a": nested}}
	_, err := f.sites("v1alpha1").Create(t.Context(), site, metav1.CreateOptions{})
	f.Must(err)

	for _, version := range versions[1:] {
		list, err := f.sites(version).List(t.Context(), metav1.ListOptions{})
		if exceedsReview && err != nil && strings.Contains(err.Error(), "error calling MarshalJSON") {
			t.Log("This API server cannot encode the review, and calls no webhook. Only a deletion repairs the kind.")
			f.Must(f.sites("v1alpha1").Delete(t.Context(), "deep", metav1.DeleteOptions{}))
			f.expectList(0)
			return
		}
		f.Must(err)
		f.Check("the objects in "+version, e2e.Equal(len(list.Items), 1))
	}
}
