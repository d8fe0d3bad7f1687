package informer

import (
	"cmp"
	"fmt"
	"io"
	"net/http"
	"path"
	"regexp"
	"strings"

	policyv1 "k8s.io/api/policy/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/wire"
)

// write is a request that concerns an informer.
type write struct {
	informer *Informer
	request  *http.Request
	key      cache.ObjectName // from the URL, so that of a create has no name
	previous Object           // what listers had before the request, or nil
}

// newWrite returns nil unless r writes an object of the informer, writes its status, or evicts it.
func newWrite(i *Informer, r *http.Request) *write {
	resource := i.Resource()
	_, urlPath, _ := strings.Cut(r.URL.Path, "/"+path.Join(cmp.Or(resource.Group, "api"), resource.Version)+"/")
	parts := strings.Split(urlPath, "/") // [namespaces/NAMESPACE/]RESOURCE[/NAME[/SUBRESOURCE]]
	var key cache.ObjectName
	if len(parts) > 2 && parts[0] == "namespaces" && resource.Resource != "namespaces" {
		key.Namespace, parts = parts[1], parts[2:]
	}
	isOtherSubresource := len(parts) > 2 && parts[2] != "status" && parts[2] != "eviction"
	if parts[0] != resource.Resource || isOtherSubresource || !i.watches(key.Namespace) {
		return nil
	}
	if len(parts) > 1 {
		key.Name = parts[1]
	}
	return &write{informer: i, request: r, key: key}
}

// rememberPrevious must be called before the request is sent.
func (w *write) rememberPrevious() {
	if w.key.Name != "" {
		w.previous = w.informer.assumed.Get(w.key.String())
	}
}

// objectKey returns the key of the written object. It has no name for generateName, and for a DeleteCollection.
func (w *write) objectKey() cache.ObjectName {
	if w.key.Name != "" || w.request.Method != http.MethodPost {
		return w.key
	}
	var created metav1.PartialObjectMetadata
	decodeBody(w.request, &created)
	return cache.NewObjectName(w.key.Namespace, created.Name)
}

// assumeSuccess records the result of a successful write. It fails if that is undecodable.
func (w *write) assumeSuccess(contentType string, body []byte) error {
	i := w.informer
	if w.request.Method == http.MethodDelete || isEviction(w.request) {
		if w.previous != nil {
			i.assumed.AddDeletion(w.previous)
		}
		return nil
	}

	if !w.canDecodeResponse(contentType) {
		return nil // only the watch reports this write
	}
	raw := wire.Raw{Encoding: wire.EncodingOf(contentType), Data: body}
	written := i.source.decoder.decode(raw)
	switch {
	case !i.spec.selector.Matches(labels.Set(written.GetLabels())) || !i.source.decoder.inShard(written):
		i.assumeAbsent(cache.MetaObjectToName(written), written.GetResourceVersion())
	case w.previous != nil || i.spec.options.FieldSelector == "": // only the server can evaluate a field selector
		i.assume(i.source.decoder.transform(written, raw))
	}
	if undecodable, ok := written.(*UndecodableError); ok {
		// The client's own decoder would fail in a way that looks like a failed write, or hang.
		return fmt.Errorf("the write succeeded, but %w", undecodable)
	}
	return nil
}

// canDecodeResponse reports whether the response is the whole object, in an encoding that the informer's type supports.
func (w *write) canDecodeResponse(contentType string) bool {
	if strings.Contains(w.request.Header.Get("Accept"), "as=") { // such as PartialObjectMetadata
		return false
	}
	if contentType == runtime.ContentTypeProtobuf {
		return w.informer.spec.supportsProtobuf()
	}
	return contentType == runtime.ContentTypeJSON
}

var evictionPath = regexp.MustCompile(`/api/v1/namespaces/[^/]+/pods/[^/]+/eviction$`)

func isEviction(r *http.Request) bool {
	return r.Method == http.MethodPost && evictionPath.MatchString(r.URL.Path)
}

// isDryRun looks at the query, and at the DeleteOptions in the body of a delete or an eviction.
func isDryRun(r *http.Request) bool {
	var options metav1.DeleteOptions
	if r.Method == http.MethodDelete {
		decodeBody(r, &options)
	} else if isEviction(r) {
		var eviction policyv1.Eviction
		decodeBody(r, &eviction)
		options = ptr.Deref(eviction.DeleteOptions, options)
	}
	return r.URL.Query().Has("dryRun") || len(options.DryRun) > 0
}

// decodeBody decodes the body of a request, if it can. The API server rejects one that is invalid.
func decodeBody(r *http.Request, into runtime.Object) {
	encoding := wire.EncodingOf(r.Header.Get("Content-Type"))
	if encoding == nil || r.GetBody == nil {
		return
	}
	// client-go has the body in memory, so it can be read.
	body, _ := r.GetBody()
	data, _ := io.ReadAll(body)
	_ = wire.Raw{Encoding: encoding, Data: data}.Unmarshal(into)
}
