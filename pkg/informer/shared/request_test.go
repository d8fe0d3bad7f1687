package shared

import (
	"net/http"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	coreclient "k8s.io/client-go/kubernetes/typed/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
	"github.com/steadwatch/steadwatch/pkg/internal/testapi"
)

func TestInformerThatIsRequestedDuringAWriteHasItsResult(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		server, configMaps := serverWith(t), corev1.SchemeGroupVersion.WithResource("configmaps")
		var f *Factory
		var late *Informer[*corev1.ConfigMap]
		f = NewFactory(testapi.Config(roundtrip.Func(func(sent *http.Request) (*http.Response, error) {
			if sent.Method == http.MethodPost && strings.HasSuffix(sent.URL.Path, "/configmaps") {
				late = Namespaced[*corev1.ConfigMap](f.NewScope(t.Context()), configMaps, Options{})
				synctest.Wait()
				server.Reject(isWatch)
			}
			return server.RoundTrip(sent)
		})), FactoryOptions{})
		f.Start(testapi.LogToTest(t.Context(), t))

		created := testapi.ConfigMap("prod", "new")
		_, err := coreclient.NewForConfigOrDie(f.ClientConfig()).ConfigMaps("prod").Create(t.Context(), created, metav1.CreateOptions{})
		testapi.CheckError(t, "Create", err, "")

		_, err = late.Get(cache.MetaObjectToName(created))
		testapi.CheckError(t, "Get", err, "")
	})
}
