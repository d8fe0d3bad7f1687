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

// These errors record why the proxy ended a watch.
var (
	errEnded   = errors.New("ended")
	errExpired = errors.New("expired")
)

// ExpireWatches ends the open watches whose URL contains text. Each watch first receives an error
// event with status 410 ("too old resource version").
func (p *Proxy) ExpireWatches(text string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for w := range p.watches {
		if strings.Contains(w.request.URL.RequestURI(), text) {
			w.end(errExpired)
		}
	}
}

// watch holds the state of an open watch. One goroutine (watch.receive) reads events from the API
// server, and another goroutine (Proxy.deliver) writes them to the client in the same order.
type watch struct {
	request *http.Request
	end     context.CancelCauseFunc // stops the receive goroutine
	events  chan event
	rules   []*rule // guarded by Proxy.mu
}

// event holds the encoded bytes of a watch event and the time when the proxy received it. An event
// with nil data marks the end of the watch.
type event struct {
	data    []byte
	arrived time.Time
}

// maxBufferedEvents is the number of events that the proxy can buffer for each watch. Keep it in
// sync with the package documentation.
const maxBufferedEvents = 256

// watch handles a watch request. Unless a rule fails the request, it opens the watch on the API
// server and returns a response that streams the events as the rules allow.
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
	r.Header.Del("Accept-Encoding") // makes the transport decompress the response
	response, err := send(r)
	isWebSocket := err == nil && response.StatusCode == http.StatusSwitchingProtocols
	if err != nil || (response.StatusCode != http.StatusOK && !isWebSocket) {
		return response, err
	}

	fromServer := response.Body
	wire := jsonLines
	body, client := io.Pipe()
	response.Body = body
	// Data from the client, such as a ping, goes directly to the API server.
	if isWebSocket {
		response.Body = webSocketBody{body, fromServer.(io.Writer)}
		wire = webSocketFrames
	} else if strings.HasPrefix(response.Header.Get("Content-Type"), runtime.ContentTypeProtobuf) {
		wire = protobufMessages
	}
	go w.receive(receiving, fromServer, wire)
	go p.deliver(w, client)
	return response, nil
}

// wireFormat identifies how the events of a watch are delimited in the response body.
type wireFormat int

const (
	jsonLines wireFormat = iota
	protobufMessages
	webSocketFrames
)

// webSocketBody is the body of a "101 Switching Protocols" response. httputil.ReverseProxy requires
// such a body to be writable, so that it can forward data from the client.
type webSocketBody struct {
	io.ReadCloser
	io.Writer
}

// receive reads events from body and sends them to w.events until the API server closes the watch
// or ctx is canceled. It then sends an event with nil data to mark the end.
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
		// Whatever the error is, the client sees a normal end of the stream.
		if err != nil {
			break
		}
		queue(data)
	}
	if errors.Is(context.Cause(ctx), errExpired) && wire != webSocketFrames {
		queue(expiredEvent(wire == protobufMessages))
	}
	queue(nil)
}

// deliver writes the events of w to the client. It delays each event for as long as the rules
// require, and it closes client when the watch ends.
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
			return // the client disconnected
		}
		if e.data == nil {
			return
		}
		if _, err := client.Write(e.data); err != nil {
			return
		}
	}
}

// waitForRules blocks until no rule of w delays the event e any longer. It also honors rules that
// are added while it waits.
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

// readEvent reads the next watch event, which is either a line of JSON or a length-prefixed
// protobuf message. For a WebSocket it returns the available bytes without parsing frames, because
// delaying the bytes is enough to delay the events.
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

// expiredEvent returns the encoded error event that an API server sends when a resourceVersion is
// too old. Encoding errors are ignored, because the input is constant.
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
