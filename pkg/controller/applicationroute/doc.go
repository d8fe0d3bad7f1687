// Package applicationroute reconciles an ApplicationRoute into an HTTPRoute, and a ListenerSet if it has a tlsSecret.
// docs/applicationroute.md describes that for users.
//
// Call [New] in the setup of a manager's controller, as cmd/controller does:
//
//	c := applicationroute.New(gatewayClient, client, scope, queue, events, applicationroute.Options{})
//	return c.Primary(), c.Reconcile
//
// The package is also meant to be read and copied. It has the same layout as package webapp:
//
//	controller.go    Reconcile, as a list of steps
//	informers.go     what is cached, and which events enqueue a key
//	transform.go     what the caches keep of an object; service.go has the type of a cached Service
//	dependencies.go  looks up the objects that a route refers to
//	desired.go       the children that a route should have, as pure functions
//	children.go      applies them
//	status.go        computes and writes the status; conditions.go reads what the gateway reports
//
// # Limits
//
// Ready is based on what the gateway reports: no request is sent. The controller does not arbitrate between routes
// with the same hostname. It needs to list and watch Gateways and GatewayClasses in the whole cluster.
package applicationroute
