package sweep

import (
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"regexp"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/runtime/schema"
)

// target is what a request is about.
type target struct {
	objectKey
	subresource string
}

var resourcePath = regexp.MustCompile(`^/(?:api|apis/([^/]+))/([^/]+)(?:/namespaces/([^/]+))?/([^/]+)(?:/([^/]+))?(?:/([^/]+))?/?$`)

// targetOf returns false for a request that is not about a resource, such as discovery.
func targetOf(r *http.Request) (target, bool) {
	m := resourcePath.FindStringSubmatch(r.URL.Path)
	if m == nil {
		return target{}, false
	}
	t := target{objectKey{schema.GroupVersionResource{Group: m[1], Version: m[2], Resource: m[4]}, m[3], m[5]}, m[6]}
	if t.resource.Group == "" && (m[4] == "status" || m[4] == "finalize") {
		t = target{objectKey{resource: namespaces, name: m[3]}, m[4]}
	}
	return t, true
}

// resourceName has the form deployments.apps.
func (t target) resourceName() string { return t.resource.GroupResource().String() }

func (t target) isLease() bool { return t.resourceName() == "leases.coordination.k8s.io" }

// isIncidental reports whether the target is no part of a controller's result: an Event, or a question that is not stored.
func (t target) isIncidental() bool {
	switch t.resource.Group {
	case "events.k8s.io", "authentication.k8s.io", "authorization.k8s.io":
		return true
	case "":
		notStored := []string{"exec", "attach", "portforward", "proxy", "token"}
		return t.resource.Resource == "events" || slices.Contains(notStored, t.subresource)
	}
	return false
}

// confine restricts a list or watch of all namespaces to one.
func (c *cluster) confine(r *http.Request, t target, namespace string) {
	switch {
	case r.Method != http.MethodGet || t.name != "" || t.namespace != "":
	case t.resource == namespaces:
		query := r.URL.Query()
		query.Set("fieldSelector", strings.TrimPrefix(query.Get("fieldSelector")+",metadata.name="+namespace, ","))
		r.URL.RawQuery = query.Encode()
	case c.isNamespaced(t.resource):
		prefix := strings.TrimSuffix(strings.TrimSuffix(r.URL.Path, "/"), t.resource.Resource)
		r.URL.Path = prefix + "namespaces/" + namespace + "/" + t.resource.Resource
	}
}

// timeoutResponse is what an API server sends if it does not know whether a write has been stored.
func timeoutResponse() *http.Response {
	status := apierrors.NewTimeoutError("request did not complete within the allotted timeout", 0).Status()
	status.APIVersion, status.Kind = "v1", "Status"
	body, _ := json.Marshal(status) // a constant
	return &http.Response{
		StatusCode:    int(status.Code),
		Header:        http.Header{"Content-Type": {"application/json"}},
		Body:          io.NopCloser(bytes.NewReader(body)),
		ContentLength: int64(len(body)),
	}
}
