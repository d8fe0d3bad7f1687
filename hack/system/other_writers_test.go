package system

import (
	"fmt"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller/applicationroute"
	"github.com/steadwatch/steadwatch/pkg/controller/controllertest/poll"
	"github.com/steadwatch/steadwatch/pkg/controller/webapp"
)

// waitForRevertEvent waits for a Warning about the owner of that kind.
func (f *fixture) waitForRevertEvent(kind, want string) {
	f.Helper()
	poll.Eventually(f, "the Event of a revert", func() error {
		reverts := metav1.ListOptions{FieldSelector: "type=Warning,reason=Reverted,involvedObject.kind=" + kind}
		events, err := f.kube.CoreV1().Events(f.ns).List(f.Context(), reverts)
		f.must(err)
		var messages string
		for _, event := range events.Items {
			messages += event.Message + "\n"
		}
		return contains(messages, want)
	})
}

func TestRolloutUndoIsRevertedWithAnEvent(t *testing.T) {
	t.Parallel()
	f := newFixture(t, sharedCluster(t))
	f.startControllers()
	f.createApp(func(s *v1alpha1.WebAppSpec) {
		container := corev1.Container{Name: "app", Env: []corev1.EnvVar{{Name: "OLD", Value: "1"}}}
		s.Template = &corev1.PodTemplateSpec{Spec: corev1.PodSpec{Containers: []corev1.Container{container}}}
	})
	first := f.waitForDeployment("the first version", hasImage("web:1"))
	f.patchApp(`{"image": "web:2", "template": {"spec": {"containers": [{"name": "app"}]}}}`)
	f.waitForDeployment("the second version", hasImage("web:2"))

	f.patchDeployment(types.JSONPatchType, fmt.Sprintf( // as kubectl rollout undo does
		`[{"op": "replace", "path": "/spec/template", "value": %s}, {"op": "replace", "path": "/metadata/annotations", "value": %s}]`,
		toJSON(first.Spec.Template), toJSON(first.Annotations)))
	f.waitForRevertEvent("WebApp", `reverted .spec.template.spec.containers[name="app"].image, changed by field manager "other"`)
	d := f.waitForDeployment("reverted", hasImage("web:2"))
	// The undo has made the other writer the manager of OLD, so that variable stays.
	f.check("the number of variables", equal(len(d.Spec.Template.Spec.Containers[0].Env), 1))

	f.settle()
	f.patchDeployment(types.StrategicMergePatchType, // as kubectl set env does
		`{"spec": {"template": {"spec": {"containers": [{"name": "app", "env": [{"name": "OLD", "$patch": "delete"}]}]}}}}`)
	f.expectWrites()
	f.waitForDeployment("cleaned up", func(d *appsv1.Deployment) bool { return len(d.Spec.Template.Spec.Containers[0].Env) == 0 })
}

func TestServiceIsTakenOverOnceItHasAnOwnerReference(t *testing.T) {
	t.Parallel()
	for name, port := range map[string]corev1.ServicePort{
		"the same port":                     {Port: 8080},
		"another number with the same name": {Name: "http", Port: 80},
		"another number without a name":     {Port: 80},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newFixture(t, sharedCluster(t))
			f.startControllers()
			running, err := f.services().Create(t.Context(), &corev1.Service{
				ObjectMeta: metav1.ObjectMeta{Name: "web"},
				Spec:       corev1.ServiceSpec{Selector: map[string]string{"app": "web"}, Ports: []corev1.ServicePort{port}},
			}, metav1.CreateOptions{})
			f.must(err)
			f.createApp()
			f.check("the message", contains(f.waitForCondition("Degraded", "True AlreadyExists"), "webapp.md#move-a-running-deployment-in"))

			running.OwnerReferences = []metav1.OwnerReference{{
				APIVersion: v1alpha1.SchemeGroupVersion.String(), Kind: "WebApp", Name: "web", UID: f.getApp().UID, Controller: new(true),
			}}
			_, err = f.services().Update(t.Context(), running, metav1.UpdateOptions{})
			f.must(err)
			f.waitForCondition("Degraded", "False AsExpected")

			s, err := f.services().Get(t.Context(), "web", metav1.GetOptions{})
			f.must(err)
			f.check("the ClusterIP", equal(s.Spec.ClusterIP, running.Spec.ClusterIP))
			f.check("the selector", equal(toJSON(s.Spec.Selector), `{"platform.tejo.dev/webapp":"web"}`))
			f.check("the ports", equal(toJSON(s.Spec.Ports), `[{"name":"http","protocol":"TCP","port":8080,"targetPort":"http"}]`))
			f.settle()
			f.expectWrites()
		})
	}
}

// orphanAndAdopt checks that the next WebApp and ApplicationRoute adopt every kind of child. It goes on from tryEverything,
// and does the work of the garbage collector.
func (f *fixture) orphanAndAdopt() {
	f.Helper()
	client := dynamic.NewForConfigOrDie(f.control.Config())
	f.must(f.deployments().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.must(f.services().Delete(f.Context(), "web", metav1.DeleteOptions{}))
	f.createApp()
	f.patchRoute(`{"tlsSecret": "tls"}`)

	const gatewayGroup = "gateway.networking.k8s.io"
	for _, x := range []struct {
		owner    schema.GroupVersionResource
		create   func()
		children []schema.GroupVersionResource
	}{
		{webapp.Resource, func() { f.createApp() }, []schema.GroupVersionResource{
			{Group: "apps", Version: "v1", Resource: "deployments"}, {Version: "v1", Resource: "services"},
		}},
		{applicationroute.Resource, func() { f.createRoute("web", "tls", "web") }, []schema.GroupVersionResource{
			{Group: gatewayGroup, Version: "v1", Resource: "httproutes"}, {Group: gatewayGroup, Version: "v1", Resource: "listenersets"},
		}},
	} {
		owners := client.Resource(x.owner).Namespace(f.ns)
		waitForOwnedChildren := func() {
			owner, err := owners.Get(f.Context(), "web", metav1.GetOptions{})
			f.must(err)
			for _, resource := range x.children {
				poll.Eventually(f, resource.Resource+" to have the current owner", func() error {
					child, err := client.Resource(resource).Namespace(f.ns).Get(f.Context(), "web", metav1.GetOptions{})
					if err != nil {
						return err
					}
					return equal(metav1.IsControlledBy(child, owner), true)
				})
			}
		}
		waitForOwnedChildren()
		f.must(owners.Delete(f.Context(), "web", metav1.DeleteOptions{PropagationPolicy: new(metav1.DeletePropagationOrphan)}))
		for _, resource := range x.children {
			_, err := client.Resource(resource).Namespace(f.ns).Patch(f.Context(), "web", types.MergePatchType,
				[]byte(removeOwners), metav1.PatchOptions{})
			f.must(err)
		}
		_, err := owners.Patch(f.Context(), "web", types.MergePatchType, []byte(`{"metadata": {"finalizers": null}}`),
			metav1.PatchOptions{})
		f.must(err)
		x.create()
		waitForOwnedChildren()
	}
}
