package shared

import (
	"net/http"
	"net/http/httptest"
	"testing"
)

func TestWhichResponsesAreLimited(t *testing.T) {
	for url, want := range map[string]bool{
		"/api/v1/namespaces/prod/pods":                            true,
		"/api/v1/namespaces/proxy/pods":                           true,
		"/clusters/west/apis/apps/v1/deployments":                 true,
		"/apis/apps/v1/namespaces/prod/deployments/web/status":    true,
		"/api/v1/pods?watch=true":                                 false,
		"/api/v1/namespaces/api/pods/web/log":                     false,
		"/api/v1/namespaces/prod/services/web/proxy/api/v1/query": false,
		"/openapi/v3/apis/apps/v1":                                false,
	} {
		if got := returnsObjects(httptest.NewRequest(http.MethodGet, url, nil)); got != want {
			t.Errorf("%s: got %t, want %t", url, got, want)
		}
	}
}
