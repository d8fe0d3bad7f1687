package applicationroute

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"k8s.io/client-go/tools/cache"
	"k8s.io/utils/ptr"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/steadwatch/steadwatch/pkg/apis/networking/v1alpha1"
	"github.com/steadwatch/steadwatch/pkg/controller"
	"github.com/steadwatch/steadwatch/pkg/controller/status"
	"github.com/steadwatch/steadwatch/pkg/informer"
)

// The CRDs of the children.
const (
	httpRouteCRD   = "httproutes." + gatewayv1.GroupName
	listenerSetCRD = "listenersets." + gatewayv1.GroupName
)

// crdPollInterval is how often a route that lacks a CRD is requeued.
const crdPollInterval = 10 * time.Second

// dependencies is what the caches say about the objects that a route refers to.
type dependencies struct {
	missingCRD string           // the first one that the route needs and that is not installed, or ""
	gatewayKey cache.ObjectName // see gatewayOf

	gateway *gatewayv1.Gateway      // nil if it was not found
	class   *gatewayv1.GatewayClass // likewise

	missing       []string // a message for each object or port that is missing
	missingReason string   // that of the first message
	err           error    // set if a cache cannot tell whether an object exists
}

// lookUpDependencies reads only caches. It goes on after an object that is missing, so that the status names all of them.
func (c *Controller) lookUpDependencies(route *v1alpha1.ApplicationRoute) dependencies {
	d := dependencies{missingCRD: c.missingCRD(route), gatewayKey: c.gatewayOf(route)}

	for _, backend := range route.Spec.Backends {
		if ptr.Deref(backend.Weight, 1) == 0 {
			continue // it gets no traffic, so the gateway alone decides whether its Service has to exist
		}
		service, err := c.services.Get(cache.NewObjectName(route.Namespace, backend.Service))
		if err != nil {
			d.addFailedGet("Service", backend.Service, err)
		} else if !service.hasPort(backend.Port) {
			d.addMissing("PortMissing", fmt.Sprintf("Service %q has no port %d", backend.Service, backend.Port))
		}
	}

	if name := route.Spec.TLSSecret; name != "" && c.options.TLSSecrets {
		if _, err := c.secrets.Get(cache.NewObjectName(route.Namespace, name)); err != nil {
			d.addFailedGet("Secret", name, err)
		}
	}

	if d.gatewayKey.Name == "" {
		return d
	}
	var err error
	if d.gateway, err = c.gateways.Get(d.gatewayKey); err != nil {
		d.addFailedGet("Gateway", d.gatewayKey.String(), err)
		return d
	}
	className := string(d.gateway.Spec.GatewayClassName)
	if d.class, err = c.classes.Get(cache.ObjectName{Name: className}); err != nil {
		d.addFailedGet("GatewayClass", className, err)
	}
	return d
}

// addFailedGet records the error of a lister. Only some errors mean that a user has to create or fix the object.
func (d *dependencies) addFailedGet(kind, name string, err error) {
	switch {
	case apierrors.IsNotFound(err):
		d.addMissing(kind+"Missing", fmt.Sprintf("%s %q does not exist", kind, name))
	case informer.IsUndecodable(err):
		d.addMissing(kind+"Missing", fmt.Sprintf("%s %q fails to decode", kind, name))
	default:
		d.err = fmt.Errorf("get %s %s: %w", kind, name, err)
	}
}

func (d *dependencies) addMissing(reason, message string) {
	d.missingReason = cmp.Or(d.missingReason, reason)
	d.missing = slices.Compact(append(d.missing, message)) // two backends may be ports of the same Service
}

// state returns the State for the condition DependenciesReady, which is zero if all objects exist.
func (d *dependencies) state() status.State {
	if d.err != nil {
		return status.FromError(d.err)
	}
	return status.DependenciesNotFound(d.missingReason, d.missing...)
}

// gatewayOf returns the Gateway of a route. Its name is empty if neither the route nor the Options name one.
func (c *Controller) gatewayOf(route *v1alpha1.ApplicationRoute) cache.ObjectName {
	gateway := c.options.DefaultGateway
	if g := route.Spec.Gateway; g != nil {
		gateway = cache.NewObjectName(g.Namespace, g.Name)
	}
	gateway.Namespace = cmp.Or(gateway.Namespace, route.Namespace)
	return gateway
}

func (c *Controller) missingCRD(route *v1alpha1.ApplicationRoute) string {
	switch {
	case c.httpRoutes.CRDNotInstalled():
		return httpRouteCRD
	case route.Spec.TLSSecret != "" && c.listenerSets.CRDNotInstalled():
		return listenerSetCRD
	}
	return ""
}

// requeueForMissingCRD returns a Result that polls while a CRD is missing, because no event reports its installation.
func requeueForMissingCRD(deps dependencies) controller.Result {
	if deps.missingCRD == "" {
		return controller.Result{}
	}
	return controller.Result{RequeueAfter: crdPollInterval, Reason: missingCRDMessage(deps.missingCRD)}
}
