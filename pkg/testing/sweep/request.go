package sweep

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/util/json"

	"github.com/steadwatch/steadwatch/pkg/internal/apipath"
	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

// target identifies the object, collection or subresource that an API request refers to.
type target struct {
	objectKey
	subresource string
}

// targetOf returns the target of a request, based on its URL path. It returns false for
// non-resource requests, such as discovery.
func targetOf(r *http.Request) (target, bool) {
	p, ok := apipath.Parse(strings.TrimSuffix(r.URL.Path, "/"))
	return target{objectKey{p.Resource, p.Namespace, p.Name}, p.Subresource}, ok
}

// resourceName returns the resource and its group, in the form "deployments.apps".
func (t target) resourceName() string { return t.resource.GroupResource().String() }

func (t target) isLease() bool { return t.resourceName() == "leases.coordination.k8s.io" }

// isUntracked reports whether requests for this target are forwarded without being recorded or
// getting faults. This applies to Events and to requests that store nothing, such as a TokenReview.
func (t target) isUntracked() bool {
	switch t.resource.Group {
	case "events.k8s.io", "authentication.k8s.io", "authorization.k8s.io":
		return true
	case "":
		notStored := []string{"exec", "attach", "portforward", "proxy", "token"}
		return t.resource.Resource == "events" || slices.Contains(notStored, t.subresource)
	}
	return false
}

// scope describes the part of the cluster that a run is allowed to use: either one namespace or the
// whole cluster.
type scope struct {
	cluster       *cluster
	namespace     string
	isClusterWide bool
}

// checkWrite returns an error if the object with the given key is outside the scope. Writing such
// an object would interfere with concurrent runs.
func (s scope) checkWrite(key objectKey) error {
	switch {
	case s.isClusterWide, key.namespace == s.namespace, key.resource == namespaces && key.name == s.namespace:
		return nil
	case target{objectKey: key}.isLease():
		return errors.New("all runs would share this Lease: turn leader election off, or move it to $NAMESPACE")
	}
	return errors.New("the object is outside the namespace of the run: use $NAMESPACE, or set clusterWide")
}

// forward sends the request to next. Unless the scope is cluster-wide, it first restricts a list or
// watch across all namespaces to s.namespace. This hides the objects of concurrent runs.
func (s scope) forward(r *http.Request, next http.RoundTripper) (*http.Response, error) {
	t, isResource := targetOf(r)
	readsAllNamespaces := isResource && r.Method == http.MethodGet && t.name == "" && t.namespace == ""
	if s.isClusterWide || !readsAllNamespaces {
		return next.RoundTrip(r)
	}
	switch {
	case t.resource == namespaces:
		query := r.URL.Query()
		query.Set("fieldSelector", strings.TrimPrefix(query.Get("fieldSelector")+",metadata.name="+s.namespace, ","))
		r.URL.RawQuery = query.Encode()
	case s.cluster.isNamespaced(t.resource):
		prefix := strings.TrimSuffix(strings.TrimSuffix(r.URL.Path, "/"), t.resource.Resource)
		r.URL.Path = prefix + "namespaces/" + s.namespace + "/" + t.resource.Resource
	}
	return next.RoundTrip(r)
}

// internalErrorResponse returns a response with status 500. The response has no Retry-After header,
// so client-go does not retry automatically.
func internalErrorResponse() *http.Response {
	return errorResponse(apierrors.NewInternalError(errors.New("the sweep injected this error")))
}

func errorResponse(err *apierrors.StatusError) *http.Response {
	status := err.Status()
	status.APIVersion, status.Kind = "v1", "Status"
	body, _ := json.Marshal(status) // A Status can always be encoded.
	return &http.Response{
		StatusCode:    int(status.Code),
		Header:        http.Header{"Content-Type": {"application/json"}},
		Body:          io.NopCloser(bytes.NewReader(body)),
		ContentLength: int64(len(body)),
	}
}

// roundTripJSON sends the request and returns the response and its decoded body. The caller can
// still read the body. roundTripJSON overrides the Accept header to request JSON, which every
// client can decode.
func roundTripJSON(r *http.Request, next http.RoundTripper) (*http.Response, *unstructured.Unstructured, error) {
	r.Header.Set("Accept", "application/json")
	// Without this header, the transport decompresses the response.
	r.Header.Del("Accept-Encoding")
	response, err := next.RoundTrip(r)
	if err != nil {
		return nil, nil, err
	}
	response, body, err := roundtrip.ReadBody(response)
	if err != nil {
		return nil, nil, err
	}
	object := &unstructured.Unstructured{}
	_ = json.Unmarshal(body, &object.Object) // Some errors are plain text.
	return response, object, nil
}

// dryRunOf returns a copy of the write request r with dryRun=All set. It buffers the body, so that
// r can still be sent afterward.
func dryRunOf(r *http.Request) (*http.Request, error) {
	dryRun := r.Clone(r.Context())
	query := dryRun.URL.Query()
	query.Set("dryRun", "All")
	dryRun.URL.RawQuery = query.Encode()
	if r.Body == nil {
		return dryRun, nil
	}
	body, err := io.ReadAll(r.Body)
	r.Body = io.NopCloser(bytes.NewReader(body))
	dryRun.Body = io.NopCloser(bytes.NewReader(body))
	return dryRun, err
}
