package podstatus

import (
	"context"
	"fmt"
	"io"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/client-go/rest"
)

// These constants limit how much of a list is read. A tenant controls both the number of pods and
// their size.
const (
	maxPods      = 500
	maxListBytes = 8 << 20
)

// listPods returns the first pods that match the selectors in options, with only the fields of
// partialPod. It does not use a typed client, which would hold the whole response in memory, and
// would decode it into many times its size.
func listPods(ctx context.Context, client rest.Interface, namespace string, options metav1.ListOptions) ([]corev1.Pod, error) {
	options.Limit = maxPods
	body, err := client.Get().Namespace(namespace).Resource("pods").SetHeader("Accept", runtime.ContentTypeJSON).
		VersionedParams(&options, metav1.ParameterCodec).Stream(ctx)
	if err != nil {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	defer body.Close()

	limited := &io.LimitedReader{R: body, N: maxListBytes}
	pods, err := decodePods(limited)
	if isTruncated := limited.N == 0; err != nil && !isTruncated {
		return nil, fmt.Errorf("list pods: %w", err)
	}
	return pods, nil
}

// decodePods decodes a PodList while it arrives. After an error, it also returns the pods that it
// has decoded completely.
func decodePods(body io.Reader) (pods []corev1.Pod, _ error) {
	type item struct{}
	var list struct {
		Items []item `json:"items"`
	}
	decodeItem := json.UnmarshalFromFunc(func(decoder *jsontext.Decoder, _ *item) error {
		var pod partialPod
		if err := json.UnmarshalDecode(decoder, &pod); err != nil {
			return err
		}
		pods = append(pods, pod.toPod())
		return nil
	})
	// Allow duplicate names, because checking for them would store all keys of a large map.
	err := json.UnmarshalRead(body, &list, json.WithUnmarshalers(decodeItem), jsontext.AllowDuplicateNames(true))
	return pods, err
}

// partialPod holds the fields of a pod that this package reads.
type partialPod struct {
	Metadata struct {
		Namespace         string       `json:"namespace"`
		Name              string       `json:"name"`
		CreationTimestamp metav1.Time  `json:"creationTimestamp"`
		DeletionTimestamp *metav1.Time `json:"deletionTimestamp"`
		Labels            struct {
			TemplateHash string `json:"pod-template-hash"`
		} `json:"labels"`
	} `json:"metadata"`
	Spec struct {
		RestartPolicy  corev1.RestartPolicy `json:"restartPolicy"`
		InitContainers []partialContainer   `json:"initContainers"`
		Containers     []partialContainer   `json:"containers"`
	} `json:"spec"`
	Status corev1.PodStatus `json:"status"`
}

type partialContainer struct {
	Name           string                         `json:"name"`
	RestartPolicy  *corev1.ContainerRestartPolicy `json:"restartPolicy"`
	Ports          []corev1.ContainerPort         `json:"ports"`
	StartupProbe   *partialProbe                  `json:"startupProbe"`
	ReadinessProbe *partialProbe                  `json:"readinessProbe"`
	LivenessProbe  *partialProbe                  `json:"livenessProbe"`
}

type partialProbe struct {
	TCPSocket *corev1.TCPSocketAction `json:"tcpSocket"`
	HTTPGet   *corev1.HTTPGetAction   `json:"httpGet"`
	GRPC      *corev1.GRPCAction      `json:"grpc"`
}

func (p partialPod) toPod() corev1.Pod {
	return corev1.Pod{
		ObjectMeta: metav1.ObjectMeta{
			Namespace:         p.Metadata.Namespace,
			Name:              p.Metadata.Name,
			CreationTimestamp: p.Metadata.CreationTimestamp,
			DeletionTimestamp: p.Metadata.DeletionTimestamp,
			Labels:            map[string]string{appsv1.DefaultDeploymentUniqueLabelKey: p.Metadata.Labels.TemplateHash},
		},
		Spec: corev1.PodSpec{
			RestartPolicy:  p.Spec.RestartPolicy,
			InitContainers: toContainers(p.Spec.InitContainers),
			Containers:     toContainers(p.Spec.Containers),
		},
		Status: p.Status,
	}
}

func toContainers(partial []partialContainer) []corev1.Container {
	containers := make([]corev1.Container, len(partial))
	for n, c := range partial {
		containers[n] = corev1.Container{
			Name:           c.Name,
			RestartPolicy:  c.RestartPolicy,
			Ports:          c.Ports,
			StartupProbe:   c.StartupProbe.toProbe(),
			ReadinessProbe: c.ReadinessProbe.toProbe(),
			LivenessProbe:  c.LivenessProbe.toProbe(),
		}
	}
	return containers
}

func (p *partialProbe) toProbe() *corev1.Probe {
	if p == nil {
		return nil
	}
	return &corev1.Probe{ProbeHandler: corev1.ProbeHandler{TCPSocket: p.TCPSocket, HTTPGet: p.HTTPGet, GRPC: p.GRPC}}
}
