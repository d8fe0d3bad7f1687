package main

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"time"
)

// batch asks one leader about objects of one kind, with one request whose response is streamed.
type batch struct {
	leaders *leaderClient
	lease   object
	kind    string
	objects []object // those that next has yet to explain

	// read returns the explanation of the first of the objects. It is nil before the first request.
	read func(ctx context.Context) (string, error)
	// err is the first error. It applies to all remaining objects, so that nothing fails twice.
	err        error
	isReported bool
}

// next returns the explanation of the next object. Its control characters are replaced.
func (b *batch) next(ctx context.Context) (explanation string, _ error) {
	if b.err == nil && b.read == nil {
		b.err = b.start(ctx)
	}
	if b.err == nil {
		explanation, b.err = b.read(ctx)
	}
	b.objects = b.objects[1:]
	return explanation, b.err
}

// start sets b.read.
func (b *batch) start(ctx context.Context) (err error) {
	if len(b.objects) == 1 {
		b.read = func(ctx context.Context) (string, error) {
			return b.leaders.query(ctx, b.lease, "explain", url.Values{"kind": {b.kind}, "key": {b.objects[0].key()}})
		}
		return nil
	}
	b.read, err = b.post(ctx)
	return err
}

// subject names an object in a request. A leader that has cached the same version does not have to
// read the object again.
type subject struct {
	Namespace, Name, ResourceVersion string
	HasSelector                      bool
}

// post requests the explanations of b.objects. Each call of the result reads one of them.
func (b *batch) post(ctx context.Context) (read func(context.Context) (string, error), _ error) {
	subjects := make([]subject, len(b.objects))
	for n, o := range b.objects {
		subjects[n] = subject{o.Metadata.Namespace, o.Metadata.Name, o.Metadata.ResourceVersion, o.Status.Selector != ""}
	}
	request, err := json.Marshal(subjects)
	if err != nil {
		return nil, err
	}
	address, err := b.leaders.forward(ctx, b.lease)
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancelCause(ctx)
	// The time runs only while the plugin waits for the leader, and not while it waits for a pager.
	timer := time.AfterFunc(responseTimeout, func() { cancel(errNoResponse) })
	defer timer.Stop()
	body, err := b.leaders.send(ctx, http.MethodPost, address, "explain", url.Values{"kind": {b.kind}}, bytes.NewReader(request))
	if err != nil {
		return nil, err
	}
	context.AfterFunc(ctx, func() { body.Close() })
	lines := bufio.NewScanner(body)
	lines.Buffer(nil, maxResponseSize)
	return func(context.Context) (string, error) {
		timer.Reset(responseTimeout)
		defer timer.Stop()
		lines.Scan() // without a line, the decoding fails
		var explanation struct{ Body string }
		if err := json.Unmarshal(lines.Bytes(), &explanation); err != nil {
			return "", fmt.Errorf("read the leader's response: %w", cmp.Or(context.Cause(ctx), lines.Err(), err))
		}
		return printable(explanation.Body), nil
	}, nil
}
