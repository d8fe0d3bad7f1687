package faultproxy

import (
	"bufio"
	"context"
	"encoding/binary"
	"errors"
	"io"
	"net/http"
	"strings"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/util/json"
)

// Why the proxy has ended a watch.
var (
	errEnded   = errors.New("ended")
	errExpired = errors.New("expired")
)

// EndWatches ends the open watches whose URL contains text, as an API server does after their timeout.
func (p *Proxy) EndWatches(text string) { p.endWatches(text, errEnded) }

// ExpireWatches ends the open watches whose URL contains text with an error event: 410, the resourceVersion is too old.
func (p *Proxy) ExpireWatches(text string) { p.endWatches(text, errExpired) }

func (p *Proxy) endWatches(text string, cause error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for w := range p.watches {
		if strings.Contains(w.request.URL.RequestURI(), text) {
			w.end(cause)
		}
	}
}

// watch is an open watch. Its events pass from receive to deliver, whole and in order.
type watch struct {
	request *http.Request
	end     context.CancelCauseFunc // stops receive
	events  chan event
	rules   []*rule // guarded by Proxy.mu
}

// event is an event as it is on the wire. One without data is the end of the watch.
type event struct {
	data    []byte
	arrived time.Time
}

// maxBufferedEvents is how many events of a watch the proxy holds back. The package doc names it among the limits.
const maxBufferedEvents = 256

// watch answers a request for a watch.
func (p *Proxy) watch(r *http.Request) (*http.Response, error) {
	receiving, end := context.WithCancelCause(r.Context())
	w := &watch{request: r, end: end, events: make(chan event, maxBufferedEvents)}
	rules := p.registerRequest(r, w)
	context.AfterFunc(r.Context(), func() {
		p.mu.Lock()
		defer p.mu.Unlock()
		delete(p.watches, w)
	})
	if failure := firstFailure(rules); failure != nil {
		return failure.response()
	}
	r.Header.Del("Accept-Encoding") // so that the transport decompresses
	response, err := send(r)
	isWebSocket := err == nil && response.StatusCode == http.StatusSwitchingProtocols
	if err != nil || response.StatusCode != http.StatusOK && !isWebSocket {
		return response, err
	}

	fromServer, wire := response.Body, jsonLines
	body, client := io.Pipe()
	response.Body = body
	if isWebSocket { // What the client sends, such as a ping, goes straight to the API server.
		response.Body, wire = webSocketBody{body, fromServer.(io.Writer)}, webSocketFrames
	} else if strings.HasPrefix(response.Header.Get("Content-Type"), runtime.ContentTypeProtobuf) {
		wire = protobufMessages
	}
	go w.receive(receiving, fromServer, wire)
	go p.deliver(w, client)
	return response, nil
}

// wireFormat says how the events of a watch are framed.
type wireFormat int

const (
	jsonLines wireFormat = iota
	protobufMessages
	webSocketFrames
)

// webSocketBody is the body of a response that switches protocols, to which a proxy can also write.
type webSocketBody struct {
	io.ReadCloser
	io.Writer
}

// receive reads events from the API server until that ends the watch, or ctx ends.
func (w *watch) receive(ctx context.Context, body io.ReadCloser, wire wireFormat) {
	context.AfterFunc(ctx, func() { body.Close() })
	queue := func(data []byte) {
		select {
		case w.events <- event{data, time.Now()}:
		case <-w.request.Context().Done():
		}
	}
	reader := bufio.NewReader(body)
	for {
		data, err := readEvent(reader, wire)
		if err != nil { // however it has ended, the client sees a regular end
			break
		}
		queue(data)
	}
	if errors.Is(context.Cause(ctx), errExpired) && wire != webSocketFrames {
		queue(expiredEvent(wire == protobufMessages))
	}
	queue(nil)
}

// deliver writes events to the client when the rules allow it.
func (p *Proxy) deliver(w *watch, client io.WriteCloser) {
	defer client.Close()
	ctx := w.request.Context()
	for {
		var e event
		select {
		case e = <-w.events:
		case <-ctx.Done():
			return
		}
		if err := p.waitForRules(w, e); err != nil {
			return // the client has gone
		}
		if e.data == nil {
			return
		}
		if _, err := client.Write(e.data); err != nil {
			return
		}
	}
}

// waitForRules waits until all rules of a watch allow an event, including the rules that are added meanwhile.
func (p *Proxy) waitForRules(w *watch, e event) error {
	for passed := 0; ; {
		remaining := p.rulesOf(w)[passed:] // rules are only ever appended
		if len(remaining) == 0 {
			return nil
		}
		if err := delay(w.request.Context(), remaining, e.arrived); err != nil {
			return err
		}
		passed += len(remaining)
	}
}

func (p *Proxy) rulesOf(w *watch) []*rule {
	p.mu.Lock()
	defer p.mu.Unlock()
	return w.rules
}

// readEvent reads a line of JSON, or a protobuf message with the length that precedes it. From a
// WebSocket it reads whatever has arrived, because holding back any bytes holds back their events.
func readEvent(r *bufio.Reader, wire wireFormat) ([]byte, error) {
	switch wire {
	case jsonLines:
		return r.ReadBytes('\n')
	case webSocketFrames:
		data := make([]byte, r.Size())
		n, err := r.Read(data)
		return data[:n], err
	}
	length, err := r.Peek(4)
	if err != nil {
		return nil, err
	}
	data := make([]byte, 4+binary.BigEndian.Uint32(length))
	_, err = io.ReadFull(r, data)
	return data, err
}

// expiredEvent is what an API server sends for a resourceVersion that it no longer has. Encoding these constants cannot fail.
func expiredEvent(isProtobuf bool) []byte {
	status := apierrors.NewResourceExpired("too old resource version").Status()
	status.APIVersion, status.Kind = "v1", "Status"
	e := metav1.WatchEvent{Type: "ERROR"}
	if !isProtobuf {
		e.Object.Object = &status
		data, _ := json.Marshal(e)
		return append(data, '\n')
	}
	e.Object.Raw, _ = runtime.Encode(protobuf.NewSerializer(nil, nil), &status)
	data, _ := e.Marshal()
	return append(binary.BigEndian.AppendUint32(nil, uint32(len(data))), data...)
}
