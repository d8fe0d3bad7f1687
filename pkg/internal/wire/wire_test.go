package wire

import (
	"io"
	"reflect"
	"strings"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

func TestReadListAcceptsOnlyCompleteLists(t *testing.T) {
	const (
		metadata = `"metadata":{"resourceVersion":"5"}`
		item     = `{"metadata":{"name":"a"}}`
	)
	for _, c := range []struct {
		name      string
		body      string
		wantItems int
		wantErr   bool
	}{
		{
			name:      "items before metadata",
			body:      `{"kind":"L","items":[` + item + `, ` + item + ` ],` + metadata + `}`,
			wantItems: 2,
		},
		{name: "empty items", body: `{"kind":"L",` + metadata + `,"items":[]}`},
		{name: "null items", body: `{"kind":"L",` + metadata + `,"items":null}`},
		{name: "null items before metadata", body: `{"kind":"L","items":null,` + metadata + `}`},
		{name: "no items", body: `{"kind":"L",` + metadata + `}`},
		{
			name:      "cut within an item",
			body:      `{"kind":"L",` + metadata + `,"items":[` + item + `,{"a"`,
			wantItems: 1,
			wantErr:   true,
		},
		{name: "cut after an item", body: `{"kind":"L",` + metadata + `,"items":[` + item, wantErr: true},
		{
			name:      "cut after the items",
			body:      `{"kind":"L",` + metadata + `,"items":[` + item + `]`,
			wantItems: 1,
			wantErr:   true,
		},
		{name: "empty object", body: `{}`, wantErr: true},
		{name: "empty body", body: ``, wantErr: true},
		{name: "array", body: `[]`, wantErr: true},
		{name: "error page", body: `<html>`, wantErr: true},
		{name: "Status", body: `{"kind":"Status","metadata":{},"status":"Failure"}`, wantErr: true},
	} {
		t.Run(c.name, func(t *testing.T) {
			items := 0
			list, err := ReadList(strings.NewReader(c.body), func(Raw) { items++ })
			if (err != nil) != c.wantErr {
				t.Fatalf("got the error %v, want an error: %t", err, c.wantErr)
			}
			if items != c.wantItems {
				t.Errorf("got %d items, want %d", items, c.wantItems)
			}
			if err == nil && list.ResourceVersion != "5" {
				t.Errorf("got the resourceVersion %q, want 5", list.ResourceVersion)
			}
		})
	}
}

// The end of a watch must be io.EOF. client-go logs any other error, and every watch ends after a
// few minutes.
func TestWatchEndsWithEOF(t *testing.T) {
	_, _, err := NewEventReader(strings.NewReader("\n")).Next()
	if err != io.EOF { //nolint:errorlint // client-go compares with ==, so a wrapped EOF would not do
		t.Errorf("got the error %v, want io.EOF", err)
	}
}

func TestIdentityMatchesTheGeneratedEncoding(t *testing.T) {
	want := metav1.ObjectMeta{Namespace: "prod", Name: "web", UID: "u", ResourceVersion: "7"}
	whole := metav1.PartialObjectMetadata{ObjectMeta: want}
	whole.GenerateName = "w"
	whole.Generation = 3
	whole.Labels = map[string]string{"a": "b"}
	data, err := whole.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	var got Identity
	if err := got.Unmarshal(data); err != nil || !reflect.DeepEqual(got.ObjectMeta, want) {
		t.Errorf("got %v and the error %v, want %v", got.ObjectMeta, err, want)
	}
}
