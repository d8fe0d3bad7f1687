package system

import (
	"context"
	"fmt"
	"net/http"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/kubernetes"
	corelisters "k8s.io/client-go/listers/core/v1"
	"k8s.io/client-go/metadata"
	"k8s.io/client-go/tools/cache"

	networking "github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// Listers return every kind of write while no watch is open, and forget it when the watch has caught up.
func TestReadYourWrites(t *testing.T) {
	w, ctx := newBareWorld(t), t.Context()
	frozen, thaw := context.WithCancel(ctx)
	defer thaw()
	f := informer.NewFactory(w.intercepted(func(r *http.Request, next http.RoundTripper) (*http.Response, error) {
		if r.URL.Query().Has("watch") {
			<-frozen.Done()
		}
		return next.RoundTrip(r)
	}), w.ns)
	selected := informer.Namespaced[*corev1.ConfigMap](f, configMaps, informer.Options{LabelSelector: "!other"})
	partial := informer.Namespaced[*metav1.PartialObjectMetadata](f, configMaps, informer.Options{Transform: informer.StripManagedFields})
	routes := informer.Namespaced[*networking.ApplicationRoute](f, resource, informer.Options{})
	namespaces := informer.ClusterScoped[*corev1.Namespace](f, corev1.SchemeGroupVersion.WithResource("namespaces"), informer.Options{})
	w.must(f.Start(ctx))
	informer.WaitForCacheSync(ctx, f.Informers()...)

	kube := kubernetes.NewForConfigOrDie(f.ClientConfig())
	client, dryRun := kube.CoreV1().ConfigMaps(w.ns), []string{metav1.DryRunAll}
	expect := func(reason string, err error, want string) {
		t.Helper()
		all, _ := corelisters.NewConfigMapLister(selected.GetIndexer()).ConfigMaps(w.ns).List(labels.Everything())
		got := ""
		for _, m := range all {
			got += fmt.Sprint(m.Data["k"], " deleted=", m.DeletionTimestamp != nil)
		}
		if err != nil || got != want {
			t.Fatalf("%s: %q, %v, want %q", reason, got, err, want)
		}
	}
	m, err := client.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{GenerateName: "x-"}, Data: map[string]string{"k": "1"}}, metav1.CreateOptions{})
	expect("create", err, "1 deleted=false")
	if o, err := partial.Get(cache.MetaObjectToName(m)); err != nil || o.ManagedFields != nil || m.ManagedFields == nil {
		t.Errorf("a second informer with a Transform has %v, %v", o, err)
	}
	_, err = client.Patch(ctx, m.Name, types.MergePatchType, []byte(`{"data":{"k":"2"}}`), metav1.PatchOptions{})
	expect("patch", err, "2 deleted=false")
	_, err = client.Patch(ctx, m.Name, types.MergePatchType, []byte(`{"data":{"k":"3"}}`), metav1.PatchOptions{DryRun: dryRun})
	expect("dry run", err, "2 deleted=false")
	_, err = metadata.NewForConfigOrDie(f.ClientConfig()).Resource(configMaps).Namespace(w.ns).
		Patch(ctx, m.Name, types.MergePatchType, []byte(`{"metadata":{"labels":{"a":"b"}}}`), metav1.PatchOptions{})
	expect("a response with only metadata", err, "2 deleted=false")
	_, err = client.Create(ctx, &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "y", Labels: labels.Set{"other": ""}}}, metav1.CreateOptions{})
	expect("outside the selector", err, "2 deleted=false")
	expect("dry run of a delete", client.Delete(ctx, m.Name, metav1.DeleteOptions{DryRun: dryRun}), "2 deleted=false")
	expect("delete", client.Delete(ctx, m.Name, metav1.DeleteOptions{}), "2 deleted=true")

	_, err = kube.CoreV1().Namespaces().Patch(ctx, w.ns, types.MergePatchType,
		[]byte(`{"status":{"conditions":[{"type":"A","status":"True"}]}}`), metav1.PatchOptions{}, "status")
	if o, _ := namespaces.Get(cache.ObjectName{Name: w.ns}); err != nil || len(o.Status.Conditions) != 1 {
		t.Errorf("the status of a cluster-scoped object: %v, %v", o, err)
	}
	_, err = dynamic.NewForConfigOrDie(f.ClientConfig()).Resource(resource).Namespace(w.ns).Create(ctx, route("bad", "1"), metav1.CreateOptions{})
	if _, getErr := routes.Get(cache.NewObjectName(w.ns, "bad")); !informer.IsUndecodable(err) || !informer.IsUndecodable(getErr) {
		t.Errorf("an undecodable response: %v, %v", err, getErr)
	}

	w.must(w.kube.CoreV1().ConfigMaps(w.ns).Delete(ctx, "y", metav1.DeleteOptions{})) // by another client
	thaw()
	eventually(t, "empty caches", func() bool { return len(selected.GetIndexer().List())+len(partial.GetIndexer().List()) == 0 })
}
