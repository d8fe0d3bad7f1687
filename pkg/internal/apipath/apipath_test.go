package apipath

import (
	"testing"

	"k8s.io/apimachinery/pkg/runtime/schema"
)

var (
	pods        = schema.GroupVersionResource{Version: "v1", Resource: "pods"}
	namespaces  = schema.GroupVersionResource{Version: "v1", Resource: "namespaces"}
	deployments = schema.GroupVersionResource{Group: "apps", Version: "v1", Resource: "deployments"}
)

func TestParse(t *testing.T) {
	namedStatus := schema.GroupVersionResource{Group: "example.com", Version: "v2", Resource: "status"}
	for path, want := range map[string]Path{
		"/api/v1/pods":                     {Resource: pods},
		"/api/v1/namespaces/n/pods":        {Resource: pods, Namespace: "n"},
		"/api/v1/namespaces/n/pods/p":      {Resource: pods, Namespace: "n", Name: "p"},
		"/api/v1/namespaces/n/pods/status": {Resource: pods, Namespace: "n", Name: "status"},
		"/api/v1/namespaces/n/pods/p/eviction": {
			Resource:    pods,
			Namespace:   "n",
			Name:        "p",
			Subresource: "eviction",
		},
		"/api/v1/namespaces":            {Resource: namespaces},
		"/api/v1/namespaces/n":          {Resource: namespaces, Name: "n"},
		"/api/v1/namespaces/status":     {Resource: namespaces, Name: "status"},
		"/api/v1/namespaces/n/status":   {Resource: namespaces, Name: "n", Subresource: "status"},
		"/api/v1/namespaces/n/finalize": {Resource: namespaces, Name: "n", Subresource: "finalize"},
		"/apis/apps/v1/deployments":     {Resource: deployments},
		"/apis/apps/v1/namespaces/n/deployments/d/scale": {
			Resource:    deployments,
			Namespace:   "n",
			Name:        "d",
			Subresource: "scale",
		},
		"/apis/example.com/v2/namespaces/n/status": {Resource: namedStatus, Namespace: "n"},

		// Parse rejects these paths.
		"":                         {},
		"/":                        {},
		"/api/v1":                  {},
		"/apis/apps/v1":            {},
		"/openapi/v3/api/v1":       {},
		"api/v1/pods":              {},
		"/api/v1/pods/":            {},
		"/api/v1/namespaces//pods": {},
		"/api/v1/namespaces/n/pods/p/proxy/index": {},
		"/k8s/clusters/c-1/api/v1/pods":           {},
	} {
		got, ok := Parse(path)
		if wantOK := want != (Path{}); got != want || ok != wantOK {
			t.Errorf("%q: got %+v and %t, want %+v and %t", path, got, ok, want, wantOK)
		}
	}
}

func TestParseSuffix(t *testing.T) {
	isCollection := func(p Path) bool { return p.Name == "" }
	for path, want := range map[string]Path{
		"/api/v1/pods":                             {Resource: pods},
		"/api/v1/namespaces/api/pods":              {Resource: pods, Namespace: "api"},
		"/apis/apps/v1/namespaces/api/deployments": {Resource: deployments, Namespace: "api"},
		"/api/v1/namespaces/n/pods/p":              {},
	} {
		for _, prefix := range []string{"", "/k8s/clusters/c-1", "/api", "/apis/clusters/c-1", "https://api.example.com"} {
			got, ok := ParseSuffix(prefix+path, isCollection)
			if wantOK := want != (Path{}); got != want || ok != wantOK {
				t.Errorf("%q: got %+v and %t, want %+v and %t", prefix+path, got, ok, want, wantOK)
			}
		}
	}
}
