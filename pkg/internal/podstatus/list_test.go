package podstatus

import (
	"bytes"
	"io"
	"net/http"
	"slices"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/rest"
	restfake "k8s.io/client-go/rest/fake"
)

func encode(t *testing.T, pods ...corev1.Pod) *bytes.Reader {
	t.Helper()
	list := &corev1.PodList{TypeMeta: metav1.TypeMeta{Kind: "PodList"}, Items: pods}
	data, err := runtime.Encode(protobuf.NewSerializer(nil, nil), list)
	if err != nil {
		t.Fatal(err)
	}
	return bytes.NewReader(data)
}

// serve returns a client that responds to one request with body.
func serve(body io.Reader) rest.Interface {
	return &restfake.RESTClient{
		GroupVersion: corev1.SchemeGroupVersion,
		Resp:         &http.Response{StatusCode: http.StatusOK, Body: io.NopCloser(body)},
	}
}

func TestLargeListIsReadOnlyUpToTheLimit(t *testing.T) {
	const podBytes, bytesPerArgument = 900_000, 2
	pod := corev1.Pod{Spec: corev1.PodSpec{Containers: []corev1.Container{{Args: make([]string, podBytes/bytesPerArgument)}}}}
	body := encode(t, slices.Repeat([]corev1.Pod{pod}, 12)...)

	problems, err := Problems(t.Context(), serve(body), "prod", "")

	if want := maxListBytes / podBytes; err != nil || len(problems) != want {
		t.Errorf("got %d problems and the error %v, want one for each of the %d complete pods",
			len(problems), err, want)
	}
	if read := int(body.Size()) - body.Len(); read > maxListBytes {
		t.Errorf("read %d bytes, want at most %d", read, maxListBytes)
	}
}

func TestManySmallContainersAreDecodedOnlyUpToTheLimit(t *testing.T) {
	pod := corev1.Pod{Spec: corev1.PodSpec{InitContainers: make([]corev1.Container, 500), Containers: make([]corev1.Container, 500)}}

	pods, err := decodePods(encode(t, slices.Repeat([]corev1.Pod{pod}, 50)...))

	if want := maxContainers / 1000; err != nil || len(pods) != want {
		t.Errorf("got %d pods and the error %v, want %d", len(pods), err, want)
	}
}

func TestInterruptedListIsAnError(t *testing.T) {
	body := encode(t, corev1.Pod{}, corev1.Pod{})
	if problems, err := Problems(t.Context(), serve(io.LimitReader(body, body.Size()-10)), "prod", ""); err == nil {
		t.Errorf("got %v, want an error", problems)
	}
}
