package controller

import (
	"context"
	"fmt"
	"runtime"
	"strings"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/tools/cache"
	"sigs.k8s.io/yaml"
)

func fromYAML[T any](t *testing.T, text string) *T {
	t.Helper()
	var o T
	if err := yaml.Unmarshal([]byte(text), &o); err != nil {
		t.Fatal(err)
	}
	return &o
}

// A typed and an unstructured object give the same paths.
func TestChangedFields(t *testing.T) {
	for reason, test := range map[string]struct {
		before, after string
		want          []string
	}{
		"bookkeeping is no change": {
			`metadata: {resourceVersion: "1", managedFields: [{manager: a}]}`, `{kind: Deployment, metadata: {resourceVersion: "2"}}`, nil,
		},
		"a new generation stands for a spec that is not cached": {
			`metadata: {generation: 1}`, `metadata: {generation: 2}`, []string{".metadata.generation"},
		},
		"a number": {
			`{metadata: {generation: 1}, spec: {replicas: 1}}`, `{metadata: {generation: 2}, spec: {replicas: 2}}`,
			[]string{".spec.replicas"},
		},
		"the first key of a map": {`metadata: {}`, `metadata: {annotations: {a.io/b: c}}`, []string{".metadata.annotations.a.io/b"}},
		"keys are sorted": {
			`metadata: {labels: {c: x, b: x, same: x}}`, `metadata: {labels: {a: x, b: z, same: x}}`,
			[]string{".metadata.labels.a", ".metadata.labels.b", ".metadata.labels.c"},
		},
		"a time has no parts": {
			`status: {conditions: [{}, {lastUpdateTime: "2026-01-01T00:00:00Z"}]}`,
			`status: {conditions: [{}, {lastUpdateTime: "2026-01-01T00:00:01Z"}]}`, []string{".status.conditions[1].lastUpdateTime"},
		},
		"nor has a quantity": {
			`spec: {template: {spec: {overhead: {cpu: 1m}}}}`, `spec: {template: {spec: {overhead: {cpu: 2m}}}}`,
			[]string{".spec.template.spec.overhead.cpu"},
		},
		"a list of another length": {`metadata: {finalizers: [a]}`, `metadata: {finalizers: [a, b]}`, []string{".metadata.finalizers"}},
		"an embedded struct": {
			`spec: {template: {spec: {volumes: [{hostPath: {path: a}}]}}}`, `spec: {template: {spec: {volumes: [{hostPath: {path: b}}]}}}`,
			[]string{".spec.template.spec.volumes[0].hostPath.path"},
		},
	} {
		untyped := func(text string) metav1.Object {
			o := &unstructured.Unstructured{Object: *fromYAML[map[string]any](t, text)}
			o.SetGeneration(fromYAML[appsv1.Deployment](t, text).Generation) // YAML has made it a float
			return o
		}
		for _, got := range []changes{
			compareObjects(fromYAML[appsv1.Deployment](t, test.before), fromYAML[appsv1.Deployment](t, test.after)),
			compareObjects(untyped(test.before), untyped(test.after)),
		} {
			if diff := cmp.Diff(test.want, got.paths); diff != "" {
				t.Errorf("%s (-want +got):\n%s", reason, diff)
			}
		}
	}
}

func TestTriggerIsBoundedAndPrintableAndHasNoValue(t *testing.T) {
	before := &corev1.Secret{Data: map[string][]byte{"password": []byte("old-value")}}
	after := &corev1.Secret{Data: map[string][]byte{"password": []byte("new-value"), "\x1b[2J\n": nil, strings.Repeat("é", 500): nil}}
	after.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "\u202e" + strings.Repeat("m", 500)}}
	after.StringData = map[string]string{}
	for n := range 100 {
		after.StringData[fmt.Sprint(n)] = "new-value"
	}

	got := newEventTrigger(before, after, Normal)

	if len(got.Fields) != 20 || got.Fields[0] != ".data.?[2J?" || got.Fields[1] != ".data.password" {
		t.Errorf("got the fields %q, want 20 that begin with .data.?[2J? and .data.password", got.Fields)
	}
	for _, text := range append(got.Fields, got.Manager) {
		if len(text) > 200 || strings.ContainsAny(text, "\x1b\n\u202e") || strings.Contains(text, "value") {
			t.Errorf("got %q, want at most 200 printable bytes, and no value", text)
		}
	}
}

