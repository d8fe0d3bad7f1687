// Package webapp implements the controller that manages a Deployment and a Service for each WebApp.
// docs/reference/webapp.md describes its behavior for users.
//
// Call [New] in the setup function that you pass to a manager, as cmd/controller does:
//
//	c := webapp.New(kube, client, scope, queue, events)
//	return manager.Controller{Primary: c.Primary(), Pausable: true, Reconcile: c.Reconcile}, nil
//
// The package is also an example to read and copy. It has the same layout as package
// applicationroute:
//
//	controller.go    contains Reconcile, which calls the other steps in order
//	informers.go     sets up the informers and their event handlers
//	transform.go     trims objects before they are cached
//	dependencies.go  looks up the ConfigMaps that a WebApp refers to
//	desired.go       computes the desired children in pure functions; ports.go computes the ports
//	children.go      applies the children
//	status.go        computes and writes the status; pods.go finds out why pods are not ready
//	finalize.go      waits for the pods of a deleted WebApp to terminate
//	size.go          keeps a WebApp that is too large out of the cache, and reports it
//
// # Limits
//
// The controller does not read Secrets, so changing a Secret does not trigger a rollout.
//
// The controller watches only the Deployments and Services that have the label
// platform.tejo.dev/webapp. An unlabeled Deployment or Service can block a WebApp by having the
// same name. If that object is deleted, the controller does not notice until it retries the WebApp.
package webapp
