// Package yamlstream iterates over the documents of a YAML stream.
package yamlstream

import (
	"encoding/json"
	"errors"
	"io"
	"iter"
)

// Decoder decodes the next document of a stream. The decoders in k8s.io/apimachinery/pkg/util/yaml
// implement it.
type Decoder interface {
	Decode(into any) error
}

// Documents returns an iterator that yields each document of the decoder's stream as JSON. It skips
// documents that are empty or contain only comments. If a document cannot be decoded, the iterator
// yields the error and stops.
func Documents(decoder Decoder) iter.Seq2[json.RawMessage, error] {
	return func(yield func(json.RawMessage, error) bool) {
		for {
			var document json.RawMessage
			if err := decoder.Decode(&document); errors.Is(err, io.EOF) {
				return
			} else if err != nil {
				yield(nil, err)
				return
			}
			isEmpty := len(document) == 0 || string(document) == "null"
			if !isEmpty && !yield(document, nil) {
				return
			}
		}
	}
}
