package informer

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"reflect"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/client-go/rest"
	"k8s.io/klog/v2"

	"github.com/steadwatch/steadwatch/pkg/internal/roundtrip"
)

func TestInvalidFieldsAreRefused(t *testing.T) {
	type slimPod struct{ corev1.Pod }
	const alternatives = "use a Transform, or a slimmer Go type"
	for _, test := range []struct {
		example    Object
		path, want string
	}{
		{&corev1.Pod{}, "spec.nodename", `invalid Fields: "spec.nodename": Pod.spec has no field "nodename": choose from activeD`},
		{&corev1.Pod{}, "spec.volumes.source", "emptyDir, ephemeral,"}, // these belong to an inlined struct
		{&corev1.Pod{}, ".spec", `Pod has no field "": choose from apiVersion, kind, metadata, spec, status`},
		{&corev1.Pod{}, "spec.containers[0].image", `Pod.spec has no field "containers[0]"`},
		{&corev1.Pod{}, "metadata.annotations.team", "Pod.metadata.annotations has no fields to choose from: end the path there"},
		{&corev1.Pod{}, "status.startTime.seconds", "Pod.status.startTime has no fields to choose from"},
		{&corev1.Pod{}, "metadata.generateName", "let a Transform copy the value"},
		{&slimPod{}, "spec", alternatives},
		{&Widget{}, "spec", alternatives},
		{&unstructured.Unstructured{}, "spec", alternatives},
		{&metav1.PartialObjectMetadata{}, "metadata", alternatives},
	} {
		pods := corev1.SchemeGroupVersion.WithResource("pods")
		_, err := NewForNamespaces(&rest.Config{}, test.example, pods, []string{"a"}, Options{Fields: []string{test.path}})
		if !strings.Contains(fmt.Sprint(err), test.want) {
			t.Errorf("%T with %q: got the error %v, want %s", test.example, test.path, err, test.want)
		}
	}
}

// This test fails if Kubernetes adds a field to the metadata.
func TestFieldsKeepAllMetadataButAnnotationsManagedFieldsAndGenerateName(t *testing.T) {
	i := newTestInformer[*corev1.ConfigMap](t, &rest.Config{}, configMaps, Options{Fields: []string{"data"}})
	for f := range reflect.TypeFor[metav1.ObjectMeta]().Fields() {
		name, _, _ := strings.Cut(f.Tag.Get("json"), ",")
		err := i.CheckFields("metadata." + name)
		if wantErr := name == "annotations" || name == "managedFields" || name == "generateName"; (err != nil) != wantErr {
			t.Errorf("metadata.%s: got the error %v, want one: %t", name, err, wantErr)
		}
	}
}

func TestEveryPartialObjectIsMarked(t *testing.T) {
	secret := &corev1.Secret{ObjectMeta: metav1.ObjectMeta{Name: "a-1", GenerateName: "a-"}}
	copyToLabel := func(o Object) {
		o.(*corev1.Secret).ObjectMeta = metav1.ObjectMeta{
			Name:   o.GetName(),
			Labels: map[string]string{"prefix": o.GetGenerateName()},
		}
	}
	for _, test := range []struct {
		reason                      string
		options                     Options
		wantGenerateName, wantLabel string
	}{
		{reason: "a whole object has no mark", options: Options{}, wantGenerateName: "a-", wantLabel: ""},
		{
			reason:           "a partial object has the mark",
			options:          Options{Fields: []string{"type"}},
			wantGenerateName: partialMark,
			wantLabel:        "",
		},
		{
			reason:           "the whole metadata does not remove the mark",
			options:          Options{Fields: []string{"metadata"}},
			wantGenerateName: partialMark,
			wantLabel:        "",
		},
		{
			reason:           "a transform sees the real value, and cannot remove the mark",
			options:          Options{Fields: []string{"type"}, Transform: copyToLabel},
			wantGenerateName: partialMark,
			wantLabel:        "a-",
		},
	} {
		i := newTestInformer[*corev1.Secret](t, &rest.Config{}, corev1.SchemeGroupVersion.WithResource("secrets"), test.options)
		got, err := i.AsCached(secret)
		if err != nil || got.GetGenerateName() != test.wantGenerateName || got.GetLabels()["prefix"] != test.wantLabel {
			t.Errorf("%s: got %v and the error %v, want the generateName %q and the label %q",
				test.reason, got, err, test.wantGenerateName, test.wantLabel)
		}
	}
}

func TestDamagedObjectIsReportedByNameDespiteFields(t *testing.T) {
	damaged := append(marshal(t, configMap("n", "damaged", "2")), "\x12\x7f"...) // the data ends too early
	const invalid = `{"metadata":{"namespace":"n","name":"damaged"},"data":5}`
	for encoding, list := range map[string][]byte{
		"protobuf": protobufList(t, [][]byte{damaged, marshal(t, configMap("n", "good", "1"))}),
		"JSON":     []byte(listOf("v1", "ConfigMapList", 9, invalid, `{"metadata":{"namespace":"n","name":"good"}}`)),
	} {
		config := &rest.Config{Transport: roundtrip.Func(func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(bytes.NewReader(list))}, nil
		})}
		lw, err := NewListerWatcher[*corev1.ConfigMap](config, configMaps, ListerWatcherOptions{Fields: []string{"data"}})
		if err == nil {
			_, err = lw.ListWithContext(klog.NewContext(t.Context(), klog.Logger{}), metav1.ListOptions{})
		}
		if err != nil {
			t.Fatal(err)
		}
		if got := lw.Undecodable(); len(got) != 1 || got[key("damaged")] == nil || !lw.Exists(key("good")) {
			t.Errorf("%s: got the undecodable objects %v, want only n/damaged, and the other object delivered",
				encoding, got)
		}
	}
}
