// Package webapp reconciles a WebApp into a Deployment and a Service. docs/webapp.md describes that for users.
//
// Call [New] in the setup of a manager's controller, as cmd/controller does:
//
//	c := webapp.New(kube, client, scope, queue, events)
//	return c.Primary(), c.Reconcile
//
// The package is also meant to be read and copied. It has the same layout as package applicationroute:
//
//	controller.go    Reconcile, as a list of steps
//	informers.go     what is cached, and which events enqueue a key
//	transform.go     what the caches keep of an object
//	dependencies.go  looks up the ConfigMaps that a WebApp refers to
//	desired.go       the children that a WebApp should have, as pure functions; ports.go has their ports
//	children.go      applies them
//	status.go        computes and writes the status; pods.go finds out why pods are not ready
//	finalize.go      drains a deleted WebApp
//
// # Limits
//
// Secrets are not read, so a change to one does not roll the pods. Only Deployments and Services with the WebApp label
// are watched: if another one occupies a WebApp's name, its deletion is noticed at the next retry.
package webapp
