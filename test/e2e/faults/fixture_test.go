//go:build long

package faults

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"
	"k8s.io/client-go/dynamic/dynamicinformer"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer"
	"github.com/steadwatch/steadwatch/pkg/informer/shared"
	"github.com/steadwatch/steadwatch/pkg/testing/faultproxy"
	"github.com/steadwatch/steadwatch/test/e2e"
)

// sleep waits for d, or until ctx is canceled.
func sleep(ctx context.Context, d time.Duration) {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
}

// deploymentHasImage returns a check for e2e.Await that passes once the Deployment has the given
// image.
func deploymentHasImage(f *e2e.Fixture, name, want string) func() error {
	return func() error {
		d, err := f.Deployments().Get(f.Context(), name, metav1.GetOptions{})
		if err != nil {
			return err
		}
		return e2e.Equal(d.Spec.Template.Spec.Containers[0].Image, want)
	}
}

// installKinds installs custom resources without a schema, in a group that is named after the test.
func installKinds(f *e2e.Fixture, count int) (resources []schema.GroupVersionResource) {
	f.Helper()
	group := strings.ToLower(f.Name()) + ".example.com"
	var crds []byte
	for n := range count {
		resources = append(resources, schema.GroupVersionResource{
			Group:    group,
			Version:  "v1",
			Resource: fmt.Sprint("kind", n),
		})
		crds = fmt.Appendf(crds, `---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: kind%[1]d.%[2]s}
spec:
  group: %[2]s
  scope: Namespaced
  names: {plural: kind%[1]d, singular: one%[1]d, kind: Kind%[1]d}
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]
`, n, group)
	}
	f.Must(f.ControlPlane.Apply(f.Context(), crds))
	return resources
}

// newObject returns an empty object of a resource from installKinds.
func newObject(resource schema.GroupVersionResource, name string) *unstructured.Unstructured {
	o := &unstructured.Unstructured{}
	o.SetGroupVersionKind(resource.GroupVersion().WithKind("K" + resource.Resource[1:]))
	o.SetName(name)
	return o
}

// objects is an administrator's client for a resource in the fixture's namespace.
func objects(f *e2e.Fixture, resource schema.GroupVersionResource) dynamic.ResourceInterface {
	return dynamic.NewForConfigOrDie(f.ControlPlane.Config()).Resource(resource).Namespace(f.Namespace)
}

// library selects whose informers a test runs. client-go's informers run only for comparison.
type library string

const (
	steadwatch library = "Steadwatch"
	clientGo   library = "client-go"
)

// startInformers runs an informer with default options for each resource in each namespace, in that
// order, until the test ends. It waits for the informers to sync. Steadwatch's informers all come
// from one Factory.
func startInformers(f *e2e.Fixture, of library, config *rest.Config, resources []schema.GroupVersionResource,
	namespaces ...string) (informers []cache.SharedIndexInformer) {
	f.Helper()
	config.QPS = -1
	if of == steadwatch {
		factory := shared.NewFactory(config, shared.FactoryOptions{Namespaces: namespaces})
		for _, resource := range resources {
			cached := shared.Namespaced[*unstructured.Unstructured](factory.NewScope(f.Context()), resource, shared.Options{})
			for _, i := range cached.Informers() {
				informers = append(informers, i)
			}
		}
		factory.Start(f.Context())
	} else {
		client := dynamic.NewForConfigOrDie(config)
		for _, resource := range resources {
			for _, namespace := range namespaces {
				i := dynamicinformer.NewFilteredDynamicInformer(client, resource, namespace, 0, nil, nil).Informer()
				go i.RunWithContext(f.Context())
				informers = append(informers, i)
			}
		}
	}
	for _, i := range informers {
		e2e.Await(f, "the informers to sync", func() error { return e2e.Equal(i.HasSynced(), true) })
	}
	return informers
}

// reportedError returns Status().Err for a Steadwatch informer, and "" for a client-go informer.
func reportedError(i cache.SharedIndexInformer) string {
	if ours, ok := i.(*informer.Informer); ok {
		if err := ours.Status().Err; err != nil {
			return err.Error()
		}
		return ""
	}
	return ""
}

// isCached returns a check for e2e.Await that passes once the informer has cached the named object
// of the fixture's namespace.
func isCached(f *e2e.Fixture, i cache.SharedIndexInformer, name string) func() error {
	return func() error {
		if _, found, err := i.GetStore().GetByKey(f.Namespace + "/" + name); !found {
			return errors.Join(fmt.Errorf("got no object %s, want it cached", name), err)
		}
		return nil
	}
}

// lostResponse is the status that injectFaults returns only for requests that the API server has handled.
const lostResponse = http.StatusGatewayTimeout

// injectFaults injects one random fault after another into a proxy until ctx is canceled, and
// returns the number of faults. Each fault lasts up to 3 seconds, which is too short for a leader
// to lose its Lease. A pause of up to maxPause follows each fault.
func injectFaults(ctx context.Context, proxy *faultproxy.Proxy, random *rand.Rand, maxPause time.Duration) (count int) {
	during := func(rule faultproxy.Rule) {
		defer proxy.Add(rule)()
		sleep(ctx, time.Second+time.Duration(random.Int64N(int64(2*time.Second))))
	}
	everyOther := func() func(*http.Request) bool {
		matches := false
		return func(*http.Request) bool { matches = !matches; return matches }
	}
	faults := []func(){
		proxy.CutConnections,
		func() { proxy.Add(faultproxy.Rule{OpenWatchesOnly: true, Status: http.StatusOK}) },
		func() { proxy.ExpireWatches("") },
		func() { proxy.Add(faultproxy.Rule{OpenWatchesOnly: true, Freeze: true}) }, // permanently, so the client must reopen the watches
		func() { during(faultproxy.Rule{Match: faultproxy.IsWatch, Freeze: true}) },
		func() { during(faultproxy.Rule{Match: faultproxy.IsWatch, Lag: 700 * time.Millisecond}) },
		func() { during(faultproxy.Rule{Match: everyOther(), Status: http.StatusTooManyRequests}) },
		func() { during(faultproxy.Rule{Match: everyOther(), Status: http.StatusServiceUnavailable}) },
		func() { during(faultproxy.Rule{Match: everyOther(), ForwardFirst: true, Status: lostResponse}) },
		func() { during(faultproxy.Rule{Match: everyOther(), ForwardFirst: true, Reset: true}) },
	}
	for ; ctx.Err() == nil; count++ {
		faults[random.IntN(len(faults))]()
		sleep(ctx, time.Duration(random.Int64N(int64(maxPause))))
	}
	return count
}
