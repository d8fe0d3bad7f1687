package informer

import (
	"cmp"
	"context"
	"errors"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/features"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/apiserver"
)

// groupRequest is what a scope asks a Factory for, with the Factory's defaults applied.
type groupRequest struct {
	resource   schema.GroupVersionResource
	example    any // a nil pointer of the objects' type
	options    Options
	namespaces []string
}

// equal is never true with a Transform, because functions cannot be compared.
func (r groupRequest) equal(other groupRequest) bool { return reflect.DeepEqual(r, other) }

// group is the informers for one request, one for each namespace. They start and stop together.
type group struct {
	request   groupRequest
	informers indexer
	err       error // why the request is invalid; the informers then never start

	lifetime context.Context // ends when the last use or the Factory does
	stop     context.CancelFunc
	uses     []*use
}

// newGroup returns a group even if the request is invalid, so that its listers can return the error.
func newGroup(f *Factory, r groupRequest) *group {
	g := &group{request: r}
	g.lifetime, g.stop = context.WithCancel(f.lifetime)
	if !features.FeatureGates().Enabled(features.AtomicFIFO) {
		g.err = errors.New("read-your-writes needs client-go's feature gate AtomicFIFO: unset KUBE_FEATURE_AtomicFIFO")
	}
	for sameConnection := range slices.Chunk(r.namespaces, apiserver.MaxClients) {
		s, err := newSpec(f.config, r.resource, r.example, r.options)
		g.err = cmp.Or(g.err, err)
		s.cluster = f.Cluster()
		s.namespaces = r.namespaces
		s.err = g.err
		for _, namespace := range sameConnection {
			s.options.Namespace = namespace
			g.informers = append(g.informers, newInformer(s)) // which copies s
		}
	}
	return g
}
