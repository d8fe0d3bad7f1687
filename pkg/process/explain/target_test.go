package explain

import (
	"context"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/rest"

	"github.com/steadwatch/steadwatch/pkg/apis/platform/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
)

// secretsServer adds empty lists of Secrets to an apiServer. It denies the requests whose URL contains forbidden.
type secretsServer struct {
	*apiServer
	forbidden string
}

func (s secretsServer) RoundTrip(r *http.Request) (*http.Response, error) {
	response := httptest.NewRecorder()
	response.Header().Set("Content-Type", "application/json")
	switch {
	case strings.Contains(r.URL.String(), s.forbidden):
		response.WriteHeader(http.StatusForbidden)
	case strings.HasSuffix(r.URL.Path, "/secrets") && !r.URL.Query().Has("watch"):
		_, _ = response.WriteString(`{"metadata": {"resourceVersion": "5"}, "items": []}`)
	default:
		return s.apiServer.RoundTrip(r)
	}
	return response.Result(), nil
}

// The object prod/web is Ready, and one informer of Secrets is stale.
func TestAStaleCacheMarksTheObjectsThatNeedIt(t *testing.T) {
	tenants := []string{"test", "prod"}
	tests := []struct {
		name        string
		namespaces  []string // of the Factory
		clusterWide bool     // WebApps are watched in all namespaces regardless
		secrets     []shared.Options
		forbidden   string
		wantStale   string // empty if the object has converged
	}{
		{
			name:      "fixed to another namespace",
			secrets:   []shared.Options{{Namespace: "system"}},
			forbidden: "system/secrets",
			wantStale: "secrets in namespace system",
		},
		{
			name:      "fixed to another namespace, beside one that is fixed to the object's",
			secrets:   []shared.Options{{Namespace: "prod"}, {Namespace: "system"}},
			forbidden: "system/secrets",
			wantStale: "secrets in namespace system",
		},
		{
			name:       "the object's namespace",
			namespaces: tenants,
			secrets:    []shared.Options{{}},
			forbidden:  "prod/secrets",
			wantStale:  "secrets",
		},
		{
			name:       "another tenant's namespace",
			namespaces: tenants,
			secrets:    []shared.Options{{Namespace: "prod"}, {}, {Namespace: "system"}},
			forbidden:  "test/secrets",
		},
		{
			name:        "another tenant's namespace, and WebApps are watched in all",
			namespaces:  tenants,
			clusterWide: true,
			secrets:     []shared.Options{{}},
			forbidden:   "test/secrets",
		},
		{
			name:       "a second request is fixed to another namespace",
			namespaces: tenants,
			secrets:    []shared.Options{{}, {Namespace: "zone"}},
			forbidden:  "zone/secrets",
			wantStale:  "secrets in namespace zone",
		},
		{
			name:       "a second request is fixed to another tenant's namespace",
			namespaces: tenants,
			secrets:    []shared.Options{{}, {Namespace: "test"}},
			forbidden:  "test/secrets",
			wantStale:  "secrets in namespace test",
		},
		{
			name:       "each tenant's namespace has a request of its own",
			namespaces: tenants,
			secrets:    []shared.Options{{Namespace: "prod"}, {Namespace: "test"}},
			forbidden:  "test/secrets",
			wantStale:  "secrets in namespace test",
		},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const webApps = "/apis/platform.tejo.dev/v1alpha1/namespaces/"
				app, listed := webApp("web", ready), metav1.ListMeta{ResourceVersion: "5"}
				server := &apiServer{list: []any{app}, responses: map[string]any{
					webPath:                  app,
					webApps + "prod/webapps": v1alpha1.WebAppList{ListMeta: listed, Items: []v1alpha1.WebApp{*app}},
					webApps + "test/webapps": v1alpha1.WebAppList{ListMeta: listed, Items: []v1alpha1.WebApp{}},
				}}
				config := &rest.Config{Host: "http://apiserver", Transport: secretsServer{server, test.forbidden}}
				factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: test.namespaces})
				c := Target{Resource: webAppResource, Queue: newQueue(t, "webapp")}
				if test.clusterWide {
					shared.ClusterWide[*v1alpha1.WebApp](factory.NewScope(t.Context()), webAppResource, shared.Options{})
				} else {
					shared.Namespaced[*v1alpha1.WebApp](factory.NewScope(t.Context()), webAppResource, shared.Options{})
				}
				secretResource := corev1.SchemeGroupVersion.WithResource("secrets")
				for _, options := range test.secrets {
					shared.Namespaced[*corev1.Secret](factory.NewScope(t.Context()), secretResource, options)
				}
				c.Informers = factory.Monitor().Informers()
				ctx, cancel := context.WithCancel(t.Context())
				defer synctest.Wait()
				defer cancel()
				factory.Start(ctx)
				synctest.Wait()
				if err := informer.SyncError("prod", c.Informers...); (err != nil) != (test.wantStale != "") {
					t.Errorf("got the SyncError %v, want it to agree that %q is stale", err, test.wantStale)
				}

				handler := newHandler(t, config, nil, c)
				page := getJSON[struct{ Objects []diagnosis }](t, handler, "/debug/pipeline")
				terminal := getJSON[diagnosis](t, handler, "/debug/explain?key=prod/web&format=json")

				want := "converged: "
				if test.wantStale != "" {
					want = "broken: the cache of " + test.wantStale + " is stale"
				}
				for view, d := range map[string]diagnosis{"page": page.Objects[0], "terminal": terminal} {
					if got := d.String(); !strings.HasPrefix(got, want) {
						t.Errorf("%s: got %q, want it to begin with %q", view, got, want)
					}
				}
			})
		})
	}
}
