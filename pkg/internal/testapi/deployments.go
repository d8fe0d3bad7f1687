package testapi

import (
	"fmt"
	"net/http"
	"net/http/httptest"
)

// NewDeploymentServer starts a fake API server for examples. The server lists two Deployments in
// the namespace "prod": "good" has 3 replicas, and "bad" is undecodable.
func NewDeploymentServer() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("watch") {
			<-r.Context().Done()
			return
		}
		fmt.Fprint(w, `{"metadata": {"resourceVersion": "2"}, "items": [
			{"metadata": {"namespace": "prod", "name": "bad"}, "spec": {"replicas": "three"}},
			{"metadata": {"namespace": "prod", "name": "good"}, "spec": {"replicas": 3}}]}`)
	}))
}
