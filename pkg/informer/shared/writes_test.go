package shared_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/features"
	featurestesting "k8s.io/client-go/features/testing"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

func TestDryRunDeletesNothing(t *testing.T) {
	for _, cbor := range []bool{false, true} {
		t.Run(fmt.Sprint("cbor=", cbor), func(t *testing.T) {
			featurestesting.SetFeatureDuringTest(t, features.ClientsAllowCBOR, cbor)
			featurestesting.SetFeatureDuringTest(t, features.ClientsPreferCBOR, cbor)
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				if r.URL.Query().Has("watch") {
					<-r.Context().Done()
					return
				}
				fmt.Fprint(w, `{"metadata":{"resourceVersion":"1"},"items":[{"metadata":{"name":"a","uid":"1","resourceVersion":"1"}}]}`)
			}))
			t.Cleanup(server.Close)
			f := shared.NewFactory(&rest.Config{Host: server.URL}, shared.FactoryOptions{})
			resource := corev1.SchemeGroupVersion.WithResource("nodes")
			nodes := shared.ClusterWide[*corev1.Node](f.NewScope(t.Context()), resource, shared.Options{})
			f.Start(t.Context())
			if err := informer.WaitForCacheSync(t.Context(), f.Monitor().Informers()...); err != nil {
				t.Fatal(err)
			}
			client := dynamic.NewForConfigOrDie(f.ClientConfig()).Resource(nodes.Resource())
			if err := client.Delete(t.Context(), "a", metav1.DeleteOptions{DryRun: []string{metav1.DryRunAll}}); err != nil {
				t.Fatal(err)
			}
			if node, _ := nodes.Get(cache.ObjectName{Name: "a"}); node.DeletionTimestamp != nil {
				t.Error("got a deletionTimestamp after a dry run, want none")
			}
		})
	}
}
