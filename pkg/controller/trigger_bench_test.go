package controller

import (
	"fmt"
	"os"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/kubernetes/scheme"
	"k8s.io/client-go/tools/cache"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/yaml"
)

// podThatBecomesUnready returns two versions of a Pod that differ in five fields of the status.
func podThatBecomesUnready(b *testing.B) (before, after runtime.Object) {
	var pod corev1.Pod
	manifest, err := os.ReadFile("testdata/pod.yaml")
	if err == nil {
		err = yaml.UnmarshalStrict(manifest, &pod)
	}
	if err != nil {
		b.Fatal(err)
	}
	unready, now := pod.DeepCopy(), metav1.NewTime(pod.CreationTimestamp.Add(time.Hour))
	pod.ResourceVersion = "1"
	unready.ResourceVersion = "2"
	unready.ManagedFields[1].Time = &now
	unready.Status.ContainerStatuses[0].Ready = false
	for _, n := range []int{2, 3} {
		unready.Status.Conditions[n].Status = corev1.ConditionFalse
		unready.Status.Conditions[n].LastTransitionTime = now
	}
	return &pod, unready
}

// sliceWithAnUnreadyEndpoint returns two versions of an EndpointSlice that differ in the conditions
// of the last endpoint.
func sliceWithAnUnreadyEndpoint(endpoints int) (before, after runtime.Object) {
	const uid = "3f1c2a9e-8b7d-4e6f-a5c4-1d2e3f4a5b6c"
	slice := &discoveryv1.EndpointSlice{
		TypeMeta: metav1.TypeMeta{APIVersion: "discovery.k8s.io/v1", Kind: "EndpointSlice"},
		ObjectMeta: metav1.ObjectMeta{
			Namespace: "prod", Name: "payments-x2k9p", UID: uid, ResourceVersion: "1", Generation: 1,
			Labels: map[string]string{
				discoveryv1.LabelServiceName: "payments",
				discoveryv1.LabelManagedBy:   "controller",
			},
			OwnerReferences: []metav1.OwnerReference{{APIVersion: "v1", Kind: "Service", Name: "payments", UID: uid}},
			ManagedFields:   []metav1.ManagedFieldsEntry{{Manager: "kube-controller-manager", Time: new(metav1.Now())}},
		},
		AddressType: discoveryv1.AddressTypeIPv4,
		Ports:       []discoveryv1.EndpointPort{{Name: new("http"), Port: new(int32(8080)), Protocol: new(corev1.ProtocolTCP)}},
	}
	for n := range endpoints {
		slice.Endpoints = append(slice.Endpoints, discoveryv1.Endpoint{
			Addresses:  []string{fmt.Sprint("10.244.1.", n)},
			Conditions: discoveryv1.EndpointConditions{Ready: new(true), Serving: new(true), Terminating: new(false)},
			TargetRef: &corev1.ObjectReference{
				Kind:      "Pod",
				Namespace: "prod",
				Name:      fmt.Sprint("payments-", n),
				UID:       types.UID(uid),
			},
			NodeName: new(fmt.Sprint("worker-", n)),
			Zone:     new("zone-a"),
		})
	}
	changed := slice.DeepCopy()
	changed.ResourceVersion, changed.Generation = "2", 2
	last := &changed.Endpoints[endpoints-1].Conditions
	last.Ready, last.Serving = new(false), new(false)
	return slice, changed
}

// BenchmarkEvent measures what an update costs in the handler and the queue. It compares that with
// client-go's handler and workqueue, and with decoding the object: typed from protobuf, and
// unstructured from JSON.
//
// An idle key is also taken from the queue after each event. A busy key stays in the queue, so its
// list of triggers is full.
func BenchmarkEvent(b *testing.B) {
	typed := protobuf.NewSerializer(scheme.Scheme, scheme.Scheme)
	measure := func(name string, before, after runtime.Object) {
		b.Run(name+"/typed", func(b *testing.B) { benchmarkEvent(b, typed, before, after) })
		b.Run(name+"/unstructured", func(b *testing.B) { benchmarkEvent(b, unstructured.UnstructuredJSONScheme, before, after) })
	}
	before, after := podThatBecomesUnready(b)
	measure("Pod", before, after)
	for _, endpoints := range []int{10, 100} {
		before, after := sliceWithAnUnreadyEndpoint(endpoints)
		measure(fmt.Sprint("EndpointSlice-of-", endpoints), before, after)
	}
}

func benchmarkEvent(b *testing.B, codec runtime.Codec, before, after runtime.Object) {
	decode := func(data []byte) runtime.Object {
		o, err := runtime.Decode(codec, data)
		if err != nil {
			b.Fatal(err)
		}
		return o
	}
	// Like the objects of an informer, the decoded objects share no memory.
	encoded := []byte(runtime.EncodeOrDie(codec, after))
	before, after = decode([]byte(runtime.EncodeOrDie(codec, before))), decode(encoded)
	b.Run("decoding", func(b *testing.B) {
		for b.Loop() {
			decode(encoded)
		}
	})

	measure := func(name string, q workqueue.TypedInterface[cache.ObjectName], handler cache.ResourceEventHandler) {
		b.Run("idle-key/"+name, func(b *testing.B) {
			for b.Loop() {
				handler.OnUpdate(before, after)
				k, _ := q.Get()
				q.Done(k)
			}
		})
		b.Run("busy-key/"+name, func(b *testing.B) {
			for b.Loop() {
				handler.OnUpdate(before, after)
			}
		})
	}
	service := []cache.ObjectName{key("prod", "payments")}
	ours := newQueue(b, Options{})
	measure("ours", ours, ours.EnqueueMapped(func(metav1.Object) []cache.ObjectName { return service }))

	b.Run("EnqueueSelf", func(b *testing.B) { // It drops the Pod's update, which changes only the status.
		handler := newQueue(b, Options{}).EnqueueSelf().IgnoreStatusUpdates()
		for b.Loop() {
			handler.OnUpdate(before, after)
		}
	})

	stock := workqueue.NewTypedRateLimitingQueue(workqueue.DefaultTypedControllerRateLimiter[cache.ObjectName]())
	defer stock.ShutDown()
	measure("client-go", stock, cache.ResourceEventHandlerFuncs{UpdateFunc: func(_, _ any) { stock.Add(service[0]) }})
}
