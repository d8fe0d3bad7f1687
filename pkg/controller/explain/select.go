package explain

import (
	"fmt"
	"slices"
	"strings"

	"k8s.io/client-go/tools/cache"
)

// controllerViews are controllers, in the order in which they were added.
type controllerViews []*controllerView

// ofKind returns the controllers that the parameter kind of a request means: at least one, or an error. kind is the name of a
// controller, a resource, or the singular or a prefix of a resource. If it is empty, it means the first controller.
func (all controllerViews) ofKind(kind string) (controllerViews, error) {
	if named := all.where(func(v *controllerView) bool { return kind == "" || kind == v.Queue.Name }); len(named) > 0 {
		return named[:1], nil
	}
	closest := all.closestTo(kind)
	if closest == nil {
		var names []string
		for _, v := range all {
			names = append(names, v.name())
		}
		return nil, fmt.Errorf("kind=%q: want one of %v", kind, names)
	}
	return all.where(func(v *controllerView) bool { return v.name() == closest.name() }), nil
}

// closestTo returns a controller whose resource is kind, or else the one with the shortest resource that begins with it, so that
// pod means pods and not podtemplates. It returns nil if there is none.
func (all controllerViews) closestTo(kind string) *controllerView {
	prefix := strings.TrimSuffix(strings.ToLower(kind), "y") // so that proxy finds proxies
	var closest *controllerView
	for _, v := range all {
		if v.name() == kind {
			return v
		}
		if strings.HasPrefix(v.name(), prefix) && (closest == nil || len(v.Resource.Resource) < len(closest.Resource.Resource)) {
			closest = v
		}
	}
	return closest
}

// responsibleFor returns the controllers that cache an object. If none does, it returns the one that can best say why: the first
// that watches the namespace, or else the first of all.
func (all controllerViews) responsibleFor(key cache.ObjectName) controllerViews {
	if caching := all.where(func(v *controllerView) bool { return v.object(key) != nil }); len(caching) > 0 {
		return caching
	}
	if watching := all.where(func(v *controllerView) bool { return v.primaryInformer(key.Namespace) != nil }); len(watching) > 0 {
		return watching[:1]
	}
	return all[:1]
}

func (all controllerViews) where(matches func(*controllerView) bool) controllerViews {
	return slices.DeleteFunc(slices.Clone(all), func(v *controllerView) bool { return !matches(v) })
}
