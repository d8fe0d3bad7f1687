package yamlstream

import (
	"fmt"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"
)

func inYAML(name string) string {
	return "apiVersion: v1\nkind: Secret\nmetadata:\n  name: " + name + "\n"
}

func inJSON(name string) string {
	return `{"apiVersion": "v1", "kind": "Secret", "metadata": {"name": "` + name + `"}}` + "\n"
}

func inList(items ...string) string {
	return `{"apiVersion": "v1", "kind": "List", "items": [` + strings.Join(items, ",") + "]}\n"
}

func TestObjects(t *testing.T) {
	for form, manifest := range map[string]string{
		"YAML":            "---\n# nothing\n---\n" + inYAML("a") + "---\n" + inYAML("é") + "---\n" + inYAML("c") + "---\n",
		"JSON":            inJSON("a") + inJSON("é") + inJSON("c"),
		"JSON, then YAML": inJSON("a") + inJSON("é") + "---\n{apiVersion: v1, kind: Secret, metadata: {name: c}}",
		"YAML, then JSON": inYAML("a") + "---\n" + inJSON("é") + inJSON("c"),
		"lists":           inList() + inList(inJSON("a"), inList(inJSON("é"))) + inJSON("c"),
		"a typed list":    "apiVersion: v1\nkind: SecretList\nitems:\n- metadata: {name: a}\n- metadata: {name: é}\n---\n" + inYAML("c"),
	} {
		for _, encode := range []func(string) (string, error){
			unicode.UTF8.NewEncoder().String,
			unicode.UTF8BOM.NewEncoder().String,
			unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String,
			unicode.UTF16(unicode.BigEndian, unicode.UseBOM).NewEncoder().String,
		} {
			for _, lineEnd := range []string{"\n", "\r\n"} {
				data, err := encode(strings.ReplaceAll(manifest, "\n", lineEnd))
				if err != nil {
					t.Fatal(err)
				}
				objects, err := Objects([]byte(data))
				var got []string
				for _, o := range objects {
					got = append(got, o.GetAPIVersion()+"/"+o.GetKind()+"/"+o.GetName())
				}
				if want := "[v1/Secret/a v1/Secret/é v1/Secret/c]"; err != nil || fmt.Sprint(got) != want {
					t.Errorf("%s, starting with %q: got %v and the error %v, want %s", form, data[:4], got, err, want)
				}
			}
		}
	}
}

func TestInvalidManifest(t *testing.T) {
	for manifest, want := range map[string]string{
		inYAML("\xe9"): "line 4 is not valid UTF-8",
		inJSON("\xe9"): "line 1 is not valid UTF-8",
		inYAML("a") + "---\nstringData: {a: hunter2}": "document 2 is not an object with an apiVersion and a kind",
		"kind: Secret":                        "document 1 is not an object",
		"[" + inJSON("a") + "]":               "document 1 is not an object",
		inList(inJSON("a"), "{}"):             "document 1 has an item 2 that is not an object",
		"{apiVersion: v1, kind: Secret":       "did not find expected ',' or '}'",
		inJSON("a") + inJSON("b") + `{"kind"`: "document 3: ",
		inYAML("a") + "--- " + inJSON("b"):    "separator",
	} {
		_, err := Objects([]byte(manifest))
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: got the error %v, want %q, and no data", manifest, err, want)
		}
	}
}
