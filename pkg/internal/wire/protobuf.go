package wire

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"io"

	"google.golang.org/protobuf/encoding/protowire"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/watch"
)

// A protobuf list response consists of a prefix and an envelope (runtime.Unknown) that holds the
// list. Each tag below combines a field number with a wire type. See
// https://kubernetes.io/docs/reference/using-api/api-concepts/#protobuf-encoding.
const (
	protobufPrefix = "k8s\x00"

	lengthDelimited = 2
	tagEnvelopeRaw  = 2<<3 | lengthDelimited
	tagListMeta     = 1<<3 | lengthDelimited
	tagListItem     = 2<<3 | lengthDelimited

	// A watch event (metav1.WatchEvent) holds its object in a runtime.RawExtension.
	tagEventType    = 1<<3 | lengthDelimited
	tagEventObject  = 2<<3 | lengthDelimited
	tagExtensionRaw = 1<<3 | lengthDelimited
)

// protobufEncoding implements Encoding for protobuf. It reads a list one item at a time, whereas
// client-go's decoder needs the whole response in memory.
type protobufEncoding struct{}

func (protobufEncoding) readList(r *bufio.Reader, list *metav1.List, visit func([]byte)) error {
	kind, length, err := readEnvelope(r)
	if err != nil {
		return err
	}
	list.Kind = kind

	content := &io.LimitedReader{R: r, N: length}
	fields := bufio.NewReader(content)
	// The buffer can be reused, because generated Unmarshal methods copy the data that they keep.
	var buffer bytes.Buffer
	for content.N > 0 || fields.Buffered() > 0 {
		tag, err := readField(fields, &buffer)
		if err != nil {
			return err
		}
		switch tag {
		case tagListItem:
			visit(buffer.Bytes())
		case tagListMeta:
			if err := list.ListMeta.Unmarshal(buffer.Bytes()); err != nil {
				return err
			}
		}
	}
	return nil
}

// readEnvelope reads the start of a protobuf response, up to where the list inside the
// runtime.Unknown envelope starts. It returns the list's kind and its length in bytes.
func readEnvelope(r *bufio.Reader) (kind string, length int64, _ error) {
	if _, err := r.Discard(len(protobufPrefix)); err != nil {
		return "", 0, err
	}
	var buffer bytes.Buffer
	if _, err := readField(r, &buffer); err != nil {
		return "", 0, err
	}
	var typeMeta runtime.TypeMeta
	tag, length, err := readFieldHeader(r)
	if err != nil || tag != tagEnvelopeRaw || typeMeta.Unmarshal(buffer.Bytes()) != nil {
		return "", 0, errors.Join(errors.New("invalid protobuf envelope"), err)
	}
	return typeMeta.Kind, length, nil
}

// readField reads the next protobuf field into buffer and returns its tag. It supports only
// length-delimited fields, because envelopes and lists contain no other field types.
func readField(r *bufio.Reader, buffer *bytes.Buffer) (tag uint64, err error) {
	tag, length, err := readFieldHeader(r)
	if err == nil {
		buffer.Reset()
		_, err = io.CopyN(buffer, r, length)
	}
	return tag, err
}

func readFieldHeader(r *bufio.Reader) (tag uint64, length int64, err error) {
	tag, err = binary.ReadUvarint(r)
	if err != nil {
		return 0, 0, err
	}
	unsigned, err := binary.ReadUvarint(r)
	return tag, int64(unsigned), err
}

func (protobufEncoding) readEvent(r *bufio.Reader, frame *bytes.Buffer) (watch.EventType, []byte, error) {
	var length uint32
	if err := binary.Read(r, binary.BigEndian, &length); err != nil {
		return "", nil, err
	}
	if _, err := io.CopyN(frame, r, int64(length)); err != nil {
		return "", nil, err
	}
	eventType, typeErr := findField(frame.Bytes(), tagEventType)
	extension, extensionErr := findField(frame.Bytes(), tagEventObject)
	object, objectErr := findField(extension, tagExtensionRaw)
	return watch.EventType(eventType), object, cmp.Or(typeErr, extensionErr, objectErr)
}

// findField returns the content of a length-delimited field of message, or nil if the field is
// missing. Unlike a generated Unmarshal method, it does not copy the content.
func findField(message []byte, tag uint64) ([]byte, error) {
	for len(message) > 0 {
		number, wireType, size := protowire.ConsumeField(message)
		if size < 0 {
			return nil, protowire.ParseError(size)
		}
		if protowire.EncodeTag(number, wireType) == tag {
			return contentOf(message), nil
		}
		message = message[size:]
	}
	return nil, nil
}

// contentOf returns the content of the first field of message. The caller must have checked that
// the field is complete and length-delimited.
func contentOf(message []byte) []byte {
	_, _, tagSize := protowire.ConsumeTag(message)
	content, _ := protowire.ConsumeBytes(message[tagSize:])
	return content
}

// protobufMessage contains the generated protobuf methods of an API type.
type protobufMessage interface {
	Marshal() ([]byte, error)
	Unmarshal([]byte) error
}

func (e protobufEncoding) unmarshal(raw []byte, into runtime.Object) error {
	message, err := e.toProtobuf(raw, into)
	if err != nil {
		return err
	}
	return into.(protobufMessage).Unmarshal(message)
}

// toProtobuf removes the runtime.Unknown envelope that wraps the object of a watch event. The items
// of a list have no envelope.
func (protobufEncoding) toProtobuf(raw []byte, _ runtime.Object) ([]byte, error) {
	if content, ok := bytes.CutPrefix(raw, []byte(protobufPrefix)); ok {
		return findField(content, tagEnvelopeRaw)
	}
	return raw, nil
}

func (e protobufEncoding) describe(raw []byte, err error) Failure {
	failure := Failure{Reason: Truncate(err.Error())}
	// Ignore the error. Metadata is the first field of every kind, so it is already decoded when a
	// later field fails.
	_ = e.unmarshal(raw, &failure.PartialObjectMetadata)
	return failure
}
