package webapp

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/utils/ptr"

	"github.com/steadwatch/steadwatch/pkg/testing/poll"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// ofService selects the EndpointSlices of a Service.
func ofService(name string) metav1.ListOptions {
	return metav1.ListOptions{LabelSelector: discoveryv1.LabelServiceName + "=" + name}
}

// watchEndpoints calls check after each change to the EndpointSlices of a Service, until the test ends.
// An error from check fails the test.
func watchEndpoints(f *e2e.Fixture, service string, check func([]discoveryv1.EndpointSlice) error) {
	f.Helper()
	client := f.Kube.DiscoveryV1().EndpointSlices(f.Namespace)
	list, err := client.List(f.Context(), ofService(service))
	f.Must(err)
	current := map[string]discoveryv1.EndpointSlice{}
	for _, slice := range list.Items {
		current[slice.Name] = slice
	}
	fromNowOn := ofService(service)
	fromNowOn.ResourceVersion = list.ResourceVersion
	changes, err := client.Watch(f.Context(), fromNowOn)
	f.Must(err)

	done := make(chan struct{})
	f.Cleanup(func() { <-done })
	go func() {
		defer close(done)
		for event := range changes.ResultChan() {
			slice, ok := event.Object.(*discoveryv1.EndpointSlice)
			if !ok {
				break
			}
			current[slice.Name] = *slice
			if event.Type == watch.Deleted {
				delete(current, slice.Name)
			}
			f.Check("the endpoints of "+service, check(slices.Collect(maps.Values(current))))
		}
		if f.Context().Err() == nil {
			f.Error("got the end of the watch on the endpoints, want it to last as long as the test")
		}
	}()
}

func listEndpoints(f *e2e.Fixture, service string) []discoveryv1.EndpointSlice {
	f.Helper()
	list, err := f.Kube.DiscoveryV1().EndpointSlices(f.Namespace).List(f.Context(), ofService(service))
	f.Must(err)
	return list.Items
}

// waitForEndpoints waits until readyPorts returns want for the Service web.
func waitForEndpoints(f *e2e.Fixture, want string) {
	f.Helper()
	poll.Eventually(f, "the ports of the ready endpoints", func() error { return e2e.Equal(readyPorts(listEndpoints(f, "web")), want) })
}

// readyPorts returns the distinct ports at which pods get requests, separated by spaces.
func readyPorts(endpointSlices []discoveryv1.EndpointSlice) string {
	ports := sets.New[string]()
	for _, slice := range endpointSlices {
		if len(readyPods(slice)) > 0 {
			ports.Insert(fmt.Sprint(*slice.Ports[0].Port))
		}
	}
	return strings.Join(sets.List(ports), " ")
}

// readyPods returns the sorted names of the pods that get requests.
func readyPods(endpointSlices ...discoveryv1.EndpointSlice) (names []string) {
	for _, slice := range endpointSlices {
		for _, e := range slice.Endpoints {
			if len(slice.Ports) > 0 && ptr.Deref(e.Conditions.Ready, false) {
				names = append(names, e.TargetRef.Name)
			}
		}
	}
	slices.Sort(names)
	return names
}
