// Package wire splits the API server's list and watch responses into individual objects, so that
// each object can be decoded separately. It supports JSON and protobuf, and does not depend on HTTP
// or on caches.
//
// [ReadList] and [EventReader] return each object as a [Raw], which is still encoded.
// [Raw.Unmarshal] decodes the object, and [Mask.Unmarshal] decodes selected fields of it. If that
// fails, [Raw.Describe] explains why.
//
// # Contract
//
//   - The contents of one object never cause a list or a watch to fail, and never affect how
//     another object is decoded.
//   - [ReadList] succeeds only for a complete list. A truncated response or an error page results
//     in an error, never in a shorter list.
//   - [Raw.Unmarshal] accepts the same input as client-go's decoder, and produces the same object.
//     The only exception is that it rejects a Quantity that is so large that parsing it would take
//     hours.
//   - [Raw.Describe] always returns the metadata that is still readable. The text that it returns
//     is limited in length.
//
// # Limits
//
// CBOR and YAML are not supported. A [Failure] contains the invalid field and the object's
// conditions only if the object was encoded as JSON. It lacks the field if the Go type uses a
// feature on which encoding/json/v2 and client-go can disagree.
package wire

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
	"sync"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
)

const (
	readBufferSize = 32 << 10
	// maxReusedFrameSize keeps one large object from occupying memory for the rest of a watch.
	maxReusedFrameSize = 128 << 10
)

// readers holds buffers for lists and watches. Most lists are far smaller than such a buffer, and
// most watches are idle.
var readers = sync.Pool{New: func() any { return bufio.NewReaderSize(nil, readBufferSize) }}

func acquireReader(source io.Reader) *bufio.Reader {
	r := readers.Get().(*bufio.Reader)
	r.Reset(source)
	return r
}

func releaseReader(r *bufio.Reader) {
	r.Reset(nil)
	readers.Put(r)
}

// Raw holds one API object that has not been decoded yet.
type Raw struct {
	Encoding Encoding
	Data     []byte
	// List holds the kind and API version of the list that contained the object. It is empty if the
	// object did not come from a list.
	List metav1.TypeMeta
}

// Unmarshal decodes the object in the same way as client-go. If a custom UnmarshalJSON method
// panics, Unmarshal does not recover the panic.
func (r Raw) Unmarshal(into runtime.Object) error { return r.Encoding.unmarshal(r.Data, into) }

// Describe returns the details of an object that could not be decoded, such as its metadata and the
// invalid field. err is the error from decoding or transforming the object.
func (r Raw) Describe(err error) Failure { return r.Encoding.describe(r.Data, err) }

// ReadList reads a list response from body, calls visit for each item as it arrives, and returns
// the list's kind and metadata, without the items. An item's Data is valid only until visit
// returns.
func ReadList(body io.Reader, visit func(Raw)) (metav1.List, error) {
	var header metav1.List
	reader := acquireReader(body)
	defer releaseReader(reader)
	encoding := detectEncoding(reader)
	err := encoding.readList(reader, &header, func(data []byte) {
		visit(Raw{Encoding: encoding, Data: data, List: header.TypeMeta})
	})
	// Reject a response such as a proxy's error page. If it were treated as an empty list, every
	// cached object would be reported as deleted.
	if err == nil && header.ResourceVersion == "" && !strings.HasSuffix(header.Kind, "List") {
		err = errors.New("the response is not a list")
	}
	return header, err
}

// EventReader reads the events of a watch response. It holds no read buffer while it waits for an
// event, because a process can have thousands of watches.
type EventReader struct {
	source awaitedReader
	body   *bufio.Reader // reads from source, and is nil while no data is buffered
	frame  bytes.Buffer  // holds the latest protobuf event
}

// NewEventReader returns an EventReader for the body of a watch response. After an error, body must
// keep returning that error.
func NewEventReader(body io.Reader) *EventReader {
	return &EventReader{source: awaitedReader{next: body}}
}

// Next reads the next event. It returns io.EOF at the end of the response. The object's Data is
// valid only until the next call.
func (r *EventReader) Next() (watch.EventType, Raw, error) {
	if r.frame.Reset(); r.frame.Cap() > maxReusedFrameSize {
		r.frame = bytes.Buffer{}
	}
	if r.body == nil {
		if err := r.source.await(); err != nil {
			return "", Raw{}, err
		}
		r.body = acquireReader(&r.source)
	}
	encoding := detectEncoding(r.body)
	eventType, data, err := encoding.readEvent(r.body, &r.frame)
	// A JSON event ends with a line break. Peek cannot fail for buffered data.
	if rest, _ := r.body.Peek(r.body.Buffered()); len(rest) == 0 || string(rest) == "\n" {
		releaseReader(r.body)
		r.body = nil
	}
	return eventType, Raw{Encoding: encoding, Data: data}, err
}

// awaitedReader is an io.Reader whose caller can wait for data without providing a buffer.
type awaitedReader struct {
	next   io.Reader
	start  [16]byte
	unread []byte // the part of start that Read has yet to return
}

// await blocks until data has arrived, other than the line break that follows a JSON event.
func (r *awaitedReader) await() error {
	for len(r.unread) == 0 {
		n, err := io.ReadAtLeast(r.next, r.start[:], 1)
		if err != nil {
			return err
		}
		r.unread = bytes.TrimPrefix(r.start[:n], []byte("\n"))
	}
	return nil
}

func (r *awaitedReader) Read(p []byte) (int, error) {
	if len(r.unread) == 0 {
		return r.next.Read(p)
	}
	n := copy(p, r.unread)
	r.unread = r.unread[n:]
	return n, nil
}

// Encoding reads API responses in one wire format, either JSON or protobuf.
type Encoding interface {
	// readList reads a list response. It stores the kind and the metadata in list, and calls visit
	// with each encoded item.
	readList(r *bufio.Reader, list *metav1.List, visit func(raw []byte)) error
	// readEvent returns the type and the encoded object of the next watch event. It can store the
	// object in the empty buffer frame.
	readEvent(r *bufio.Reader, frame *bytes.Buffer) (watch.EventType, []byte, error)
	// unmarshal decodes one object.
	unmarshal(raw []byte, into runtime.Object) error
	// toProtobuf returns one object as a protobuf message without an envelope. empty is an empty
	// object of the same type, and is not modified.
	toProtobuf(raw []byte, empty runtime.Object) ([]byte, error)
	// describe returns the details of an object for which unmarshal returned err.
	describe(raw []byte, err error) Failure
}

// EncodingOf returns the Encoding for a Content-Type, or nil if the Content-Type is not supported.
func EncodingOf(contentType string) Encoding {
	switch contentType {
	case runtime.ContentTypeJSON:
		return jsonEncoding{}
	case runtime.ContentTypeProtobuf:
		return protobufEncoding{}
	}
	return nil
}

// detectEncoding determines from the first byte of a response whether it is protobuf or JSON. It
// blocks until that byte arrives.
//
// A protobuf list starts with "k8s". A protobuf watch event starts with its length as four bytes,
// so its first byte is 0 or close to 0. JSON never contains a byte that is lower than the tab
// character.
func detectEncoding(r *bufio.Reader) Encoding {
	if first, err := r.Peek(1); err == nil && (first[0] == 'k' || first[0] < '\t') {
		return protobufEncoding{}
	}
	return jsonEncoding{}
}