func TestLastManager(t *testing.T) {
	entry := func(manager string, second int, fields string) string {
		return fmt.Sprintf(`{manager: %s, time: "2026-01-01T00:00:0%dZ", fieldsV1: {%s}},`, manager, second, fields)
	}
	const x, y = `"f:x": {}`, `"f:y": {}`
	for reason, test := range map[string]struct{ before, after, want string }{
		"the cache has none":                {"", "", ""},
		"a new manager":                     {entry("a", 1, x), entry("b", 1, x), "b"},
		"a later time":                      {entry("a", 1, x) + entry("b", 2, y), entry("a", 2, x) + entry("b", 2, y), "a"},
		"it has taken a field":              {entry("a", 1, "") + entry("b", 1, x+","+y), entry("a", 1, x) + entry("b", 1, y), "a"},
		"the same field in the same second": {entry("a", 1, x) + entry("b", 1, y), entry("a", 1, x) + entry("b", 1, y), "a"},
		"a removal leaves no trace":         {entry("a", 1, x+","+y), entry("a", 1, y), ""},
		"a relist has merged two writes":    {"", entry("a", 1, x) + entry("b", 2, y), ""},
	} {
		parse := func(text string) []metav1.ManagedFieldsEntry {
			return *fromYAML[[]metav1.ManagedFieldsEntry](t, "["+text+"]")
		}
		if got := lastManager(parse(test.before), parse(test.after), "x"); got != test.want {
			t.Errorf("%s: got %q, want %q", reason, got, test.want)
		}
	}
}

func versionOfWeb(version int) *corev1.ConfigMap {
	o := &corev1.ConfigMap{Data: map[string]string{"level": fmt.Sprint(version)}}
	o.ObjectMeta = metav1.ObjectMeta{Namespace: "prod", Name: "web", UID: "u", ResourceVersion: fmt.Sprint(version)}
	o.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: fmt.Sprint("editor-", version)}}
	return o
}

func TestEachOutcomeHasItsTriggers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{})
		h := q.EnqueueSelf()
		wantNext := func(result Result, err error, want string) {
			t.Helper()
			q.ProcessNextItem(t.Context(), func(context.Context, cache.ObjectName) (Result, error) { return result, err })
			if got := q.Recent()[len(q.Recent())-1].DescribeTriggers(); got != want {
				t.Errorf("got the triggers %q, want %q", got, want)
			}
		}

		h.OnAdd(versionOfWeb(1), true)
		h.OnAdd(versionOfWeb(1), true)
		wantNext(Result{}, errDown, "initial list")
		wantNext(Result{RequeueAfter: time.Minute}, nil, "retry")
		wantNext(Result{}, nil, "requeue")
		h.OnUpdate(versionOfWeb(1), versionOfWeb(1))
		q.Add(key("prod", "web"))
		wantNext(Result{}, nil, "resync; manual")
		h.OnUpdate(versionOfWeb(1), versionOfWeb(2))
		h.OnDelete(cache.DeletedFinalStateUnknown{Obj: versionOfWeb(2)})
		h.OnAdd(versionOfWeb(3), false)
		wantNext(Result{}, nil, `ConfigMap prod/web changed in .data.level by "editor-2"; ConfigMap prod/web deleted; `+
			`ConfigMap prod/web added by "editor-3"`)
		for range 25 {
			h.OnDelete(versionOfWeb(3))
		}
		wantNext(Result{}, nil, "ConfigMap prod/web deleted; 15 more")
	})
}

func TestTriggerKeepsNoObjectInMemory(t *testing.T) {
	q := newQueue(t, Options{})
	enqueue := func() weak.Pointer[corev1.ConfigMap] {
		after := versionOfWeb(2)
		q.EnqueueSelf().OnUpdate(versionOfWeb(1), after)
		return weak.Make(after)
	}

	o := enqueue()
	runtime.GC()

	if o.Value() != nil || q.Len() != 1 {
		t.Errorf("got the object in memory: %t, and %d queued keys, want false and 1", o.Value() != nil, q.Len())
	}
}

func TestNegativeRequeueAfterBacksOff(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := newQueue(t, Options{})
		q.Add(key("prod", "web"))
		run(t, q, func(context.Context, cache.ObjectName) (Result, error) {
			return Result{RequeueAfter: -time.Millisecond}, nil
		})

		advance(time.Minute)

		// The delays double from 100 ms, and jitter takes up to half of each.
		if got := q.Recent(); len(got) < 10 || len(got) > 12 || got[0].failed() {
			t.Errorf("got the outcomes %v, want 10 to 12 successes", got)
		}
	})
}
