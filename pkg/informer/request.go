package informer

import (
	"net/http"
	"strings"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/internal/apipath"
	"github.com/steadwatch/steadwatch/pkg/internal/writes"
)

// write describes a request that changes an object, and says what its response contains.
type write struct {
	writes.Request
	returns content
}

// content is what the response to a successful write contains.
type content int

const (
	wholeObject   content = iota
	onlyMetadata          // a PartialObjectMetadata
	somethingElse         // for example a Scale, a Status or a Table
)

// subresources lists the subresources that change their object, apart from status and eviction.
// Others, such as token, exec and proxy, change nothing that an informer caches.
var subresources = map[string]content{
	"approval":            wholeObject,
	"binding":             somethingElse,
	"ephemeralcontainers": wholeObject,
	"finalize":            wholeObject,
	"resize":              wholeObject,
	"scale":               somethingElse,
}

// parseWrite describes the write that r performs. It returns false if r changes no object.
func parseWrite(r *http.Request) (write, bool) {
	request, ok := writes.Parse(r)
	w := write{Request: request}
	if !ok {
		if w, ok = parseSubresourceWrite(r); !ok {
			return write{}, false
		}
	}
	switch accept := r.Header.Get("Accept"); {
	case w.Resource == corev1.SchemeGroupVersion.WithResource("bindings"):
		// This is the older form of the subresource pods/binding.
		w.Key = w.ObjectKey()
		w.Resource.Resource = "pods"
		w.returns = somethingElse
	case w.returns == wholeObject && strings.Contains(accept, "as=PartialObjectMetadata;"):
		w.returns = onlyMetadata
	case strings.Contains(accept, "as="):
		w.returns = somethingElse
	}
	return w, true
}

func parseSubresourceWrite(r *http.Request) (write, bool) {
	if r.Method == http.MethodGet {
		return write{}, false
	}
	path, ok := apipath.ParseSuffix(r.URL.Path, func(p apipath.Path) bool {
		_, changesObject := subresources[p.Subresource]
		return changesObject
	})
	request := writes.Request{Resource: path.Resource, Key: cache.NewObjectName(path.Namespace, path.Name)}
	return write{Request: request, returns: subresources[path.Subresource]}, ok && !writes.MayBeDryRun(r)
}
