// Package wire answers one question: where does one object end in this response? It splits lists and watches, in JSON
// or protobuf, into objects, and decodes them one at a time. It knows nothing of HTTP or of caches.
//
// # Contract
//
//   - What one object contains never fails a list or a watch, and never changes how another object is decoded.
//   - [ReadList] succeeds only for a complete list. A truncated response or an error page is an error, never a shorter list.
//   - [Raw.Unmarshal] accepts what client-go's decoder accepts, and makes the same object. The one exception is a Quantity
//     so large that parsing it would take hours.
//   - [Raw.Describe] always returns the metadata that can still be read, and text of a bounded length.
//
// # Limits
//
// It reads neither CBOR nor YAML. Only for JSON does a [Failure] name the invalid field and have conditions.
package wire

import (
	"bufio"
	"errors"
	"io"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
)

const readBufferSize = 32 << 10

// Raw is one object, still encoded.
type Raw struct {
	Encoding Encoding
	Data     []byte
	List     metav1.TypeMeta // of the list that the object is an item of, if any
}

// Unmarshal decodes the object as client-go would. It panics if the type's own UnmarshalJSON does.
func (r Raw) Unmarshal(into runtime.Object) error { return r.Encoding.unmarshal(r.Data, into) }

// Describe returns what can be said about an object that has caused err.
func (r Raw) Describe(err error) Failure { return r.Encoding.describe(r.Data, err) }

// ReadList calls visit for each item of a list as it arrives. The item's Data is valid only during that call.
func ReadList(body io.Reader, visit func(Raw)) (metav1.ListMeta, error) {
	var header metav1.List
	reader := bufio.NewReaderSize(body, readBufferSize)
	encoding := detectEncoding(reader)
	err := encoding.readList(reader, &header, func(data []byte) {
		visit(Raw{Encoding: encoding, Data: data, List: header.TypeMeta})
	})
	// Taking a proxy's error page for an empty list would report every object as deleted.
	if err == nil && header.ResourceVersion == "" && !strings.HasSuffix(header.Kind, "List") {
		err = errors.New("the response is not a list")
	}
	return header.ListMeta, err
}

// ReadEvent returns the next event of a watch, or io.EOF at its end.
func ReadEvent(r *bufio.Reader) (watch.EventType, Raw, error) {
	encoding := detectEncoding(r)
	eventType, data, err := encoding.readEvent(r)
	return eventType, Raw{Encoding: encoding, Data: data}, err
}

// Encoding reads responses in JSON or in protobuf.
type Encoding interface {
	// readList fills in the kind and metadata of list, and passes each item to visit, still encoded.
	readList(r *bufio.Reader, list *metav1.List, visit func(raw []byte)) error
	// readEvent returns the next event of a watch, with its object still encoded.
	readEvent(r *bufio.Reader) (watch.EventType, []byte, error)
	// unmarshal decodes one object.
	unmarshal(raw []byte, into runtime.Object) error
	// describe returns what can be said about an object for which unmarshal returned err.
	describe(raw []byte, err error) Failure
}

// EncodingOf returns the Encoding for a Content-Type, or nil if there is none.
func EncodingOf(contentType string) Encoding {
	switch contentType {
	case runtime.ContentTypeJSON:
		return jsonEncoding{}
	case runtime.ContentTypeProtobuf:
		return protobufEncoding{}
	}
	return nil
}

// detectEncoding waits for the first byte of a response. In protobuf, a list starts with "k8s" and a watch with the
// length of an event as four bytes, the first of which is 0 or close to it. JSON has no byte below the tab.
func detectEncoding(r *bufio.Reader) Encoding {
	if first, err := r.Peek(1); err == nil && (first[0] == 'k' || first[0] < '\t') {
		return protobufEncoding{}
	}
	return jsonEncoding{}
}
