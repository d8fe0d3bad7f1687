package conversion

import (
	"encoding/json/jsontext"
	"encoding/json/v2"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
	"testing/iotest"
)

// convertSpec sends an object without metadata to Handle, as a server-side apply does.
func convertSpec(t *testing.T, path, from, to, spec string) string {
	t.Helper()
	body := fmt.Sprintf(`{"request":{"desiredAPIVersion":"g/%s","objects":[{"apiVersion":"g/%s","spec":%s}]}}`, to, from, spec)
	recorder := httptest.NewRecorder()
	Handle(recorder, httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)))
	var got review
	if err := json.Unmarshal(recorder.Body.Bytes(), &got); err != nil {
		t.Fatalf("got the response %q, want a review: %v", recorder.Body, err)
	}
	converted := got.Response.ConvertedObjects[0]
	if string(converted["apiVersion"].raw) != `"g/`+to+`"` || converted["metadata"] == nil {
		t.Errorf("got %s, want the version %s and metadata", recorder.Body, to)
	}
	if err := converted["spec"].raw.Format(jsontext.ReorderRawObjects(true)); err != nil {
		t.Fatal(err)
	}
	return string(converted["spec"].raw)
}

func TestHandleMovesAnyValue(t *testing.T) {
	list := func(name string) string { return "l: {items: " + object(name+": {}") + "}" }
	values := func(name string) string { return "m: {additionalProperties: " + object(name+": {}") + "}" }
	crd, err := configure(t, "spec.a:spec.b.c,spec.l.*.x:spec.l.*.z,spec.m.*.x:spec.m.*.z,spec.u.p:spec.p,spec.u.q:spec.q",
		object(fmt.Sprintf("a: {}, b: %s, u: %s, %s, %s", object("k: {}"), object("p: {}, q: {}"), list("x"), values("x"))),
		object(fmt.Sprintf("b: %s, p: {}, q: {}, %s, %s", object("c: {}, k: {}"), list("z"), values("z"))))
	if err != nil {
		t.Fatal(err)
	}
	const misfit = `[["not an object: spec.u","7",0]]`
	for _, test := range []struct{ from, spec, want string }{
		{"v1", `{"a":1.0e400,"other":"\u003c"}`, `{"b":{"c":1.0e400},"other":"<"}`},
		{"v1", `{"a":null}`, `{"b":{"c":null}}`},
		{"v1", `{"l":[{"x":1},7,null],"m":{"k":{"x":2}}}`, `{"l":[{"z":1},7,null],"m":{"k":{"z":2}}}`},
		{"v1", `"no object"`, `"no object"`},
		{"v1", `{"b":{},"l":[],"u":{}}`, `{"b":{},"l":[]}`},
		{"v2", `{"b":{"c":1}}`, `{"a":1,"b":{}}`},

		{"v1", `{"u":7}`, `{"p":` + misfit + `,"q":` + misfit + `,"u":7}`},
		{"v2", `{"p":` + misfit + `,"q":` + misfit + `}`, `{"u":7}`},
		{"v2", `{"p":1,"q":` + misfit + `}`, `{"u":{"p":1}}`},
		{"v2", `{"p":` + misfit + `,"q":1}`, `{"u":{"q":1}}`},
		{"v1", `{"a":1,"b":7}`, `{"b":{"c":[["not an object: spec.b","7","1",0]]}}`},
		{"v2", `{"b":{"c":[["not an object: spec.b","7","1",0]]}}`, `{"a":1,"b":7}`},
		{"v2", `{"b":{"c":[["not an object: spec.b","7","1",0]],"k":2}}`, `{"a":1,"b":{"k":2}}`},

		// A field without a type can hold a forged misfit, which must not break the response.
		{"v2", `{"p":[["not an object: spec.u","1e400",0]]}`, `{"u":{"p":[["not an object: spec.u","1e400",0]]}}`},
		{"v2", `{"p":[["not an object: spec.u","{}",0]]}`, `{"u":{"p":[["not an object: spec.u","{}",0]]}}`},
		{"v2", `{"p":[["not an object: spec.u"]]}`, `{"u":{"p":[["not an object: spec.u"]]}}`},
	} {
		to := map[string]string{"v1": "v2", "v2": "v1"}[test.from]
		if got := convertSpec(t, servicePath(crd), test.from, to, test.spec); got != test.want {
			t.Errorf("%s from %s: got %s, want %s", test.spec, test.from, got, test.want)
		}
	}
}

func TestHandleRefusesBadRequests(t *testing.T) {
	pathOf := func(moves string) string { return pathPrefix + pathEncoding.EncodeToString([]byte(moves)) }
	unread := httptest.NewRequest(http.MethodPost, pathOf("{}"), iotest.ErrReader(io.ErrUnexpectedEOF))
	unread.ContentLength = maxRequestBytes + 1
	post := func(path, body string) *http.Request {
		return httptest.NewRequest(http.MethodPost, path, io.MultiReader(strings.NewReader(body))) // hides the length
	}
	for name, test := range map[string]struct {
		request *http.Request
		want    int
	}{
		"too large by its header": {unread, http.StatusRequestEntityTooLarge},
		"too large":               {post(pathOf("{}"), strings.Repeat(" ", maxRequestBytes+1)), http.StatusRequestEntityTooLarge},
		"no moves":                {post("/", "{}"), http.StatusBadRequest},
		"an empty move":           {post(pathOf(`{"v1":[{}]}`), "{}"), http.StatusBadRequest},
		"no object":               {post(pathOf("{}"), `{"request":{"objects":[null]}}`), http.StatusBadRequest},
	} {
		recorder := httptest.NewRecorder()
		if Handle(recorder, test.request); recorder.Code != test.want {
			t.Errorf("%s: got the status %d and %q, want %d", name, recorder.Code, recorder.Body, test.want)
		}
	}
}

func TestDeepValueBesideAMisfitIsNotParsedForEachLevel(t *testing.T) {
	moves := versionMoves{"v2": {{From: field{[]string{"spec", "a"}, 1}, To: field{[]string{"spec", "b", "c"}, 2}}}}
	path, err := moves.webhookPath()
	if err != nil {
		t.Fatal(err)
	}
	const depth, size = 1000, 100_000
	nested := func(leaf string) string { return strings.Repeat(`{"k":`, depth) + leaf + strings.Repeat("}", depth) }
	long := `"` + strings.Repeat("x", size) + `"`
	for leaf, isEmpty := range map[string]bool{
		"{" + long + ":{}}": true, `{"x":{},"y":{"z":{}}}`: true,
		long: false, `{"x":{},"y":null}`: false, `{"x":[]}`: false, `{"x":{},"y":0}`: false,
	} {
		want := `{"a":1,"b":{"k":` + nested(leaf) + "}}"
		if isEmpty {
			want = `{"a":1,"b":7}`
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		got := convertSpec(t, path, "v2", "v1", `{"b":{"c":[["not an object: spec.b","7","1",0]],"k":`+nested(leaf)+"}}")
		runtime.ReadMemStats(&after)
		if allocated := after.TotalAlloc - before.TotalAlloc; got != want || allocated > 100*size {
			t.Errorf("%.20s: got %.40s with %d allocated bytes, want %.40s with at most %d", leaf, got, allocated, want, 100*size)
		}
	}
}
