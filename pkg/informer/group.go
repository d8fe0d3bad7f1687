package informer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"

	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/features"
	"k8s.io/client-go/tools/cache"

	"github.com/steadwatch/steadwatch/pkg/informer/internal/apiserver"
)

// groupRequest is what a scope asks a Factory for, with the Factory's defaults applied.
type groupRequest struct {
	resource   schema.GroupVersionResource
	example    any // a nil pointer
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

func newGroup(f *Factory, r groupRequest) *group {
	g := &group{request: r}
	g.lifetime, g.stop = context.WithCancel(f.lifetime)
	if !features.FeatureGates().Enabled(features.AtomicFIFO) {
		g.err = errors.New("read-your-writes needs client-go's feature gate AtomicFIFO: unset KUBE_FEATURE_AtomicFIFO")
	}
	for sameConnection := range slices.Chunk(r.namespaces, apiserver.MaxClients) {
		s, err := newSpec(f.config, r.resource, r.example, r.options)
		g.err = cmp.Or(g.err, err)
		s.cluster, s.namespaces, s.err = f.Cluster(), r.namespaces, g.err
		for _, namespace := range sameConnection {
			s.options.Namespace = namespace
			g.informers = append(g.informers, newInformer(s))
		}
	}
	return g
}

// use is what one scope has added to one group, and what has to go when that scope ends. The Factory's lock guards it.
type use struct {
	factory *Factory
	group   *group
	scope   *scopeState

	handlers []*handler
	indexes  scopeIndexes
	errs     []error // of AddTypedIndexers
}

// handler is an event handler of one informer.
type handler struct {
	cache.ResourceEventHandler
	informer     *Informer
	registration cache.ResourceEventHandlerRegistration // nil while the Factory is a standby
}

// unusable returns why the listers of u cannot be used, or nil. It needs no lock.
func (u *use) unusable() error {
	if u.scope.ctx.Err() != nil || u.group.lifetime.Err() != nil {
		return fmt.Errorf("the informer for %v has stopped: its scope or its factory has ended", u.group.informers[0].spec)
	}
	return u.group.err
}

func (u *use) addHandler(h cache.ResourceEventHandler) {
	for _, i := range u.group.informers {
		u.handlers = append(u.handlers, &handler{ResourceEventHandler: h, informer: i})
	}
	u.registerHandlers()
}

// registerHandlers passes those handlers to their informers that have not been passed yet, unless it is too early or too late.
func (u *use) registerHandlers() {
	if u.factory.standby || u.unusable() != nil {
		return
	}
	for _, h := range u.handlers {
		if h.registration == nil {
			h.registration, _ = h.informer.AddEventHandler(h.ResourceEventHandler) // fails only if the Factory has just ended
		}
	}
}

func (u *use) removeHandlersAndIndexes() {
	for _, h := range u.handlers {
		if h.registration != nil {
			_ = h.informer.RemoveEventHandler(h.registration) // fails only for the registration of another informer
		}
	}
	u.handlers = nil
	u.indexes.remove(u.group.informers)
}
