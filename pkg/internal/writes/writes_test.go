package writes

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
)

// The path of a namespaced object starts with the path of its Namespace, so the two are easy to
// confuse.
func TestParseFindsTheObject(t *testing.T) {
	const none = ""
	for path, want := range map[string]string{
		"/api/v1/namespaces":                         "v1 namespaces ",
		"/api/v1/namespaces/n":                       "v1 namespaces n",
		"/api/v1/namespaces/n/status":                "v1 namespaces n",
		"/api/v1/nodes/status/status":                "v1 nodes status",
		"/api/v1/namespaces/n/pods":                  "v1 pods n/",
		"/api/v1/namespaces/api/pods/p":              "v1 pods api/p",
		"/api/v1/namespaces/n/pods/p/eviction":       "v1 pods n/p",
		"/api/v1/namespaces/n/pods/p/proxy/eviction": none,
		"/api/v1/namespaces/n/pods/p/exec":           none,
		"/api/v1/namespaces/n/pods/p?dryRun=All":     none,
		"/apis/metrics.k8s.io/v1/namespaces/n/pods":  "metrics.k8s.io/v1 pods n/",
	} {
		for _, cluster := range []string{"", "/api/k8s/clusters/c-1", "/api"} {
			got := none
			if w, ok := Parse(httptest.NewRequest(http.MethodPost, cluster+path, nil)); ok {
				got = fmt.Sprint(w.Resource.GroupVersion(), " ", w.Resource.Resource, " ", w.Key)
			}
			if got != want {
				t.Errorf("%s: got %q, want %q", cluster+path, got, want)
			}
		}
	}
}
