package webapp

import (
	"regexp"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/types"

	"github.com/steadwatch/steadwatch/test/e2e"
)

// blockWithForgedKey rolls out the WebApp "web", and adds a key that holds a map to the controller's
// entry in the managedFields of its Deployment. It returns the message of the Ready condition.
func blockWithForgedKey(f *e2e.Fixture) string {
	f.StartControllers()
	f.CreateApp(e2e.DrainForAnHour)
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
	f.PatchDeployment(types.JSONPatchType, `[
		{"op": "test", "path": "/metadata/managedFields/0/manager", "value": "steadwatch-webapp"},
		{"op": "add", "path": "/metadata/managedFields/0/fieldsV1/f:x", "value": {"k:{\"a\":{}}": {}}}]`)
	f.PatchApp(`{"image": "web:2", "replicas": null}`)
	return f.WaitForCondition("Ready", "False Invalid")
}

func TestMessageAboutAForgedKeyRepairsTheDeployment(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	message := blockWithForgedKey(f)
	f.WaitForDeployment("the old image", e2e.HasImage("web:1"))
	patch := regexp.MustCompile(`field manager "steadwatch-webapp".* kubectl patch --type=json -p '(.+)'`).FindStringSubmatch(message)
	if patch == nil {
		t.Fatalf("got the message %q, want the field manager and a patch", message)
	}

	f.PatchDeployment(types.JSONPatchType, strings.Replace(patch[1], "/N", "/0", 1))

	d := f.WaitForDeployment("the new image", e2e.HasImage("web:2"))
	f.Check("the retained replicas", e2e.Equal(*d.Spec.Replicas, 2))
	f.RollOut()
	f.WaitForCondition("Ready", "True Available")
}

func TestWebAppWithAForgedKeyIsDrainedAndDeleted(t *testing.T) {
	t.Parallel()
	f := e2e.NewFixture(t, e2e.SharedControlPlane(t))
	blockWithForgedKey(f)

	f.Must(f.WebApps.Delete(t.Context(), "web", metav1.DeleteOptions{}))

	f.WaitForDeployment("no replicas", e2e.HasReplicas(0))
	f.RollOut()
	f.WaitUntilAppIsGone()
}
